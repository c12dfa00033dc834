// `mirror promote`. It puts the accounts and policies of the source in force by the rules of `restore`.
#include <nlohmann/json.hpp>

#include "base/bounded_tasks.h"
#include "node/client/mirror/mirror_run.h"
#include "node/client/remote/indexed_settings.h"
#include "node/model/access/policy_document.h"
#include "node/model/schema/file_description.h"
#include "node/model/schema/path_text.h"
#include "tools/backup/accounts.h"
#include "tools/cli/output.h"
#include "tools/commands/mirror_commands.h"
#include "tools/remote/file_text.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

// A policy that cannot be parsed denies everything.
bool has_statement(const std::string& path, const node::BucketRecord& bucket, bool denies) {
  if (bucket.policy.text.empty()) return false;
  const auto statements = node::parse_bucket_policy(bucket.policy.text, path);
  return statements.ok() ? std::ranges::count(*statements, denies, &node::PolicyStatement::denies) > 0 : denies;
}

class PromotedPolicies {
 public:
  PromotedPolicies(remote::Remote& at, const net::MirrorReport& mirror)
      : at_(at), target_(mirror.target), source_{.path = mirror.source.substr(mirror.source.find(':') + 1)} {}

  Task<Status> read();
  // Why the target may permit more than the source, even after apply(), which replaces nothing.
  std::vector<std::string> more_open();
  Task<Status> apply(std::uint64_t token);
  void report(cli::Output& out) const;

 private:
  Task<Status> apply_access();
  // The target's own settings stay, since its administrator may want them.
  Task<Status> warn_of_own_settings();

  remote::Remote& at_;
  const std::string target_;
  backup::Summary source_;
  node::AccessRecords wanted_, present_;
  backup::Restored restored_;
};

Task<Status> PromotedPolicies::read() {
  using Kind = node::MirroredPolicy::Kind;
  CO_ASSIGN_OR_RETURN(const auto all, co_await node::read_mirrored_policies(at_.parts, target_));
  for (const auto& [key, value] : all) {
    if (key.first == Kind::access) {
      source_.administration.access.push_back({key.second, value});
    } else {
      CO_ASSIGN_OR_RETURN(source_.policies[key.second], node::decode_record<node::DirectorySettings>(value));
    }
  }
  CO_ASSIGN_OR_RETURN(wanted_, node::decode_saved_access(source_.administration.access));
  CO_ASSIGN_OR_RETURN(const auto own, co_await backup::read_access(at_, target_));
  CO_ASSIGN_OR_RETURN(present_, node::decode_saved_access(own.records));
  co_return Status();
}

std::vector<std::string> PromotedPolicies::more_open() {
  const bool same_path = source_.path == target_;
  auto is_equal = [&](const std::string& path) {
    const auto wanted = wanted_.buckets.find(path), present = present_.buckets.find(path);
    return same_path && wanted != wanted_.buckets.end() && present != present_.buckets.end() &&
           wanted->second.policy.text == present->second.policy.text &&
           wanted->second.acl.text == present->second.acl.text &&
           encode(wanted->second.block) == encode(present->second.block);
  };
  std::vector<std::string> reasons;
  for (const auto& [path, bucket] : wanted_.buckets) {
    const bool applied = same_path && node::is_within(target_, path) && !present_.buckets.contains(path);
    if (!applied && !is_equal(path) && has_statement(path, bucket, true))
      reasons.push_back("this policy of " + path + " at the source will not be in force: " + bucket.policy.text);
  }
  for (const auto& [path, bucket] : present_.buckets)
    if (!is_equal(path) && (has_statement(path, bucket, false) || !bucket.acl.text.empty()))
      reasons.push_back(path + " grants access by a policy or access control list that the source does not have");
  for (const auto kind : {net::AccountKind::tenant, net::AccountKind::group, net::AccountKind::user}) {
    for (const auto& [name, account] : present_.accounts(kind)) {
      const auto wanted = wanted_.accounts(kind).find(name);
      if (!account.disabled && (wanted == wanted_.accounts(kind).end() || wanted->second.disabled ||
                                wanted->second.rules != account.rules || wanted->second.groups != account.groups))
        reasons.push_back("the " + std::string(name_of(kind)) + " " + name +
                          " has other rights at the source, or none");
    }
  }
  return reasons;
}

Task<Status> PromotedPolicies::apply_access() {
  backup::AccessRestorer access(at_, restored_);
  const backup::RestoreOptions options{.target = target_};
  const Status begun = co_await access.begin(source_, options);
  if (!begun.ok() && !begun.is(Code::precondition_failed)) co_return begun;
  // Accounts that clash must not keep the site down, nor its policies from holding.
  if (!begun.ok()) restored_.problems.add("no account was created", begun.error());
  for (const auto& bucket : wanted_.buckets) {
    const auto directory = co_await at_.names.stat(bucket.first, false, at_.timeout);
    if (directory.ok()) CO_RETURN_IF_ERROR(co_await access.restore_bucket(bucket.first, directory->id, true));
  }
  co_return co_await access.finish();
}

