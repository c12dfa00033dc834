// Commands for storage policies of directories and extended attributes of files.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>

#include "base/suggest.h"
#include "base/units.h"
#include "chunker/policy.h"
#include "net/messages/tiers.h"
#include "node/client/remote/remote_trash.h"
#include "node/model/schema/trash.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/redundancy.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using node::FilePolicy;
using remote::Attempt;
using remote::Remote;

const std::vector<std::string> kSettingNames = {"replicas",  "min-replicas", "inline-max",  "cut",  "chunk",
                                                "chunk-min", "chunk-max",    "compression", "code", "trash",
                                                "snapshots", "audit",        "class",       "after"};

// The settings `trash`, `snapshots` and `audit`.
class RetentionSettings {
 public:
  // Returns false if the NAME=VALUE argument is another setting.
  Result<bool> take(const std::string& setting);
  // Changes the settings that were taken, if any.
  Task<Status> apply(remote::Remote& at, std::string path) const;
  static Task<Status> show(remote::Remote& at, std::string path, cli::Output& out);

 private:
  node::RetentionPolicy policy_;
  bool trash_ = false, snapshots_ = false, audit_ = false;
};

Result<bool> RetentionSettings::take(const std::string& setting) {
  const std::string value = setting.substr(setting.find('=') + 1);
  if (setting.starts_with("trash=")) {
    trash_ = true;
    policy_.trash_s.reset();
    if (value == "inherit") return true;
    ASSIGN_OR_RETURN(policy_.trash_s, node::parse_seconds("trash", value, node::kTrashTimeMax));
    return true;
  }
  if (setting.starts_with("audit=")) {
    if (value != "on" && value != "off")
      return Error(Code::bad_config, "invalid value '" + value + "' for audit: expected on or off");
    audit_ = true;
    policy_.audit = value == "on";
    return true;
  }
  if (!setting.starts_with("snapshots=")) return false;
  snapshots_ = true;
  ASSIGN_OR_RETURN(policy_.snapshots, node::parse_snapshot_rules(value));
  RETURN_IF_ERROR(validate(policy_));
  return true;
}

Task<Status> RetentionSettings::apply(remote::Remote& at, std::string path) const {
  if (!trash_ && !snapshots_ && !audit_) co_return Status();
  node::RemoteTrash trash(at.env, at.files, at.names, at.timeout);
  auto set = co_await trash.set_policy(path, policy_, trash_, snapshots_, audit_);
  if (!set.ok()) co_return at.failed(remote::Attempt::change, path, set.error());
  co_return Status();
}

Task<Status> RetentionSettings::show(remote::Remote& at, std::string path, cli::Output& out) {
  node::RemoteTrash trash(at.env, at.files, at.names, at.timeout);
  auto policy = co_await trash.policy(path);
  if (!policy.ok()) co_return at.failed(remote::Attempt::read, path, policy.error());
  const std::string rules = node::format_snapshot_rules(policy->own.snapshots);
  const std::string time = policy->trash_s == 0 ? "0" : format_duration(seconds(policy->trash_s));
  out.put("trash_s", policy->trash_s);
  out.put("trash_inherited", !policy->own.trash_s);
  out.put("snapshots", rules);
  out.put("audit", policy->audit);
  out.put("audit_inherited", policy->audit && !policy->own.audit);
  const char* audit = policy->own.audit ? " audit=on" : policy->audit ? " audit=on (inherited)" : "";
  out.text("trash=" + time + (policy->own.trash_s ? "" : " (inherited)") + " snapshots=" + rules + audit + "\n");
  co_return Status();
}

Result<std::uint8_t> copies_in(const std::string& name, const std::string& value) {
  if (const auto number = cli::number_in<std::uint8_t>(value)) return *number;
  return Error(Code::bad_config, "invalid value '" + value + "' for " + name + ": expected a number of copies");
}

