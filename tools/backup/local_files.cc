#include "tools/backup/local_files.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <memory>

namespace vnetfs::backup {

using remote::local_error;

Result<remote::Descriptor> open_local(const std::string& path, int flags) {
  // Without O_NONBLOCK, opening a fifo would wait.
  const int number = ::open(path.c_str(), flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
  if (number < 0) return local_error(errno, "open", path);
  return remote::Descriptor(number, true, path);
}

Result<ByteVector> read_local(const std::string& path, std::size_t bytes_max) {
  ASSIGN_OR_RETURN(const remote::Descriptor file, open_local(path, O_RDONLY));
  struct stat about {};
  if (::fstat(file.number(), &about) != 0) return local_error(errno, "read", path);
  if (!S_ISREG(about.st_mode) || static_cast<std::uint64_t>(about.st_size) > bytes_max)
    return Error(Code::damaged, path + " is too large, or not a regular file");
  ByteVector bytes(static_cast<std::size_t>(about.st_size));
  for (std::size_t have = 0; have < bytes.size();) {
    const ssize_t got = ::read(file.number(), bytes.data() + have, bytes.size() - have);
    if (got < 0 && errno != EINTR) return local_error(errno, "read", path);
    if (got == 0) bytes.resize(have);
    if (got > 0) have += static_cast<std::size_t>(got);
  }
  return bytes;
}

Status write_local(const std::string& path, ByteView bytes) {
  RETURN_IF_ERROR(remove_local(path));
  ASSIGN_OR_RETURN(const remote::Descriptor file, open_local(path, O_WRONLY | O_CREAT | O_EXCL));
  RETURN_IF_ERROR(remote::write_all_at(file, 0, bytes));
  // Network file systems report failed writes when a descriptor is closed.
  if (::close(::dup(file.number())) != 0) return local_error(errno, "write", path);
  return Status();
}

Status rename_local(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return local_error(errno, "rename", from + " to " + to);
  return Status();
}

Status remove_local(const std::string& path) {
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return local_error(errno, "remove", path);
  return Status();
}

Status make_local_directory(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return local_error(errno, "create", path);
  RETURN_IF_ERROR(open_local(path, O_RDONLY | O_DIRECTORY));
  return Status();
}

Status visit_local_names(const std::string& directory, const std::function<Status(const std::string&)>& visit) {
  auto opened = open_local(directory, O_RDONLY | O_DIRECTORY);
  if (opened.is(Code::not_found)) return Status();
  if (!opened.ok()) return opened.error();
  std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(::dup(opened->number())), &::closedir);
  if (!stream) return local_error(errno, "list", directory);
  while (true) {
    errno = 0;
    const dirent* found = ::readdir(stream.get());
    if (found == nullptr) return errno == 0 ? Status() : local_error(errno, "list", directory);
    const std::string name = found->d_name;
    if (name != "." && name != "..") RETURN_IF_ERROR(visit(name));
  }
}

Status sync_file_system(const remote::Descriptor& descriptor) {
  if (::syncfs(descriptor.number()) != 0) return local_error(errno, "sync the file system of", descriptor.name());
  return Status();
}

}  // namespace vnetfs::backup
