// Commands for object lock.
#include <nlohmann/json.hpp>

#include "base/bounded_tasks.h"
#include "base/units.h"
#include "node/client/remote/locking_tree.h"
#include "node/client/remote/readable_entries.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/protocol/directory_address.h"
#include "node/model/schema/file_description.h"
#include "node/model/schema/path.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using node::RetentionMode;

// Changes the locks of all files below a directory.
class TreeLocker {
 public:
  TreeLocker(remote::Remote& at, node::LockChange lock) : at_(at), tasks_(at.env.loop(), kFilesAtOnce) {
    change_.lock = std::move(lock);
  }

  Task<Status> run(std::string path, Id id, cli::Output& out) {
    const Status walked = co_await walk(std::move(path), id);
    CO_RETURN_IF_ERROR(co_await tasks_.join());
    CO_RETURN_IF_ERROR(walked);
    out.put("changed", changed_);
    out.put("kept", kept_);
    out.text("changed " + counted(changed_, "file", "files") + "\n");
    if (kept_ > 0)
      out.warn(counted(kept_, "file keeps", "files keep") + " a retention that cannot be replaced by this one");
    co_return Status();
  }

 private:
  static constexpr std::size_t kFilesAtOnce = 32;

  Task<Status> walk(std::string path, Id id) {
    for (std::optional<std::string> after = std::string(); after;) {
      auto page = co_await node::list_readable(at_.names, path, *after, at_.timeout);
      if (!page.ok()) page = node::ReadableEntries{.gap = page.error()};
      if (page->gap) CO_RETURN_IF_ERROR(at_.omit(at_.failed(remote::Attempt::list, path, *page->gap)));
      after = page->next;
      for (const node::ListedInode& entry : page->entries) {
        std::string below = node::address_below(path, id, entry.name);
        if (entry.inode.type == node::FileType::regular) {
          co_await tasks_.start(lock(std::move(below)));
        } else if (entry.inode.type == node::FileType::directory && entry.name != node::kUploadsDirectory) {
          CO_RETURN_IF_ERROR(co_await walk(std::move(below), entry.inode.id));
        }
      }
    }
    co_return Status();
  }

  Task<Status> lock(std::string path) {
    const auto set = co_await at_.names.set(path, false, change_, at_.timeout);
    if (set.ok()) ++changed_;
    if (set.ok() || set.is(Code::not_found)) co_return Status();
    if (!node::is_file_locked(set.error())) co_return at_.omit(at_.failed(remote::Attempt::change, path, set.error()));
    ++kept_;
    co_return Status();
  }

  remote::Remote& at_;
  node::AttributeChange change_;
  std::uint64_t changed_ = 0, kept_ = 0;
  BoundedTasks tasks_;
};

void show_file_lock(const node::Inode& file, node::FileTime now, cli::Output& out) {
  const node::ObjectLock lock = file.lock.value_or(node::ObjectLock());
  const node::ClusterTime time{now, now};
  const bool retained = lock.retention.mode != RetentionMode::none, draft = lock.in_force(time) && lock.is_draft(time);
  const std::string until = node::time_text(lock.retention.until);
  out.put("mode", to_string(lock.retention.mode));
  out.put("until", retained ? nlohmann::json(until) : nlohmann::json());
  out.put("legal_hold", lock.legal_hold);
  out.put("locked", lock.in_force(time));
  std::string text =
      retained ? std::string(to_string(lock.retention.mode)) + " until " + until + " UTC" : "no retention";
  if (retained && !lock.retention.lasts(time)) text += " (expired)";
  if (lock.legal_hold) text += ", legal hold";
  if (draft) text += "; its writer can change it until " + node::time_text(lock.draft_until) + " UTC";
  out.text(text + "\n");
}

Task<Status> show_directory_lock(remote::Remote& at, std::string text, node::Inode directory, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(node::Path path, node::Path::parse(text));
  const bool locking = directory.locking.has_value(), inherited = locking && !directory.locking->own;
  while (directory.locking && !directory.locking->own && !path.root()) {
    path.names.pop_back();
    CO_ASSIGN_OR_RETURN(directory, co_await at.lookup(path.to_string()));
  }
  const node::DirectoryLock lock = directory.locking.value_or(node::DirectoryLock());
  out.put("object_lock", locking);
  out.put("mode", to_string(lock.mode));
  out.put("period_s", lock.period_s);
  out.put("inherited", inherited);
  const std::string origin = inherited && lock.own ? " (as in " + remote::printable(path.to_string()) + ")" : "";
  if (lock.mode == RetentionMode::none) {
    out.text(locking ? "object lock without a default retention" + origin + "\n" : "no object lock\n");
  } else {
    out.text("new files: " + std::string(to_string(lock.mode)) + " for " + format_duration(seconds(lock.period_s)) +
             origin + "\n");
  }
  co_return Status();
}

