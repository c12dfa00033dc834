#include "tools/backup/accounts.h"

#include <algorithm>
#include <set>

#include "node/model/access/policy_document.h"
#include "node/model/access/tenant_names.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"
#include "tools/backup/entry_reader.h"
#include "tools/remote/file_text.h"

namespace vnetfs::backup {
namespace {

std::string without_snapshot(const std::string& path) {
  const std::optional<node::SnapshotPath> parts = node::snapshot_path_in(path, 0);
  if (!parts) return path;
  const auto present = node::Path::parse(parts->directory + "/" + parts->rest);
  return present.ok() ? present->to_string() : path;
}

// Lists how a restored policy differs from the one that was in force.
std::vector<std::string> caveats_of(const std::string& path, const node::BucketRecord& bucket) {
  bool open = !bucket.acl.text.empty(), names_key = false;
  if (const auto statements = node::parse_bucket_policy(bucket.policy.text, path); statements.ok()) {
    open = open || std::ranges::any_of(*statements, &node::PolicyStatement::allows_everyone);
    for (const node::PolicyStatement& each : *statements)
      for (const std::string& principal : each.principals) names_key = names_key || principal.starts_with("key/");
  }
  std::vector<std::string> caveats;
  if (open) caveats.emplace_back("the bucket is not public until its policy or access control list is set again");
  if (names_key) caveats.emplace_back("its policy names access keys, and does not apply to new keys that replace them");
  if (!bucket.policy.text.empty() && !bucket.policy.key.empty())
    caveats.emplace_back("its policy allows nothing without the access key that has set it; set it again");
  return caveats;
}

// Restored files must not belong to other accounts, and restored users must not get the rights of other groups.
Status check_no_clash(net::AccountKind kind, node::AccessRecords& saved, node::AccessRecords& present) {
  for (const auto& [name, account] : saved.accounts(kind)) {
    auto clash = [subject = std::string(name_of(kind)) + " " + name](const std::string& why) {
      return Error(Code::precondition_failed, "the " + subject + " of the backup " + why +
                                                  "; remove that account first, or restore to another path");
    };
    for (const auto& [other, there] : present.accounts(kind)) {
      if ((other == name) == (there.id == account.id)) continue;
      if (other == name) return clash("exists with another id");
      if (node::tenant_of_account(other) == node::tenant_of_account(name)) return clash("has the id of " + other);
    }
    if (present.accounts(kind).contains(name)) continue;
    for (const std::string& group : account.groups) {
      const auto before = saved.groups.find(group), now = present.groups.find(group);
      if (now != present.groups.end() && (before == saved.groups.end() || before->second.rules != now->second.rules))
        return clash("would join " + group + ", which has other rules here");
    }
  }
  return Status();
}

}  // namespace

Task<Result<net::SaveAccessResponse>> read_access(remote::Remote& from, std::string path) {
  net::SaveAccessRequest request{.path = without_snapshot(path)};
  net::SaveAccessResponse all;
  do {
    CO_ASSIGN_OR_RETURN(auto page, co_await from.session.ask<net::SaveAccess>(request, from.timeout));
    std::ranges::move(page.records, std::back_inserter(all.records));
    all.has_ledger = page.has_ledger;
    request.from = std::move(page.next);
  } while (!request.from.empty());
  co_return all;
}

Task<Status> save_notifications(remote::Remote& from, Summary& summary) {
  const net::ListWebhooksRequest request;
  const auto listed = co_await from.session.ask<net::ListWebhooks>(request, from.timeout);
  if (listed.is(Code::permission_denied)) co_return Status();
  if (!listed.ok()) co_return remote::about("cannot list the webhooks", listed.error());
  std::set<std::string> buckets;
  for (const net::ListedWebhook& webhook : listed->webhooks)
    buckets.insert(webhook.buckets.begin(), webhook.buckets.end());
  for (const std::string& bucket : buckets) {
    if (!node::is_at_or_below(bucket, without_snapshot(summary.path))) continue;
    const net::GetNotificationsRequest question{bucket};
    auto found = co_await from.session.ask<net::GetNotifications>(question, from.timeout);
    if (found.is(Code::not_found)) continue;
    if (!found.ok()) co_return remote::about("cannot read the notification rules", found.error());
    if (!found->rules.empty()) summary.administration.notifications.push_back(std::move(*found));
  }
  co_return Status();
}

void AccessRestorer::warn(const std::string& subject, std::string text) {
  restored_.caveats.add(subject, Error(Code::failed, std::move(text)));
}

Task<Status> AccessRestorer::set_anew(std::string path, node::BucketRecord bucket) {
  net::ChangeBucketAccessRequest request{
      .bucket = std::move(path), .directory = no_directory(), .policy = bucket.policy.text};
  CO_RETURN_IF_ERROR(co_await to_.session.ask<net::ChangeBucketAccess>(request, to_.timeout));
  // The block may refuse a policy that is older than it.
  request.policy.reset();
  request.block = bucket.block;
  if (request.block) CO_RETURN_IF_ERROR(co_await to_.session.ask<net::ChangeBucketAccess>(request, to_.timeout));
  co_return Status();
}

Task<Result<bool>> AccessRestorer::send(std::string subject, node::AccessRecords records) {
  const net::RestoreAccessRequest request{node::encode_saved_access(records)};
  const auto answer = co_await to_.session.ask<net::RestoreAccess>(request, to_.timeout);
  Status sent = answer.ok() ? Status() : answer.error();
  if (sent.is(Code::permission_denied) && knows_present_ && !records.buckets.empty())
    sent = co_await set_anew(subject, records.buckets.begin()->second);
  if (sent.ok()) co_return true;
  if (sent.is(Code::cancelled) || code_info(sent.error().code()).retry_may_help) co_return sent.error();
  const char* what = records.buckets.empty() ? "cannot restore it" : "cannot restore its bucket policy";
  restored_.problems.add(std::move(subject), remote::about(what, sent.error()));
  co_return false;
}

Task<Status> AccessRestorer::begin(const Summary& summary, const RestoreOptions& options) {
  const std::string source = without_snapshot(path_below(summary.path, options.part));
  same_cluster_ = summary.cluster == to_.session.members().cluster;
  if (summary.administration.access_unknown)
    warn(source, "the backup has no users, groups, tenants or bucket policies, since it could not read them");
  CO_ASSIGN_OR_RETURN(node::AccessRecords all, node::decode_saved_access(summary.administration.access));
  all = node::portable_access(std::move(all), source);
  for (const auto& [path, bucket] : all.buckets) {
    if (source == options.target && node::is_at_or_below(path, source)) {
      saved_.buckets[path] = bucket;
    } else if (source != options.target || !same_cluster_) {
      warn(path,
           "its bucket policy is restored only with the whole bucket at the same path; what it denies may be allowed "
           "in " +
               options.target);
    }
  }
  for (const net::BucketNotifications& each : summary.administration.notifications) {
    if (!node::is_at_or_below(each.bucket, source)) continue;
    if (source == options.target) {
      notifications_[each.bucket] = each;
    } else {
      warn(each.bucket, "its notification rules are restored only at the same path");
    }
  }
  const bool has_accounts = !same_cluster_ && (!all.users.empty() || !all.groups.empty() || !all.tenants.empty() ||
                                               all.ids_from != node::kFirstAccountId);
  if (has_accounts && source != options.target)
    warn(source, "its users, groups and tenants are restored only at the same path");
  if (source != options.target || (!has_accounts && saved_.buckets.empty() && all.tenants.empty())) co_return Status();
  const auto present = co_await read_access(to_, source);
  if (!present.ok() && !present.is(Code::permission_denied)) co_return present.error();
  knows_present_ = present.ok();
  if (present.ok()) {
    CO_ASSIGN_OR_RETURN(present_, node::decode_saved_access(present->records));
  }
  for (const auto& tenant : all.tenants)
    if (same_cluster_ && knows_present_ && !present_.tenants.contains(tenant.first))
      warn("tenant " + tenant.first,
           "it was removed, and gets only its files back; 'vortex tenant create' adopts them");
  if (!has_accounts) co_return Status();
  saved_ = std::move(all);
  resumes_ = options.existing != Existing::refuse;
  CO_RETURN_IF_ERROR(check_no_clash(net::AccountKind::group, saved_, present_));
  CO_RETURN_IF_ERROR(check_no_clash(net::AccountKind::user, saved_, present_));
  const node::AccessRecords counter{.ids_from = saved_.ids_from};
  CO_ASSIGN_OR_RETURN(const bool permitted, co_await send("the list of accounts", counter));
  static constexpr std::array kKinds{net::AccountKind::tenant, net::AccountKind::group, net::AccountKind::user};
  for (const net::AccountKind kind : kKinds)
    if (permitted) CO_RETURN_IF_ERROR(co_await restore_accounts(kind));
  co_return Status();
}

Task<Status> AccessRestorer::restore_accounts(net::AccountKind kind) {
  for (const auto& [name, account] : saved_.accounts(kind)) {
    const std::string subject = std::string(name_of(kind)) + " " + name;
    const auto there = present_.accounts(kind).find(name);
    const bool exists = there != present_.accounts(kind).end();
    if (exists && encode(there->second) == encode(account)) continue;
    if (exists) warn(subject, "it exists, and keeps settings that differ from those in the backup");
    node::AccessRecords one;
    one.accounts(kind)[name] = account;
    CO_ASSIGN_OR_RETURN(const bool sent, co_await send(subject, std::move(one)));
    restored_.accounts += sent && !exists;
    if (sent && !exists && resumes_)
      warn(subject, "it was missing, and is restored; remove it again if that was on purpose");
  }
  co_return Status();
}

Task<Status> AccessRestorer::restore_bucket(std::string path, Id directory, bool is_new) {
  if (same_cluster_ && !is_new) notifications_.erase(path);
  const auto saved = saved_.buckets.extract(path);
  if (!saved) co_return Status();
  const auto there = present_.buckets.find(path);
  const bool exists = there != present_.buckets.end();
  if (exists && encode(there->second) == encode(saved.mapped())) co_return Status();
  if (exists || (same_cluster_ && !is_new)) {
    warn(path, "the bucket keeps its present policy, if any, instead of that in the backup");
    co_return Status();
  }
  node::AccessRecords one;
  (one.buckets[path] = saved.mapped()).directory = directory;
  CO_ASSIGN_OR_RETURN(const bool sent, co_await send(path, std::move(one)));
  if (!sent) co_return Status();
  ++restored_.bucket_policies;
  for (std::string& caveat : caveats_of(path, saved.mapped())) warn(path, std::move(caveat));
  co_return Status();
}

Task<Status> AccessRestorer::restore_notifications(const net::BucketNotifications& saved) {
  const net::GetNotificationsRequest question{saved.bucket};
  CO_ASSIGN_OR_RETURN(const auto present, co_await to_.session.ask<net::GetNotifications>(question, to_.timeout));
  if (present.rules.empty()) CO_RETURN_IF_ERROR(co_await to_.session.ask<net::SetNotifications>(saved, to_.timeout));
  co_return Status();
}

Task<Status> AccessRestorer::finish() {
  while (!saved_.buckets.empty())
    CO_RETURN_IF_ERROR(co_await restore_bucket(saved_.buckets.begin()->first, no_directory(), false));
  for (const auto& [bucket, saved] : notifications_) {
    const Status set = co_await restore_notifications(saved);
    if (set.ok()) continue;
    if (set.is(Code::cancelled) || code_info(set.error().code()).retry_may_help) co_return set;
    restored_.caveats.add(bucket, remote::about("cannot restore its notification rules", set.error()));
  }
  co_return Status();
}

}  // namespace vnetfs::backup
