// Snapshots of directories. They appear as directories below PATH/.snapshots, where they are created and deleted.
#include <nlohmann/json.hpp>

#include "base/readable_text.h"
#include "base/units.h"
#include "node/model/schema/file_description.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/file_text.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using remote::Attempt;
using remote::Remote;

constexpr std::uint32_t kSnapshotsListed = 1000;

std::string list_path(const std::string& directory) {
  return remote::below(directory, std::string(node::kSnapshotsName));
}

// The current time, such as 2026-12-22T12-30-05.
std::string name_now(Env& env) {
  std::string name = node::time_text(env.clock().wall_now().time_since_epoch().count());
  for (char& letter : name) letter = letter == ' ' ? 'T' : letter == ':' ? '-' : letter;
  return name;
}

Task<Status> snapshot_create(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& directory = invocation.arguments[0];
  const std::string name = invocation.arguments.size() > 1 ? invocation.arguments[1] : name_now(at.env);
  const std::string path = remote::below(list_path(directory), name);
  CO_RETURN_IF_ERROR(node::check_name(name));
  auto made = co_await at.names.create_snapshot(directory, name, at.timeout);
  if (!made.ok()) co_return at.failed(Attempt::create, path, made.error());
  out.put("path", path);
  out.put("name", name);
  out.put("unconfirmed", node::is_unconfirmed(*made));
  if (node::is_unconfirmed(*made)) out.warn(std::string(node::kUnconfirmedSnapshot));
  out.put("created", node::time_text(made->attributes.modified));
  out.text(remote::printable(path) + "\n");
  co_return Status();
}

Task<Status> snapshot_list(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string path = list_path(invocation.arguments[0]);
  auto listing = co_await at.names.list(path, std::string(), kSnapshotsListed, at.timeout);
  if (!listing.ok()) co_return at.failed(Attempt::list, path, listing.error());
  nlohmann::json all = nlohmann::json::array();
  TextTable table{"NAME", "CREATED", "FILES", "SIZE", "HOLDS"};
  for (const auto& entry : listing->entries) {
    const std::string created = node::time_text(entry.inode.attributes.modified);
    const bool unconfirmed = node::is_unconfirmed(entry.inode);
    if (unconfirmed) out.warn(remote::printable(entry.name) + ": " + std::string(node::kUnconfirmedSnapshot));
    const auto contents = node::contents_of_snapshot(entry.inode).value_or(node::SnapshotContents());
    const std::string holds = contents.indexed ? "tree" : "cluster";
    all.push_back({{"name", entry.name},
                   {"path", remote::below(path, entry.name)},
                   {"created", created},
                   {"files", contents.files ? nlohmann::json(*contents.files) : nlohmann::json()},
                   {"bytes", contents.bytes ? nlohmann::json(*contents.bytes) : nlohmann::json()},
                   {"holds", holds},
                   {"unconfirmed", unconfirmed}});
    table.row({remote::printable(entry.name), created, contents.files ? std::to_string(*contents.files) : "-",
               contents.bytes ? human_size(*contents.bytes) : "-", holds});
  }
  out.text(table.to_text());
  out.put("snapshots", all);
  co_return Status();
}

Task<Status> snapshot_remove(Remote& at, const cli::Invocation& invocation, cli::Output&) {
  const std::string& directory = invocation.arguments[0];
  const std::string& name = invocation.arguments[1];
  const std::string path = remote::below(list_path(directory), name);
  Status removed = co_await at.names.delete_snapshot(directory, name, at.timeout);
  if (!removed.ok()) co_return at.failed(Attempt::remove, path, removed.error());
  co_return Status();
}

}  // namespace

std::vector<cli::Command> snapshot_commands() {
  std::vector<cli::Command> all;
  all.push_back(cli::declare(
      "Disaster", "snapshot create", "PATH [NAME]", "take a snapshot of a directory",
      remote::with_files(snapshot_create), {},
      "The directory with everything below it stays readable as it is now, under PATH/.snapshots/NAME.\n"
      "The name is the current time by default. 'vortex cp' restores files without transferring data.\n"
      "'vortex policy set PATH snapshots=1h:24,1d:7' takes snapshots on a schedule.\n"
      "\n"
      "This needs an administration key (rwa:/), because it concerns the whole cluster: all changes are paused for a\n"
      "moment. Files in the snapshot keep their space when they are deleted or replaced; files elsewhere do not."));
  all.push_back(cli::declare(
      "Disaster", "snapshot list", "PATH", "list the snapshots of a directory", remote::with_files(snapshot_list), {},
      "FILES and SIZE describe the tree in each snapshot, and are counted soon after it was taken. HOLDS tells which\n"
      "deleted files keep their space because of it: those of its 'tree', or those of the whole 'cluster'. The latter\n"
      "applies to snapshots of /, to those that are not counted yet, and to those from before a 'vortex recover'."));
  all.push_back(cli::declare("Disaster", "snapshot delete", "PATH NAME", "delete a snapshot",
                             remote::with_files(snapshot_remove), {},
                             "This needs the right to write to the directory. The space is released in the background, "
                             "after --reclaim-grace."));
  return all;
}

}  // namespace vnetfs