Task<Status> show_retention(remote::Remote& at, std::string path, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await at.lookup(path));
  out.put("path", path);
  if (inode.type == node::FileType::directory)
    co_return co_await show_directory_lock(at, std::move(path), std::move(inode), out);
  show_file_lock(inode, at.env.clock().wall_now().time_since_epoch().count(), out);
  co_return Status();
}

Task<Status> retention_get(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  return show_retention(at, invocation.arguments[0], out);
}

Result<node::DirectoryLock> requested_retention(const cli::Invocation& invocation) {
  node::DirectoryLock wanted{.own = true};
  const std::optional<std::string> mode = invocation.text("--mode"), period = invocation.text("--for");
  if (!mode) return Error(Code::invalid_argument, "--mode is missing: governance, compliance or none");
  for (const RetentionMode each : {RetentionMode::governance, RetentionMode::compliance})
    if (mode == to_string(each)) wanted.mode = each;
  if (wanted.mode == RetentionMode::none && mode != "none")
    return cli::invalid_value("--mode", *mode, "governance, compliance or none");
  if ((wanted.mode != RetentionMode::none) != period.has_value())
    return Error(Code::invalid_argument, period ? "--mode none takes no time" : "--for is missing: a time such as 30d");
  if (!period) return wanted;
  const Result<Duration> time = parse_duration(*period);
  if (time.ok()) wanted.period_s = static_cast<std::uint64_t>(*time / seconds(1));
  if (!validate(wanted).ok()) return cli::invalid_value("--for", *period, "a time in s, m, h or d, from 1s to 36500d");
  return wanted;
}

Task<Status> retention_set(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(const node::DirectoryLock wanted, requested_retention(invocation));
  CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await at.lookup(path));
  node::AttributeChange change;
  node::RetentionTerm& term = change.lock.retention.emplace();
  term.mode = wanted.mode;
  if (term.mode != RetentionMode::none)
    term.until = (at.env.clock().wall_now() + seconds(wanted.period_s)).time_since_epoch().count();
  change.lock.bypass_governance = invocation.has("--bypass-governance");
  if (inode.type != node::FileType::directory) {
    CO_RETURN_IF_ERROR(co_await at.change(path, true, std::move(change)));
    co_return co_await show_retention(at, path, out);
  }
  const Status set = co_await node::set_default_retention(at.names, path, wanted, at.timeout);
  if (!set.ok()) co_return at.failed(remote::Attempt::change, path, set.error());
  CO_RETURN_IF_ERROR(co_await show_retention(at, path, out));
  if (!invocation.has("--recursive")) co_return Status();
  TreeLocker locker(at, change.lock);
  co_return co_await locker.run(path, inode.id, out);
}

Task<Status> retention_hold(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const bool path_first = invocation.arguments[1] == "on" || invocation.arguments[1] == "off";
  const std::string &state = invocation.arguments[path_first ? 1 : 0], &path = invocation.arguments[path_first ? 0 : 1];
  if (state != "on" && state != "off") co_return cli::invalid_value("the legal hold", state, "on or off");
  CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await at.lookup(path));
  node::AttributeChange change;
  change.lock.legal_hold = state == "on";
  if (inode.type != node::FileType::directory) {
    CO_RETURN_IF_ERROR(co_await at.change(path, true, std::move(change)));
    co_return co_await show_retention(at, path, out);
  }
  if (!invocation.has("--recursive"))
    co_return Error(Code::is_directory,
                    remote::printable(path) + " is a directory (use -r for the files that it has now)");
  TreeLocker locker(at, change.lock);
  co_return co_await locker.run(path, inode.id, out);
}

}  // namespace

std::vector<cli::Command> retention_commands() {
  const cli::Flag recursive{"--recursive", "", "apply it to all files that are in the directory now", 'r'};
  std::vector<cli::Command> all;
  all.push_back(cli::declare("Disaster", "retention get", "PATH", "show the object lock of a file or directory",
                             remote::with_files(retention_get)));
  all.push_back(cli::declare(
      "Disaster", "retention set", "PATH", "protect files from changes and removal for a time",
      remote::with_files(retention_set),
      {{"--mode", "MODE", "governance, compliance, or none"},
       {"--for", "TIME", "how long, such as 30d"},
       recursive,
       {"--bypass-governance", "", "shorten, remove or replace a retention in governance mode; needs the right m"}},
      "A retained file cannot be changed, renamed or removed, through any interface. In compliance mode, no key can\n"
      "shorten the time, not even that of an administrator: try it with governance, or with a short time.\n"
      "\n"
      "For a directory, this sets the retention of each new file in and below it. From then on, neither it nor its\n"
      "subdirectories can be renamed. The key that writes a file in a mount can change it until it has not been\n"
      "written for ten minutes, and for at most 24 hours."));
  all.push_back(cli::declare(
      "Disaster", "retention hold", "on|off PATH", "set or release a legal hold", remote::with_files(retention_hold),
      {recursive}, "A legal hold protects a file like a retention, until a key with the right m releases it."));
  return all;
}

}  // namespace vnetfs
