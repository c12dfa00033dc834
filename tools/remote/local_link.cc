#include "tools/remote/local_link.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "tools/remote/file_text.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/local_io.h"
#include "tools/remote/temporary_name.h"

namespace vnetfs::remote {

namespace {

namespace fs = std::filesystem;

// Gives a new link its name, unless it could not be prepared.
Status complete(const std::string& temporary, const std::string& here, Status prepared) {
  if (prepared.ok() && ::rename(temporary.c_str(), here.c_str()) != 0)
    prepared = local_error(errno, "create", "local link " + here);
  if (!prepared.ok()) ::unlink(temporary.c_str());
  return prepared;
}

}  // namespace

Task<Status> store_link(Remote& to, std::string source, std::string path, bool if_absent, Transfer& done) {
  std::error_code error;
  std::string target = fs::read_symlink(source, error).string();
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
  std::string temporary = temporary_beside(to.env.random(), path);
  made = co_await to.names.make_symlink(target, temporary, attributes, to.timeout);
  if (!made.ok()) co_return to.failed(Attempt::create, path, made.error());
  Status renamed = co_await to.names.rename(temporary, path, false, to.timeout);
  if (renamed.ok()) co_return Status();
  (void)co_await to.names.remove(temporary, node::RemoveWhat::file, to.timeout);
  co_return to.failed(Attempt::create, path, renamed.error());
}

Status fetch_link(Random& random, const node::Inode& inode, const std::string& here) {
  std::error_code unread;
  if (fs::read_symlink(here, unread) == inode.target && !unread) return Status();
  std::string temporary = temporary_beside(random, here);
  if (::symlink(inode.target.c_str(), temporary.c_str()) != 0)
    return local_error(errno, "create", "local link " + here);
  return complete(temporary, here, set_owner(temporary, inode.attributes));
}

Task<Status> store_hard_link(Remote& to, std::string existing, std::string path) {
  auto linked = co_await to.names.link(existing, path, to.timeout);
  if (linked.ok()) co_return Status();
  if (!linked.is(Code::exists)) co_return to.failed(Attempt::link, path, linked.error());
  auto file = co_await to.names.stat(existing, false, to.timeout);
  auto there = co_await to.names.stat(path, false, to.timeout);
  if (file.ok() && there.ok() && file->id == there->id) co_return Status();
  std::string temporary = temporary_beside(to.env.random(), path);
  linked = co_await to.names.link(existing, temporary, to.timeout);
  if (!linked.ok()) co_return to.failed(Attempt::link, path, linked.error());
  Status renamed = co_await to.names.rename(temporary, path, false, to.timeout);
  if (renamed.ok()) co_return Status();
  (void)co_await to.names.remove(temporary, node::RemoveWhat::file, to.timeout);
  co_return to.failed(Attempt::link, path, renamed.error());
}

Status fetch_hard_link(Random& random, const std::string& existing, const std::string& here) {
  struct stat file {
  }, there{};
  const bool same = ::lstat(existing.c_str(), &file) == 0 && ::lstat(here.c_str(), &there) == 0 &&
                    file.st_dev == there.st_dev && file.st_ino == there.st_ino;
  if (same) return Status();
  std::string temporary = temporary_beside(random, here);
  if (::link(existing.c_str(), temporary.c_str()) != 0) return local_error(errno, "create", "local link " + here);
  return complete(temporary, here, Status());
}

}  // namespace vnetfs::remote
