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

// `target`: of a symbolic link. Returns false if the cluster has the same file already.
Task<Result<bool>> store_without_content(node::TreeWriter& writer, struct stat about, std::string target,
                                         std::string path, bool if_absent) {
  node::Inode inode;
  inode.type = *type_of(about);
  inode.device = device_of(about);
  inode.attributes = attributes_of(about);
  inode.target = target;
  const node::TreeWriter::Create create = std::bind_front(&node::TreeWriter::create_special, &writer, inode);
  const Status made = co_await create(path);
  if (made.ok()) co_return true;
  if (if_absent || !made.is(Code::exists)) co_return made.error();
  CO_ASSIGN_OR_RETURN(const std::optional<node::Inode> there, co_await writer.existing_file(path));
  if (there && unchanged(*there, about, target)) co_return false;
  CO_RETURN_IF_ERROR(co_await writer.replace(std::move(path), create));
  co_return true;
}

// Moves a temporary local entry into place. Removes it if that fails, or if it could not be prepared.
Status rename_local(const char* kind, const std::string& temporary, const std::string& here, Status prepared) {
  if (prepared.ok() && ::rename(temporary.c_str(), here.c_str()) != 0)
    prepared = local_error(errno, "create", kind + (" " + here));
  if (!prepared.ok()) ::unlink(temporary.c_str());
  return prepared;
}

}  // namespace

Task<Status> store_special(Remote& to, node::TreeWriter& writer, struct stat about, std::string path, bool if_absent,
                           Transfer& done) {
  const auto stored = co_await store_without_content(writer, about, std::string(), path, if_absent);
  if (!stored.ok()) co_return to.failed(Attempt::create, path, stored.error());
  if (*stored) ++done.files;
  co_return Status();
}

Status fetch_special(Random& random, const node::Inode& inode, const std::string& here, Transfer& done) {
  struct stat about{};
  if (::lstat(here.c_str(), &about) == 0 && unchanged(inode, about, std::string())) return Status();
  if (is_device(inode.type) && !done.privileged) {
    ++done.special_files;
    return done.unreadable(untrusted_device(here));
  }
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

Task<Status> store_link(Remote& to, node::TreeWriter& writer, std::string source, std::string path, bool if_absent,
                        Transfer& done) {
  std::error_code error;
  std::string target = std::filesystem::read_symlink(source, error).string();
  if (error) co_return done.unreadable(local_error(error.value(), "read", local_file(source)));
  struct stat about{};
  if (::lstat(source.c_str(), &about) != 0) co_return done.unreadable(local_error(errno, "read", local_file(source)));
  const auto stored = co_await store_without_content(writer, about, std::move(target), path, if_absent);
  if (!stored.ok()) co_return to.failed(Attempt::create, path, stored.error());
  co_return Status();
}

Status fetch_link(Random& random, const node::Inode& inode, const std::string& here) {
  std::error_code unread;
  if (std::filesystem::read_symlink(here, unread) == inode.target && !unread) return Status();
  std::string temporary = node::temporary_beside(random, here);
  if (::symlink(inode.target.c_str(), temporary.c_str()) != 0)
    return local_error(errno, "create", "local link " + here);
  return rename_local("local link", temporary, here, set_owner(temporary, inode.attributes));
}

Status fetch_hard_link(Random& random, const std::string& existing, const std::string& here) {
  struct stat file{}, there{};
  const bool same = ::lstat(existing.c_str(), &file) == 0 && ::lstat(here.c_str(), &there) == 0 &&
                    file.st_dev == there.st_dev && file.st_ino == there.st_ino;
  if (same) return Status();
  std::string temporary = node::temporary_beside(random, here);
  if (::link(existing.c_str(), temporary.c_str()) != 0) return local_error(errno, "create", "local link " + here);
  return rename_local("local link", temporary, here, Status());
}

}  // namespace vnetfs::remote