// Applies one NAME=VALUE argument.
Status apply(FilePolicy& policy, const std::string& setting) {
  std::size_t equals = setting.find('=');
  if (equals == std::string::npos)
    return Error(Code::invalid_argument, "invalid setting '" + setting + "': expected NAME=VALUE");
  std::string name = setting.substr(0, equals), value = setting.substr(equals + 1);
  if (std::ranges::find(kSettingNames, name) == kSettingNames.end()) {
    auto suggestion = suggest(name, kSettingNames);
    return Error(Code::bad_config,
                 "unknown setting '" + name + "'" + (suggestion ? " (did you mean '" + *suggestion + "'?)" : ""));
  }
  if (name == "class") return policy.classes.set_class(value);
  if (name == "after") return policy.classes.set_after(value);
  if (name == "replicas") {
    ASSIGN_OR_RETURN(policy.replicas, copies_in(name, value));
  } else if (name == "min-replicas") {
    ASSIGN_OR_RETURN(policy.replicas_min, copies_in(name, value));
  } else if (name == "inline-max") {
    ASSIGN_OR_RETURN(std::uint64_t bytes, parse_size(value));
    if (bytes > kInlineMax)
      return Error(Code::bad_config, "invalid value for inline-max: must be at most " + format_size(kInlineMax));
    policy.inline_max = static_cast<std::uint32_t>(bytes);
  } else {
    ASSIGN_OR_RETURN(policy.chunks, chunker::with_setting(policy.chunks, name, value));
  }
  return Status();
}

void show(const std::string& path, const FilePolicy& policy, bool own, cli::Output& out) {
  std::string chunks = chunker::to_string(policy.chunks);
  out.put("path", path);
  out.put("own", own);
  out.put("replicas", policy.replicas);
  out.put("min_replicas", policy.replicas_min);
  out.put("inline_max", policy.inline_max);
  out.put("code", chunker::to_string(policy.chunks.code));
  out.put("chunks", chunks);
  out.text("replicas=" + std::to_string(policy.replicas) + " min-replicas=" + std::to_string(policy.replicas_min) +
           " inline-max=" + format_size(policy.inline_max) + " " + chunks + "\n");
  const std::string first = policy.classes.at(0).empty() ? "any" : policy.classes.at(0);
  out.put("class", first);
  out.put("after", policy.classes.after_text());
  if (!policy.classes.transitions.empty()) out.text("class=" + first + " after=" + policy.classes.after_text() + "\n");
}

Task<Status> check_new_classes(Remote& at, const FilePolicy& policy, cli::Output& out) {
  const net::ListTiersRequest request;
  CO_ASSIGN_OR_RETURN(const auto known, co_await at.session.ask<net::ListTiers>(request, at.timeout));
  const dht::Ring ring = node::ring_of(at.session.members());
  const std::size_t width = policy.chunks.code.coded() ? std::size_t(policy.chunks.code.shards()) : policy.copies();
  for (const node::Transition& transition : policy.classes.transitions) {
    const std::string& name = transition.storage_class;
    if (std::ranges::count(known.tiers, name, &net::ListedTier::name) > 0) continue;
    if (std::ranges::count(known.disk_classes, name) == 0) {
      out.hint("'vortex nodes' and 'vortex tier list' show the names; with --force, any disks stand in for it");
      co_return Error(Code::bad_config, "there is no disk class or tier '" + name + "'");
    }
    std::vector<dht::RingNode> nodes = ring.nodes();
    std::erase_if(nodes, [&name](const dht::RingNode& one) { return one.location.disk_class != name; });
    const dht::Ring own(std::move(nodes));
    if (own.disks() < std::min(width, ring.disks()) || own.machines() < std::min(width, ring.machines()) ||
        own.zones() < std::min(width, ring.zones()))
      out.warn("class " + name + " has too few disks, machines or zones: some copies or shards go to other disks");
  }
  co_return Status();
}

