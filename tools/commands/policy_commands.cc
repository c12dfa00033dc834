// Commands for storage policies of directories and extended attributes of files.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>

#include "base/units.h"
#include "chunker/policy.h"
#include "net/messages/tiers.h"
#include "node/model/protocol/trash_messages.h"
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

void show_storage(const std::string& path, const FilePolicy& policy, bool own, cli::Output& out) {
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

// Shows the settings that are set, and have no output of their own.
void show_further_settings(const node::DirectorySettings& own, const node::DirectorySettings& applied,
                           cli::Output& out) {
  node::DirectorySettings all = own;
  all.inherit(applied);
  const node::SettingsChange here = node::SettingsChange::of(own),
                             set = node::SettingsChange::of(all.without_storage());
  nlohmann::json values = nlohmann::json::object();
  std::string line;
  for (const std::string& name : set.names) {
    if (name == "trash" || name == "snapshots" || name == "audit") continue;
    values[name] = all.text_of(name);
    line += (line.empty() ? "" : " ") + name + "=" + all.text_of(name) + (here.has(name) ? "" : " (inherited)");
  }
  out.put("settings", values);
  if (!line.empty()) out.text(line + "\n");
}

void show_settings(const std::string& path, const net::GetSettingsResponse& settings, cli::Output& out) {
  const node::DirectorySettings &own = settings.own, &applied = settings.applied;
  show_storage(path, applied.policy(), !own.only_storage().empty(), out);
  const std::string rules = node::format_snapshot_rules(own.snapshots);
  const std::uint32_t trash_s = applied.trash_s.value_or(0);
  out.put("trash_s", trash_s);
  out.put("trash_inherited", !own.trash_s);
  out.put("snapshots", rules);
  out.put("audit", applied.audit);
  out.put("audit_inherited", applied.audit && !own.audit);
  out.put("set_here", node::SettingsChange::of(own).names);
  const std::string time = trash_s == 0 ? "0" : format_duration(seconds(trash_s));
  const char* audit = own.audit ? " audit=on" : applied.audit ? " audit=on (inherited)" : "";
  out.text("trash=" + time + (own.trash_s ? "" : " (inherited)") + " snapshots=" + rules + audit + "\n");
  out.put("versioning", own.text_of("versioning"));
  show_further_settings(own, applied, out);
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

Task<Result<net::GetSettingsResponse>> settings_at(Remote& at, std::string path) {
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await at.lookup(path));
  if (inode.type != node::FileType::directory)
    co_return Error(Code::not_directory,
                    remote::printable(path) + " is not a directory; only directories have policies");
  net::GetSettingsRequest request{.path = path};
  auto settings = co_await at.files.call<net::GetSettings>(std::move(request), true, at.timeout);
  if (!settings.ok()) co_return at.failed(Attempt::read, path, settings.error());
  co_return settings;
}

Task<Status> policy_get(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const auto settings, co_await settings_at(at, invocation.arguments[0]));
  show_settings(invocation.arguments[0], settings, out);
  co_return Status();
}

// Returns the policy with the new values. What is to be inherited has its present value in it.
Result<FilePolicy> parse_assignments(const cli::Invocation& invocation, const node::DirectorySettings& applied,
                                     node::SettingsChange& change) {
  for (std::size_t i = 1; i < invocation.arguments.size(); ++i)
    RETURN_IF_ERROR(change.add(invocation.arguments[i], applied));
  node::DirectorySettings expected = change.values;
  expected.inherit(applied);
  RETURN_IF_ERROR(validate(expected));
  FilePolicy policy = expected.policy();
  // Fewer copies than are required for a store are more likely a mistake than a wish to require fewer.
  if (change.values.replicas && !change.has("min-replicas")) policy.replicas_min = applied.policy().replicas_min;
  if (change.values.replicas_min) policy.replicas_min = *change.values.replicas_min;
  RETURN_IF_ERROR(validate(policy));
  return policy;
}

Task<Status> policy_set(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(const auto before, co_await settings_at(at, path));
  node::SettingsChange change;
  Result<FilePolicy> parsed = parse_assignments(invocation, before.applied, change);
  if (!parsed.ok()) out.hint("'vortex help policy set' lists the settings");
  CO_ASSIGN_OR_RETURN(FilePolicy policy, std::move(parsed));
  const bool new_code = policy.chunks.code != before.applied.policy().chunks.code;
  if (new_code) {
    CO_RETURN_IF_ERROR(co_await at.session.refresh(at.timeout));
    CO_RETURN_IF_ERROR(check_new_code(policy, at.session.members(), invocation.has("--force"), out));
  }
  const bool new_classes = policy.classes != before.applied.policy().classes;
  if (new_classes && !invocation.has("--force")) CO_RETURN_IF_ERROR(co_await check_new_classes(at, policy, out));
  const auto set = co_await at.names.change_settings(path, change, at.timeout);
  if (!set.ok()) co_return at.failed(Attempt::change, path, set.error());
  CO_ASSIGN_OR_RETURN(const auto after, co_await settings_at(at, path));
  show_settings(path, after, out);
  if (change.values.only_storage().empty()) co_return Status();
  policy = after.applied.policy();
  show_code(policy, at.session.members(), out);
  if (new_code || new_classes)
    out.text("'vortex policy apply " + remote::printable(path) + "' converts existing files\n");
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
      "A setting applies to the directory and to all below it that have no value of their own. NAME=inherit removes\n"
      "the value of the directory. These settings concern new files:\n"
      "\n"
      "replicas=3           number of copies\n"
      "min-replicas=2       durable copies required to acknowledge a store\n"
      "code=none            erasure code with K data and M parity shards, such as 4+2. Needs K+M disks (at most 16),\n"
      "                     takes (K+M)/K times the size of a file, and survives the failure of M disks\n"
      "class=any            disk class or tier for new data, such as ssd\n"
      "after=none           classes for older data, such as 30d:hdd,180d:cold\n"
      "inline-max=64KiB     largest file that is kept in its directory entry\n"
      "cut=fixed            split files at fixed offsets, or by content with cut=content\n"
      "                     (inherited together with the three sizes below)\n"
      "chunk=4MiB           chunk size; the average with cut=content\n"
      "chunk-min=SIZE       smallest chunk with cut=content\n"
      "chunk-max=SIZE       largest chunk with cut=content\n"
      "compression=lz4      none, lz4 or lz4-high"
      "\n\n"
      "These concern existing files, too:\n" +
          node::settings_help()));
  return all;
}

}  // namespace vnetfs