Task<Status> PromotedPolicies::warn_of_own_settings() {
  CO_ASSIGN_OR_RETURN(const auto listed, co_await node::list_indexed_settings(at_.files, at_.timeout));
  for (const net::ListedPolicy& own : listed) {
    if (own.path.empty() || !node::is_within(target_, own.path)) continue;
    const auto replaced = node::SettingsChange::of(source_.policies[node::relative_path(target_, own.path)]);
    std::string kept;
    for (const std::string& name : node::SettingsChange::of(replaced.removed_from(own.settings)).names)
      kept += " " + name + "=" + own.settings.text_of(name);
    if (!kept.empty())
      restored_.caveats.add(own.path, Error(Code::exists, "keeps settings that the source does not have:" + kept));
  }
  co_return Status();
}

Task<Status> PromotedPolicies::apply(std::uint64_t token) {
  CO_RETURN_IF_ERROR(co_await apply_access());
  CO_RETURN_IF_ERROR(co_await warn_of_own_settings());
  // Each one waits until the caches of all nodes have expired.
  constexpr std::size_t kDirectoriesAtOnce = 64;
  BoundedTasks tasks(at_.env.loop(), kDirectoriesAtOnce);
  for (const auto& each : source_.policies)
    co_await tasks.start(backup::restore_policies(at_, node::absolute_path(target_, each.first), each.second,
                                                  restored_.problems, token));
  co_return co_await tasks.join();
}

void PromotedPolicies::report(cli::Output& out) const {
  nlohmann::json all = nlohmann::json::array();
  for (const backup::Problems* each : {&restored_.problems, &restored_.caveats}) {
    for (const auto& [path, why] : each->listed) {
      all.push_back({{"path", path}, {"why", why}});
      out.warn(remote::printable(path + ": " + why));
    }
  }
  out.put("caveats", std::move(all));
}

Task<Status> mirror_promote(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  if (invocation.arguments[0].empty()) co_return Error(Code::invalid_argument, "the name of the mirror is empty");
  CO_ASSIGN_OR_RETURN(auto all, co_await list_mirrors(at, invocation.arguments[0]));
  std::erase_if(all, std::not_fn(&net::MirrorReport::is_incoming));
  if (all.empty())
    co_return Error(Code::invalid_argument, "this cluster sends the mirror; promote it at the target cluster");
  if (all.size() > 1)
    co_return Error(Code::invalid_argument, "several mirrors have this name; give the path of the target instead");
  const net::MirrorReport& mirror = all.front();
  const bool to_point = invocation.has("--consistent");
  if (to_point && mirror.point.empty())
    co_return Error(Code::precondition_failed, "the mirror has no consistent point");
  if (!mirror.lag_ms && !invocation.has("--force"))
    co_return at.with_hint(Error(Code::precondition_failed, "the first copy is not complete"),
                           "--force promotes what has arrived");
  PromotedPolicies policies(at, mirror);
  CO_RETURN_IF_ERROR(co_await policies.read());
  const std::vector<std::string> open = policies.more_open();
  for (const std::string& why : open) out.warn(remote::printable(why));
  if (!open.empty() && !invocation.has("--force"))
    co_return at.with_hint(Error(Code::precondition_failed, "the target may permit more than its source"),
                           "correct that in this cluster, or accept it with --force");
  const std::function<Task<Status>(std::uint64_t)> apply = std::bind_front(&PromotedPolicies::apply, &policies);
  auto reached = co_await node::promote_target(at.parts, mirror.target, to_point, apply);
  policies.report(out);
  if (!reached.ok()) co_return at.with_hint(reached.error(), "run the command again to continue");
  out.put("path", mirror.target);
  out.text(remote::printable(mirror.target) + " is writable now\n");
  if (reached->complete_at != 0) {
    out.put("complete_until", node::time_text(reached->complete_at));
    out.text("it has all changes until " + node::time_text(reached->complete_at) + " UTC\n");
  }
  if (to_point) {
    out.put("later_changes", node::snapshot_after(*reached));
    out.text("later changes are kept in its snapshot " + remote::printable(node::snapshot_after(*reached)) + "\n");
  }
  out.text(
      "next: create access keys and passwords, set lifecycle rules and notifications again, and check 'vortex key "
      "list'\n");
  co_return Status();
}

}  // namespace

cli::Command promote_command() {
  return cli::declare(
      "Disaster", "mirror promote", "NAME", "make the target of a mirror writable",
      remote::with_cluster_for_backup(mirror_promote),
      {{"--consistent", "", "first go back to the latest consistent point"},
       {"--force", "", "promote it although the first copy is not complete, or rights differ"}},
      "Run this at the target cluster. It does not need the source, which can change nothing there afterwards.\n"
      "It adds the accounts, bucket policies and quotas of the source, as 'vortex restore' does.");
}

}  // namespace vnetfs