// Says what the code costs and survives, or why it does not work in this cluster.
void show_code(const FilePolicy& policy, const net::ListMembersResponse& members, cli::Output& out) {
  const chunker::CodePolicy code = policy.chunks.code;
  if (!code.coded()) return;
  const Result<CodeForecast> forecast = forecast_code(members, policy);
  out.put("bytes_per_byte", static_cast<double>(code.shards()) / code.data);
  out.text("large files take " + std::to_string(100 * code.shards() / code.data) + "% of their size, instead of " +
           std::to_string(100 * policy.replicas) + "% as copies\n");
  auto show_tolerance = [&](const std::string& what, const net::FailureTolerance& tolerance) {
    out.put(what + "_tolerate",
            {{"disks", tolerance.disks}, {"machines", tolerance.machines}, {"zones", tolerance.zones}});
    out.text(what + " survive the failure of " + tolerance_text(tolerance, members) + "\n");
  };
  if (forecast.ok()) {
    show_tolerance("chunks", forecast->chunks);
    show_tolerance("metadata", forecast->metadata);
  }
  const auto warnings = forecast.ok() ? forecast->warnings : std::vector{std::string(forecast.error().message())};
  out.put("warnings", warnings);
  for (const std::string& warning : warnings) out.warn(warning);
}

Status check_new_code(const FilePolicy& policy, const net::ListMembersResponse& members, bool force, cli::Output& out) {
  const chunker::CodePolicy code = policy.chunks.code;
  if (!code.coded()) return Status();
  if (code.data == 1)
    return Error(Code::bad_config,
                 "code=" + chunker::to_string(code) +
                     " saves no space, since each shard is as large as a copy; use code=none and set replicas");
  const Result<CodeForecast> forecast = forecast_code(members, policy);
  if (forecast.ok()) {
    if (force || forecast->spans_zones.ok()) return Status();
    out.hint("--force sets it anyway: then files can be unavailable while a zone is down");
    return forecast->spans_zones;
  }
  out.hint("add disks or machines, or choose another code: three machines need one disk each for 2+1, and two for 4+2");
  return forecast.error();
}

Task<Result<node::Inode>> directory_at(Remote& at, std::string path) {
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await at.lookup(path));
  if (inode.type != node::FileType::directory)
    co_return Error(Code::not_directory,
                    remote::printable(path) + " is not a directory; only directories have policies");
  co_return inode;
}

Task<Status> policy_get(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await directory_at(at, invocation.arguments[0]));
  show(invocation.arguments[0], inode.policy.value_or(FilePolicy()), inode.policy.has_value(), out);
  co_return co_await RetentionSettings::show(at, invocation.arguments[0], out);
}

Task<Status> policy_set(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await directory_at(at, path));
  FilePolicy policy = inode.policy.value_or(FilePolicy());
  Status applied;
  RetentionSettings retention;
  bool others = false;
  for (std::size_t i = 1; i < invocation.arguments.size() && applied.ok(); ++i) {
    const Result<bool> taken = retention.take(invocation.arguments[i]);
    if (taken.ok() && *taken) continue;
    others = true;
    applied = taken.ok() ? apply(policy, invocation.arguments[i]) : Status(taken.error());
  }
  if (applied.ok()) applied = validate(policy);
  if (!applied.ok()) out.hint("'vortex help policy set' lists the settings");
  CO_RETURN_IF_ERROR(applied);
  const bool new_code = policy.chunks.code != inode.policy.value_or(FilePolicy()).chunks.code;
  if (new_code) {
    CO_RETURN_IF_ERROR(co_await at.session.refresh(at.timeout));
    CO_RETURN_IF_ERROR(check_new_code(policy, at.session.members(), invocation.has("--force"), out));
  }
  const bool new_classes = policy.classes != inode.policy.value_or(FilePolicy()).classes;
  if (new_classes && !invocation.has("--force")) CO_RETURN_IF_ERROR(co_await check_new_classes(at, policy, out));
  CO_RETURN_IF_ERROR(co_await retention.apply(at, path));
  if (!others) co_return co_await policy_get(at, invocation, out);
  node::AttributeChange change;
  change.policy = policy;
  CO_RETURN_IF_ERROR(co_await at.change(path, true, change));
  show(path, policy, true, out);
  CO_RETURN_IF_ERROR(co_await RetentionSettings::show(at, path, out));
  show_code(policy, at.session.members(), out);
  if (new_code || new_classes)
    out.text("'vortex policy apply " + remote::printable(path) + "' converts existing files and subdirectories\n");
  const std::size_t nodes = node::ring_of(at.session.members()).size();
  out.put("nodes", nodes);
  if (policy.replicas > nodes)
    out.warn("only " + counted(nodes, "node stores", "nodes store") + " data: files in " + remote::printable(path) +
             " will have " + std::to_string(nodes) + " of " + std::to_string(policy.replicas) +
             " copies until there are more nodes");
  co_return Status();
}

