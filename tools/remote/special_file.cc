#include "tools/remote/special_file.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "node/client/remote/temporary_name.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/local_io.h"

namespace vnetfs::remote {

namespace {

Task<Status> make(Remote& to, struct stat about, std::string path) {
  node::op::MakeSpecial file{*type_of(about), device_of(about), attributes_of(about)};
  return to.files.apply_for_status(std::move(path), std::move(file), to.names.change(to.timeout));
}

Task<Status> rename_over(Remote& to, Attempt attempt, std::string temporary, std::string path) {
  Status renamed = co_await to.names.rename_temporary(temporary, path, to.timeout);
  co_return renamed.ok() ? renamed : to.failed(attempt, path, renamed.error());
}

// The same for a local entry, unless it could not be prepared.
Status rename_local(const char* kind, const std::string& temporary, const std::string& here, Status prepared) {
  if (prepared.ok() && ::rename(temporary.c_str(), here.c_str()) != 0)
    prepared = local_error(errno, "create", kind + (" " + here));
  if (!prepared.ok()) ::unlink(temporary.c_str());
  return prepared;
}

}  // namespace

Task<Status> store_special(Remote& to, struct stat about, std::string path, bool if_absent, Transfer& done) {
  Status made = co_await make(to, about, path);
  if (made.is(Code::exists) && !if_absent) {
    auto there = co_await to.names.stat(path, false, to.timeout);
    if (there.ok() && unchanged(*there, about, std::string())) co_return Status();
    std::string temporary = node::temporary_beside(to.env.random(), path);
    made = co_await make(to, about, temporary);
    if (made.ok()) CO_RETURN_IF_ERROR(co_await rename_over(to, Attempt::create, temporary, path));
  }
  if (!made.ok()) co_return to.failed(Attempt::create, path, made.error());
  ++done.files;
  co_return Status();
}

Status fetch_special(Random& random, const node::Inode& inode, const std::string& here, Transfer& done) {
  struct stat about {};
  if (::lstat(here.c_str(), &about) == 0 && unchanged(inode, about, std::string())) return Status();
  std::string temporary = node::temporary_beside(random, here);
  const mode_t mode = format_of(inode.type) | 0600;
  if (::mknod(temporary.c_str(), mode, inode.device.value_or(0)) != 0) {
    if (errno != EPERM) return local_error(errno, "create", local_file(here));
    ++done.special_files;
    return done.unreadable(local_error(EPERM, "create", local_file(here)));
  }
  Status set = set_attributes(temporary, inode.attributes, done.xattrs_left_out);
  RETURN_IF_ERROR(rename_local("local file", temporary, here, std::move(set)));
  ++done.files;
  return Status();
}

Task<Status> store_link(Remote& to, std::string source, std::string path, bool if_absent, Transfer& done) {
  std::error_code error;
  std::string target = std::filesystem::read_symlink(source, error).string();
  if (error) co_return done.unreadable(local_error(error.value(), "read", local_file(source)));
  struct stat about {};
  if (::lstat(source.c_str(), &about) != 0) co_return done.unreadable(local_error(errno, "read", local_file(source)));
  const node::Attributes attributes = attributes_of(about);
  auto made = co_await to.names.make_symlink(target, path, attributes, to.timeout);
  if (made.ok()) co_return Status();
  if (if_absent || !made.is(Code::exists)) co_return to.failed(Attempt::create, path, made.error());
  auto existing = co_await to.names.stat(path, false, to.timeout);
  bool same = existing.ok() && existing->type == node::FileType::symlink && existing->target == target;
  if (same) co_return Status();
  std::string temporary = node::temporary_beside(to.env.random(), path);
  made = co_await to.names.make_symlink(target, temporary, attributes, to.timeout);
  if (!made.ok()) co_return to.failed(Attempt::create, path, made.error());
  co_return co_await rename_over(to, Attempt::create, temporary, path);
}

Status fetch_link(Random& random, const node::Inode& inode, const std::string& here) {
  std::error_code unread;
  if (std::filesystem::read_symlink(here, unread) == inode.target && !unread) return Status();
  std::string temporary = node::temporary_beside(random, here);
  if (::symlink(inode.target.c_str(), temporary.c_str()) != 0)
    return local_error(errno, "create", "local link " + here);
  return rename_local("local link", temporary, here, set_owner(temporary, inode.attributes));
}

Task<Status> store_hard_link(Remote& to, std::string existing, std::string path, bool if_absent) {
  auto linked = co_await to.names.link_or_copy(existing, path, to.timeout);
  if (linked.ok()) co_return Status();
  if (if_absent || !linked.is(Code::exists)) co_return to.failed(Attempt::link, path, linked.error());
  auto file = co_await to.names.stat(existing, false, to.timeout);
  auto there = co_await to.names.stat(path, false, to.timeout);
  if (file.ok() && there.ok() && file->id == there->id) co_return Status();
  std::string temporary = node::temporary_beside(to.env.random(), path);
  linked = co_await to.names.link(existing, temporary, to.timeout);
  if (!linked.ok()) co_return to.failed(Attempt::link, path, linked.error());
  co_return co_await rename_over(to, Attempt::link, temporary, path);
}

Status fetch_hard_link(Random& random, const std::string& existing, const std::string& here) {
  struct stat file {
  }, there{};
  const bool same = ::lstat(existing.c_str(), &file) == 0 && ::lstat(here.c_str(), &there) == 0 &&
                    file.st_dev == there.st_dev && file.st_ino == there.st_ino;
  if (same) return Status();
  std::string temporary = node::temporary_beside(random, here);
  if (::link(existing.c_str(), temporary.c_str()) != 0) return local_error(errno, "create", "local link " + here);
  return rename_local("local link", temporary, here, Status());
}

}  // namespace vnetfs::remote
