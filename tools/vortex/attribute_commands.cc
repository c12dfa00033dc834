// Commands that change modes and owners.
#include <sys/stat.h>

#include "tools/remote/file_mode.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"
#include "tools/remote/tree_entries.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

using node::AttributeChange;
using node::FileType;
using node::Inode;
using remote::Attempt;
using remote::Remote;

// What is to be changed of an inode; nothing if it is as wanted.
using Change = std::function<std::optional<AttributeChange>(const Inode&)>;

class AttributeWalk {
 public:
  AttributeWalk(Remote& at, Change change) : at_(at), change_(std::move(change)) {}

  // Follows a symbolic link.
  Task<Status> change(std::string path, bool recursive) {
    auto inode = co_await at_.names.stat(path, true, at_.timeout);
    if (!inode.ok()) co_return at_.failed(Attempt::change, path, inode.error());
    CO_RETURN_IF_ERROR(co_await set(path, *inode, true));
    if (!recursive || inode->type != FileType::directory) co_return Status();
    remote::TreeEntries entries(at_, path);
    CO_RETURN_IF_ERROR(co_await change_entries(entries, path, 0));
    if (entries.missing()) co_return at_.failed(Attempt::change, path, Error(Code::not_found));
    co_return Status();
  }

 private:
  Task<Status> change_entries(remote::TreeEntries& entries, std::string directory, std::size_t depth) {
    while (true) {
      CO_ASSIGN_OR_RETURN(const auto* next, co_await entries.peek(depth));
      if (next == nullptr) co_return Status();
      const remote::TreeEntries::Entry entry = entries.take();
      const std::string path = remote::below(directory, entry.name);
      const Status changed = co_await set(path, entry.inode, false);
      if (!changed.ok()) CO_RETURN_IF_ERROR(at_.omit(changed.error()));
      if (entry.inode.type == FileType::directory)
        CO_RETURN_IF_ERROR(co_await change_entries(entries, path, depth + 1));
    }
  }

  Task<Status> set(std::string path, const Inode& inode, bool follow) {
    std::optional<AttributeChange> change = change_(inode);
    if (!change) co_return Status();
    co_return co_await at_.change(path, follow, std::move(*change));
  }

  Remote& at_;
  const Change change_;
};

Task<Status> change_all(Remote& to, const cli::Invocation& invocation, Change change) {
  AttributeWalk walk(to, std::move(change));
  for (std::size_t i = 1; i < invocation.arguments.size(); ++i)
    CO_RETURN_IF_ERROR(co_await walk.change(invocation.arguments[i], invocation.has("--recursive")));
  co_return Status();
}

std::uint32_t current_umask() {
  const mode_t mask = ::umask(0);
  ::umask(mask);
  return mask;
}

Task<Status> chmod(Remote& to, const cli::Invocation& invocation, cli::Output&) {
  CO_ASSIGN_OR_RETURN(const remote::ModeChange mode,
                      remote::ModeChange::parse(invocation.arguments[0], current_umask()));
  Change change = [mode](const Inode& inode) -> std::optional<AttributeChange> {
    // The mode of a symbolic link has no meaning.
    if (inode.type == FileType::symlink) return std::nullopt;
    AttributeChange wanted;
    wanted.mode = mode.apply(inode.attributes.mode, inode.type == FileType::directory);
    if (*wanted.mode == inode.attributes.mode) return std::nullopt;
    return wanted;
  };
  co_return co_await change_all(to, invocation, std::move(change));
}

Task<Status> chown(Remote& to, const cli::Invocation& invocation, cli::Output&) {
  CO_ASSIGN_OR_RETURN(const remote::OwnerChange owner, remote::OwnerChange::parse(invocation.arguments[0]));
  Change change = [owner](const Inode& inode) -> std::optional<AttributeChange> {
    AttributeChange wanted;
    wanted.uid = owner.uid.value_or(inode.attributes.uid);
    wanted.gid = owner.gid.value_or(inode.attributes.gid);
    if (*wanted.uid == inode.attributes.uid && *wanted.gid == inode.attributes.gid) return std::nullopt;
    return wanted;
  };
  co_return co_await change_all(to, invocation, std::move(change));
}

}  // namespace

std::vector<cli::Command> attribute_commands() {
  const cli::Flag recursive{"--recursive", "", "change directories and their contents", 'R'};
  std::vector<cli::Command> all;
  all.push_back(cli::declare(
      "Files", "chmod", "MODE PATH...", "change the modes of files", remote::with_files(chmod), {recursive},
      "MODE is a number, as in 644, or a list of changes, as in u+x,go-w. Modes are enforced by mounts only."));
  all.push_back(cli::declare("Files", "chown", "OWNER[:GROUP] PATH...", "change the owners of files",
                             remote::with_files(chown), {recursive},
                             "OWNER and GROUP are numbers. Either can be omitted: ':100' changes the group alone."));
  return all;
}

}  // namespace vnetfs