Task<Status> xattr_list(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await at.lookup(path));
  nlohmann::json xattrs = nlohmann::json::object();
  for (const node::Xattr& xattr : inode.attributes.xattrs) {
    std::string value = remote::printable(std::string(as_text(xattr.value)));
    xattrs[remote::printable(xattr.name)] = value;
    out.text(remote::printable(xattr.name) + "=" + value + "\n");
  }
  out.put("xattrs", xattrs);
  co_return Status();
}

Task<Status> xattr_set(Remote& at, const cli::Invocation& invocation, cli::Output&) {
  node::AttributeChange change;
  node::Xattr& xattr = change.xattrs.emplace_back();
  xattr.name = invocation.arguments[1];
  xattr.value = to_vector(as_bytes(invocation.arguments[2]));
  return at.change(invocation.arguments[0], true, std::move(change));
}

Task<Status> xattr_remove(Remote& at, const cli::Invocation& invocation, cli::Output&) {
  node::AttributeChange change;
  change.xattrs_gone.push_back(invocation.arguments[1]);
  return at.change(invocation.arguments[0], true, std::move(change));
}

}  // namespace

std::vector<cli::Command> policy_commands() {
  std::vector<cli::Command> all;
  all.push_back(
      cli::declare("Files", "xattr list", "PATH", "list extended attributes", remote::with_files(xattr_list)));
  all.push_back(cli::declare("Files", "xattr set", "PATH NAME VALUE", "set an extended attribute",
                             remote::with_files(xattr_set)));
  all.push_back(cli::declare("Files", "xattr remove", "PATH NAME", "remove an extended attribute",
                             remote::with_files(xattr_remove)));
  all.push_back(cli::declare("Administration", "policy get", "PATH", "show the storage policy of a directory",
                             remote::with_files(policy_get)));
  all.push_back(cli::declare(
      "Administration", "policy set", "PATH NAME=VALUE...", "change the storage policy of a directory",
      remote::with_files(policy_set),
      {{"--force", "", "accept an unknown class, or a code that does not survive the failure of a zone"}},
      "The policy applies to new files in the directory and is inherited by new subdirectories.\n"
      "\n"
      "replicas=3           number of copies\n"
      "min-replicas=2       durable copies required to acknowledge a store\n"
      "code=none            erasure code with K data and M parity shards, such as 4+2. Needs K+M disks (at most 16),\n"
      "                     takes (K+M)/K times the size of a file, and survives the failure of M disks\n"
      "class=any            disk class or tier for new data, such as ssd\n"
      "after=none           classes for older data, such as 30d:hdd,180d:cold\n"
      "inline-max=64KiB     largest file that is kept in its directory entry\n"
      "cut=fixed            split files at fixed offsets, or by content with cut=content\n"
      "chunk=4MiB           chunk size; the average with cut=content\n"
      "chunk-min=SIZE       smallest chunk with cut=content\n"
      "chunk-max=SIZE       largest chunk with cut=content\n"
      "compression=lz4      none, lz4 or lz4-high"
      "\n\n"
      "These apply to the directory with everything below it, also to existing subdirectories:\n"
      "\n"
      "trash=1d             keep what is removed from now on for this time; 0: not at all; inherit: as above\n"
      "audit=off            on: record all changes in the ledger, whatever a subdirectory says\n"
      "snapshots=1h:24,1d:7 take a snapshot in each interval, and keep so many of them; none: take no more.\n"
      "                     Needs an administration key. Any number of directories can have the same intervals"));
  return all;
}

}  // namespace vnetfs
