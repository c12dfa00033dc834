#include "tools/remote/special_file.h"

#include <unistd.h>

#include <cerrno>

#include "tools/remote/local_attributes.h"
#include "tools/remote/local_io.h"
#include "tools/remote/temporary_name.h"

namespace vnetfs::remote {

namespace {

Task<Status> make(Remote& to, struct stat about, std::string path) {
  node::op::MakeSpecial file{*type_of(about), device_of(about), attributes_of(about)};
  return to.files.apply_for_status(std::move(path), std::move(file), to.names.change(to.timeout));
}

}  // namespace

mode_t format_of(node::FileType type) {
  switch (type) {
    case node::FileType::socket:
      return S_IFSOCK;
    case node::FileType::character_device:
      return S_IFCHR;
    case node::FileType::block_device:
      return S_IFBLK;
    default:
      return S_IFIFO;
  }
}

Task<Status> store_special(Remote& to, struct stat about, std::string path, bool if_absent, Transfer& done) {
  Status made = co_await make(to, about, path);
  if (made.is(Code::exists) && !if_absent) {
    auto there = co_await to.names.stat(path, false, to.timeout);
    if (there.ok() && unchanged(*there, about, std::string())) co_return Status();
    std::string temporary = temporary_beside(to.env.random(), path);
    made = co_await make(to, about, temporary);
    if (made.ok()) {
      made = co_await to.names.rename(temporary, path, false, to.timeout);
      if (!made.ok()) (void)co_await to.names.remove(temporary, node::RemoveWhat::file, to.timeout);
    }
  }
  if (!made.ok()) co_return to.failed(Attempt::create, path, made.error());
  ++done.files;
  co_return Status();
}

Status fetch_special(Random& random, const node::Inode& inode, const std::string& here, Transfer& done) {
  struct stat about {};
  if (::lstat(here.c_str(), &about) == 0 && unchanged(inode, about, std::string())) return Status();
  std::string temporary = temporary_beside(random, here);
  const mode_t mode = format_of(inode.type) | 0600;
  if (::mknod(temporary.c_str(), mode, inode.device.value_or(0)) != 0) {
    if (errno != EPERM) return local_error(errno, "create", local_file(here));
    ++done.special_files;
    done.last_special_file = here;
    return Status();
  }
  Status set = set_attributes(temporary, inode.attributes, done.xattrs_left_out);
  if (set.ok() && ::rename(temporary.c_str(), here.c_str()) != 0) set = local_error(errno, "create", local_file(here));
  if (!set.ok()) ::unlink(temporary.c_str());
  if (set.ok()) ++done.files;
  return set;
}

}  // namespace vnetfs::remote
