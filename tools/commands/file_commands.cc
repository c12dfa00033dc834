// Commands that change directory entries without transferring data.
#include <nlohmann/json.hpp>

#include "node/client/remote/copy_tree.h"
#include "node/gateway/objects/versioned_tree.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/schema/path.h"
#include "tools/cli/output.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/file_text.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/remote.h"
#include "tools/remote/target.h"

namespace vnetfs {

namespace {

using remote::Attempt;
using remote::Remote;

// Whether the command hides versions at this path, which it then normalizes.
Task<Result<bool>> keeps_versions(Remote& at, std::string& path) {
  const auto parsed = node::Path::parse(path);
  if (!at.versions || !parsed.ok() || parsed->root() || node::is_bucket_path(parsed->to_string())) co_return false;
  path = parsed->to_string() + (parsed->directory ? "/" : "");
  CO_ASSIGN_OR_RETURN(const gateway::Versioning state, co_await at.versions->versioning(path));
  co_return state != gateway::Versioning::off;
}

Task<Status> mkdir_one(Remote& to, std::string path, bool parents) {
  CO_ASSIGN_OR_RETURN(const bool versioned, co_await keeps_versions(to, path));
  if (versioned) co_return co_await to.versions->make_directory(path, parents, 0755);
  CO_RETURN_IF_ERROR(co_await to.names.make_directory(path, parents, remote::new_attributes(to.env, 0755), to.timeout));
  co_return Status();
}

Task<Status> mkdir(Remote& to, const cli::Invocation& invocation, cli::Output&) {
  for (const std::string& path : invocation.arguments) {
    const Status made = co_await mkdir_one(to, path, invocation.has("--parents"));
    if (!made.ok()) co_return to.failed(Attempt::create_directory, path, made.error());
  }
  co_return Status();
}

Task<Status> rmdir(Remote& to, const cli::Invocation& invocation, cli::Output&) {
  for (const std::string& path : invocation.arguments) {
    CO_RETURN_IF_ERROR(remote::check_removable(path));
    Status removed = co_await to.names.remove(path, node::RemoveWhat::directory, to.timeout);
    if (!removed.ok()) co_return to.failed(Attempt::remove, path, removed.error());
  }
  co_return Status();
}

// Returns the number of removed entries.
Task<Result<std::uint64_t>> rm_one(Remote& to, std::string path, bool recursive) {
  const node::Interface interface = to.versions ? node::Interface::versions : node::Interface::files;
  if (recursive) co_return co_await to.names.remove_tree(path, to.timeout, interface);
  auto removal = to.versions ? to.versions->remove(path, node::Precondition())
                             : to.names.remove(path, node::RemoveWhat::file, to.timeout);
  CO_RETURN_IF_ERROR(co_await std::move(removal));
  co_return std::uint64_t(1);
}

Task<Status> rm(Remote& to, const cli::Invocation& invocation, cli::Output& out) {
  std::uint64_t entries = 0;
  for (const std::string& path : invocation.arguments) {
    CO_RETURN_IF_ERROR(remote::check_removable(path));
    auto removed = co_await rm_one(to, path, invocation.has("--recursive"));
    if (removed.is(Code::not_found) && invocation.has("--force")) continue;
    if (removed.is(Code::is_directory)) out.hint("'vortex rm -r' removes a directory and its contents");
    if (!removed.ok()) co_return to.failed(Attempt::remove, path, removed.error());
    entries += *removed;
  }
  out.put("removed", entries);
  co_return Status();
}

// Explains why a source could not be moved, copied or linked. With not_found, either the source or the directory of the
// target is missing.
Task<Error> explain_pair(Remote& at, Attempt attempt, std::string source, std::string target, Error error) {
  if (error.is(Code::not_found)) {
    auto found = co_await at.names.stat(source, false, at.timeout);
    if (found.is(Code::not_found)) co_return at.failed(attempt, source, error);
    error = Error(Code::not_found, remote::printable(remote::parent_of(target)) + " does not exist");
  }
  co_return at.failed(attempt, source + " to " + target, error);
}

// Whether the source is a symbolic link that would replace the file to which it leads.
Task<bool> is_link_to(Remote& at, std::string source, std::string target) {
  auto file = co_await at.names.stat(std::move(target), false, at.timeout);
  if (!file.ok()) co_return false;
  auto link = co_await at.names.stat(source, false, at.timeout);
  if (!link.ok() || link->type != node::FileType::symlink) co_return false;
  auto reached = co_await at.names.stat(std::move(source), true, at.timeout);
  co_return reached.ok() && reached->id == file->id;
}

Task<Status> mv_one(Remote& at, std::string from, std::string to, bool no_replace) {
  CO_ASSIGN_OR_RETURN(const bool at_source, co_await keeps_versions(at, from));
  CO_ASSIGN_OR_RETURN(const bool at_target, co_await keeps_versions(at, to));
  if (!at_source && !at_target) co_return co_await at.names.rename(from, to, no_replace, at.timeout);
  const node::RenameMode mode = no_replace ? node::RenameMode::no_replace : node::RenameMode::replace;
  co_return co_await at.versions->rename(from, to, mode, node::Precondition());
}

Task<Status> mv(Remote& to, const cli::Invocation& invocation, cli::Output&) {
  const std::size_t sources = invocation.arguments.size() - 1;
  CO_ASSIGN_OR_RETURN(remote::Target target, co_await remote::find_target(to, invocation.arguments.back(), sources));
  for (std::size_t i = 0; i < sources; ++i) {
    const std::string& source = invocation.arguments[i];
    std::string path = target.for_source(source);
    const bool same = co_await is_link_to(to, source, path);
    Status moved = Error(Code::invalid_argument, "they are the same file");
    if (!same) moved = co_await mv_one(to, source, path, invocation.has("--no-clobber"));
    if (!moved.ok()) co_return co_await explain_pair(to, Attempt::rename, source, path, moved.error());
  }
  co_return Status();
}

Task<Status> cp(Remote& to, const cli::Invocation& invocation, cli::Output& out) {
  std::uint64_t entries = 0;
  std::vector<std::string> warnings;
  const std::size_t sources = invocation.arguments.size() - 1;
  CO_ASSIGN_OR_RETURN(remote::Target target, co_await remote::find_target(to, invocation.arguments.back(), sources));
  for (std::size_t i = 0; i < sources; ++i) {
    const std::string& source = invocation.arguments[i];
    std::string path = target.for_source(source);
    if (invocation.has("--recursive")) {
      if (remote::last_name(source) == ".") path = target.path;
      node::CopyTreeOptions options;
      options.timeout = to.timeout;
      options.explain = std::bind_front(&Remote::failed, &to, remote::Attempt::copy);
      options.omit = std::bind_front(&Remote::omit, &to);
      options.warn = [&](const std::string& warning) {
        out.warn(warnings.emplace_back(remote::printable(warning)));
        out.put("warnings", warnings);
      };
      auto top = co_await to.names.stat(source, false, to.timeout);
      if (!top.ok()) co_return options.explain(source, top.error());
      CO_ASSIGN_OR_RETURN(std::uint64_t count, co_await node::copy_tree(to.env, to.names, source, *top, path, options));
      out.put("copied", entries += count);
      continue;
    }
    auto copied = co_await to.names.copy(source, path, to.timeout);
    if (copied.is(Code::is_directory)) out.hint("'vortex cp -r' copies a directory and its contents");
    if (!copied.ok()) co_return co_await explain_pair(to, Attempt::copy, source, path, copied.error());
  }
  co_return Status();
}

Task<Status> ln(Remote& to, const cli::Invocation& invocation, cli::Output&) {
  const std::string& source = invocation.arguments[0];
  const std::string& path = invocation.arguments[1];
  if (invocation.has("--symbolic")) {
    auto made = co_await to.names.make_symlink(source, path, remote::new_attributes(to.env, 0777), to.timeout);
    if (!made.ok()) co_return to.failed(Attempt::create, path, made.error());
    co_return Status();
  }
  auto linked = co_await to.names.link(source, path, to.timeout);
  if (!linked.ok()) co_return co_await explain_pair(to, Attempt::link, source, path, linked.error());
  co_return Status();
}

}  // namespace

std::vector<cli::Command> file_commands() {
  std::vector<cli::Command> all;
  all.push_back(cli::declare("Files", "mkdir", "PATH...", "create directories", remote::with_files(mkdir),
                             {{"--parents", "", "create parent directories; ignore existing ones", 'p'}}));
  all.push_back(cli::declare("Files", "rmdir", "PATH...", "remove empty directories", remote::with_files(rmdir)));
  all.push_back(cli::declare(
      "Files", "rm", "PATH...", "remove files, or directories with -r", remote::with_files(rm),
      {{"--recursive", "", "remove directories and their contents", 'r'}, {"--force", "", "ignore missing files", 'f'}},
      "What is removed stays in the trash for some time; see 'vortex help trash list'."));
  all.push_back(cli::declare("Files", "mv", "SRC... DST", "move or rename files and directories",
                             remote::with_files(mv), {{"--no-clobber", "", "do not replace an existing file", 'n'}},
                             "Replaces an existing file. If DST is a directory, SRC is moved into it."));
  all.push_back(cli::declare(
      "Files", "cp", "SRC... DST", "copy files within the cluster", remote::with_files(cp),
      {{"--recursive", "", "copy directories and their contents", 'r'}},
      "No data is transferred: the copy refers to the same chunks.\n"
      "\n"
      "-r keeps owners, modes, times and links. It merges into an existing directory, and replaces files there.\n"
      "Noncurrent versions and most settings of directories are copied only with the right m.\n"
      "If SRC ends in /. its contents are copied: 'vortex cp -r /a/.snapshots/monday/. /a' restores a snapshot."));
  all.push_back(cli::declare("Files", "ln", "SRC PATH", "create a hard link, or a symbolic link with -s",
                             remote::with_files(ln),
                             {{"--symbolic", "", "create a symbolic link; its target may be missing", 's'}}));
  return all;
}

}  // namespace vnetfs
