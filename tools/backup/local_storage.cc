// Backups in a local directory.
#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "tools/backup/storage.h"
#include "tools/remote/local_io.h"

namespace vnetfs::backup {
namespace {

constexpr const char* kLockName = "lock";
constexpr const char* kUnfinishedName = "unfinished";

// Blocking calls for the files of a backup directory. They follow no symbolic links at the end of a path.

using remote::local_error;

Result<remote::Descriptor> open_local(const std::string& path, int flags) {
  // Without O_NONBLOCK, opening a fifo would wait.
  const int number = ::open(path.c_str(), flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
  if (number < 0) return local_error(errno, "open", path);
  return remote::Descriptor(number, true, path);
}

// `damaged` unless it is a regular file of at most this size.
Result<ByteVector> read_local(const std::string& path, std::size_t bytes_max) {
  ASSIGN_OR_RETURN(const remote::Descriptor file, open_local(path, O_RDONLY));
  struct stat about{};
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

// Succeeds if the file does not exist.
Status remove_local(const std::string& path) {
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return local_error(errno, "remove", path);
  return Status();
}

// Replaces the file. It is not durable yet.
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

// Succeeds if the directory exists.
Status make_local_directory(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return local_error(errno, "create", path);
  RETURN_IF_ERROR(open_local(path, O_RDONLY | O_DIRECTORY));
  return Status();
}

// Calls `visit` with each name in the directory, in any order, until it fails. A missing directory is empty.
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

// Makes everything durable that was written to the file system of this open file.
Status sync_file_system(const remote::Descriptor& descriptor) {
  if (::syncfs(descriptor.number()) != 0) return local_error(errno, "sync the file system of", descriptor.name());
  return Status();
}

bool local_exists(const std::string& path) {
  struct stat about{};
  return ::lstat(path.c_str(), &about) == 0;
}

Status take_lock(const remote::Descriptor& file, int kind, const std::string& directory) {
  if (::flock(file.number(), kind | LOCK_NB) == 0) return Status();
  if (errno != EWOULDBLOCK) return local_error(errno, "lock", file.name());
  return Error(Code::in_use, directory + " is in use by another command; try again when it has ended");
}

class LocalStorage final : public Storage {
 public:
  using Storage::Storage;

  Status open(Use use, const MakeSettings& make_settings) override {
    const std::string settings = path(kSettingsName);
    if (use != Use::add && !local_exists(settings)) return has_no_settings();
    if (use != Use::read) RETURN_IF_ERROR(lock_for_changes(use));
    if (use == Use::add && !local_exists(settings)) {
      ASSIGN_OR_RETURN(const ByteVector bytes, make_settings());
      RETURN_IF_ERROR(write_durably(kSettingsName, bytes));
    }
    ASSIGN_OR_RETURN(remote::Descriptor file, open_local(settings, use == Use::remove ? O_RDWR : O_RDONLY));
    RETURN_IF_ERROR(take_lock(file, use == Use::remove ? LOCK_EX : LOCK_SH, directory()));
    settings_file_.emplace(std::move(file));
    removes_ = use == Use::remove;
    return Status();
  }

  Result<ByteVector> read(const std::string& file, std::size_t bytes_max) override {
    auto bytes = read_local(path(file), bytes_max);
    if (bytes.ok() || bytes.is(Code::permission_denied)) return bytes;
    // A read error may pass, so it is no reason to delete anything.
    if (removes_ && !bytes.is(Code::not_found)) return bytes;
    return Error(Code::damaged, std::string(bytes.error().message()));
  }

  Result<std::uint64_t> size_of(const Id& name) override {
    struct stat about{};
    if (::lstat(path(object_file(name)).c_str(), &about) != 0) return Code::not_found;
    return static_cast<std::uint64_t>(about.st_size);
  }

  Status list(const std::string& folder, const VisitName& visit) override {
    return visit_local_names(path(folder), visit);
  }
  Status remove(const std::string& file) override { return remove_local(path(file)); }
  Status sync() override { return sync_file_system(*lock_); }
  Status stage(const Id& name, ByteView bytes) override { return write_local(staged_path(name), bytes); }

  // This also makes sure that no directory is a link to another place, where files would be written or removed.
  Status make_directories() override {
    for (const char* name : {"backups", kStagedDirectory, "objects"}) RETURN_IF_ERROR(make_local_directory(path(name)));
    for (unsigned group = 0; group < kGroups; ++group)
      RETURN_IF_ERROR(make_local_directory(path(group_directory(group))));
    return Status();
  }

  Status write_durably(const std::string& to, ByteView bytes) override {
    RETURN_IF_ERROR(write_local(path(kUnfinishedName), bytes));
    RETURN_IF_ERROR(sync_file_system(*lock_));
    RETURN_IF_ERROR(rename_local(path(kUnfinishedName), path(to)));
    return sync_file_system(*lock_);
  }

  Status publish(const std::vector<Id>& names) override {
    if (names.empty()) return Status();
    const Status synced = sync_file_system(*lock_);
    for (const Id& name : names) {
      // After a failed sync, the page cache may hold what the disk does not.
      RETURN_IF_ERROR(synced.ok() ? rename_local(staged_path(name), path(object_file(name)))
                                  : remove_local(staged_path(name)));
    }
    return synced;
  }

 private:
  Status lock_for_changes(Use use) {
    if (use == Use::add && !local_exists(path(kSettingsName))) {
      // Parents are not created: a missing one is probably a disk that is not mounted.
      if (::mkdir(directory().c_str(), 0700) != 0 && errno != EEXIST)
        return local_error(errno, "create", "local directory " + directory());
      auto ours = [this](const std::string& name) -> Status {
        if (name == kLockName || name == kUnfinishedName || name == "lost+found") return Status();
        if (local_exists(path(kSettingsName))) return Status();  // another command was faster
        return has_other_files();
      };
      RETURN_IF_ERROR(visit_local_names(path("."), ours));
    }
    ASSIGN_OR_RETURN(remote::Descriptor file, open_local(path(kLockName), O_RDWR | O_CREAT));
    RETURN_IF_ERROR(take_lock(file, LOCK_EX, directory()));
    lock_.emplace(std::move(file));
    return Status();
  }

  std::string staged_path(const Id& name) const { return path(kStagedDirectory) + "/" + name.hex(); }

  std::optional<remote::Descriptor> lock_, settings_file_;  // both are locked
  bool removes_ = false;
};

}  // namespace

std::unique_ptr<Storage> local_storage(std::string directory) {
  return std::make_unique<LocalStorage>(std::move(directory));
}

}  // namespace vnetfs::backup
