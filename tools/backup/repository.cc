#include "tools/backup/repository.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <functional>

#include "tools/remote/file_text.h"

namespace vnetfs::backup {
namespace {

constexpr std::size_t kSettingsBytesMax = 4 * kKiB;
constexpr const char* kSettingsName = "format";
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
  struct stat about {};
  return ::lstat(path.c_str(), &about) == 0;
}

Status take_lock(const remote::Descriptor& file, int kind, const std::string& directory) {
  if (::flock(file.number(), kind | LOCK_NB) == 0) return Status();
  if (errno != EWOULDBLOCK) return local_error(errno, "lock", file.name());
  return Error(Code::in_use, directory + " is in use by another command; try again when it has ended");
}

// Only in lower case, so that each object has a single file.
std::optional<Id> object_name_in(const std::string& file_name) {
  const std::optional<Id> name = Id::from_hex(file_name);
  return name && name->hex() == file_name ? name : std::nullopt;
}

}  // namespace

Result<std::unique_ptr<Repository>> Repository::open(std::string directory, Use use,
                                                     const std::optional<std::string>& passphrase, Random& random) {
  std::unique_ptr<Repository> made(new Repository(std::move(directory)));
  const std::string settings = made->path(kSettingsName);
  if (use != Use::add && !local_exists(settings))
    return Error(Code::not_found,
                 made->directory_ + " is not a backup directory: it has no file '" + kSettingsName + "'");
  if (use != Use::read) RETURN_IF_ERROR(made->lock_for_changes(use));
  if (use == Use::add && !local_exists(settings)) RETURN_IF_ERROR(made->initialize(passphrase, random));
  ASSIGN_OR_RETURN(remote::Descriptor file, open_local(settings, use == Use::remove ? O_RDWR : O_RDONLY));
  RETURN_IF_ERROR(take_lock(file, use == Use::remove ? LOCK_EX : LOCK_SH, made->directory_));
  made->settings_file_.emplace(std::move(file));
  RETURN_IF_ERROR(made->unlock(passphrase));
  if (use != Use::read) RETURN_IF_ERROR(made->make_directories());
  return made;
}

Status Repository::lock_for_changes(Use use) {
  if (use == Use::add && !local_exists(path(kSettingsName))) {
    // Parents are not created: a missing one is probably a disk that is not mounted.
    if (::mkdir(directory_.c_str(), 0700) != 0 && errno != EEXIST)
      return local_error(errno, "create", "local directory " + directory_);
    auto ours = [this](const std::string& name) -> Status {
      if (name == kLockName || name == kUnfinishedName || name == "lost+found") return Status();
      if (local_exists(path(kSettingsName))) return Status();  // another command was faster
      return Error(Code::not_empty, directory_ + " is neither empty nor a backup directory");
    };
    RETURN_IF_ERROR(visit_local_names(path("."), ours));
  }
  ASSIGN_OR_RETURN(remote::Descriptor file, open_local(path(kLockName), O_RDWR | O_CREAT));
  RETURN_IF_ERROR(take_lock(file, LOCK_EX, directory_));
  lock_.emplace(std::move(file));
  return Status();
}

Status Repository::initialize(const std::optional<std::string>& passphrase, Random& random) {
  Settings settings;
  if (passphrase) {
    ASSIGN_OR_RETURN(const UserKey user, UserKey::from_passphrase(*passphrase, random));
    settings.key = wrap(SecretKey::generate(random), user, random);
  }
  return write_durably(path(kSettingsName), encode_settings(settings));
}

Status Repository::unlock(const std::optional<std::string>& passphrase) {
  ASSIGN_OR_RETURN(const ByteVector file, read_local(path(kSettingsName), kSettingsBytesMax));
  auto settings = decode_settings(file);
  if (!settings.ok()) return remote::about(directory_, settings.error());
  encrypted_ = settings->key.has_value();
  if (encrypted_ && !passphrase)
    return Error(Code::permission_denied, "the backups in " + directory_ + " are encrypted (use --passphrase-file)");
  // Otherwise, replacing one file would be enough to make the next backup readable.
  if (!encrypted_ && passphrase)
    return Error(Code::invalid_argument,
                 "the backups in " + directory_ + " are not encrypted; encrypted ones need a directory of their own");
  if (!encrypted_) return Status();
  ASSIGN_OR_RETURN(const UserKey user, UserKey::from_passphrase(*passphrase, settings->key->origin));
  auto key = unwrap(*settings->key, user);
  if (key.is(Code::permission_denied)) return Error(Code::permission_denied, "wrong passphrase for " + directory_);
  if (!key.ok()) return key.error();
  codec_ = ObjectCodec(*key);
  return Status();
}

// Also makes sure that none of them is a link to another place, where files would be written or removed.
Status Repository::make_directories() const {
  for (const char* name : {"backups", "incoming", "objects"}) RETURN_IF_ERROR(make_local_directory(path(name)));
  for (unsigned group = 0; group < kGroups; ++group) RETURN_IF_ERROR(make_local_directory(group_path(group)));
  return Status();
}

Status Repository::write_durably(const std::string& to, ByteView bytes) const {
  RETURN_IF_ERROR(write_local(path(kUnfinishedName), bytes));
  RETURN_IF_ERROR(sync_file_system(*lock_));
  RETURN_IF_ERROR(rename_local(path(kUnfinishedName), to));
  return sync_file_system(*lock_);
}

std::string Repository::group_path(unsigned group) const {
  const auto byte = static_cast<std::uint8_t>(group);
  return path("objects/" + to_hex(ByteView(&byte, 1)));
}

std::string Repository::path_of(const Id& name) const { return group_path(name.bytes[0]) + "/" + name.hex(); }

bool Repository::has(const Id& name) const { return local_exists(path_of(name)); }

Result<Object> Repository::read_file(const std::string& from, const Id& name, std::size_t content_max) const {
  auto file = read_local(from, content_max + kFileOverheadMax);
  if (file.is(Code::permission_denied)) return file.error();
  if (!file.ok()) return Error(Code::damaged, std::string(file.error().message()));
  auto object = codec_.decode(name, *file);
  if (!object.ok()) return remote::about(from, object.error());
  return object;
}

Result<Object> Repository::read(const Id& name) const { return read_file(path_of(name), name, kObjectBytesMax); }

Result<ByteVector> Repository::read(const ObjectKey& key) const {
  ASSIGN_OR_RETURN(Object object, read(name_of(key)));
  return std::move(object.content);
}

Result<std::vector<Id>> Repository::names_in(unsigned group) const {
  std::vector<Id> names;
  auto take = [&names, group](const std::string& file_name) {
    const std::optional<Id> name = object_name_in(file_name);
    if (name && name->bytes[0] == group) names.push_back(*name);
    return Status();
  };
  RETURN_IF_ERROR(visit_local_names(group_path(group), take));
  return names;
}

Result<std::uint64_t> Repository::remove(const Id& name) const {
  struct stat about {};
  if (::lstat(path_of(name).c_str(), &about) != 0) about.st_size = 0;
  RETURN_IF_ERROR(remove_local(path_of(name)));
  return static_cast<std::uint64_t>(about.st_size);
}

Result<std::uint64_t> Repository::stage(const Id& name, ObjectKind kind, ByteView content, const Id& salt,
                                        std::uint64_t id_salt) const {
  if (content.size() > kObjectBytesMax) return Error(Code::too_large, "a file has too many extents for a backup");
  const ByteVector file = codec_.encode(name, kind, content, salt, id_salt);
  RETURN_IF_ERROR(write_local(staged_path(name), file));
  return file.size();
}

Status Repository::publish(const std::vector<Id>& names) const {
  if (names.empty()) return Status();
  const Status synced = sync_file_system(*lock_);
  for (const Id& name : names) {
    // After a failed sync, the page cache may hold what the disk does not.
    RETURN_IF_ERROR(synced.ok() ? rename_local(staged_path(name), path_of(name)) : remove_local(staged_path(name)));
  }
  return synced;
}

Status Repository::adopt_staged() const {
  std::vector<Id> complete;
  auto take = [this, &complete](const std::string& file_name) {
    const std::string staged = path("incoming/" + file_name);
    const std::optional<Id> name = object_name_in(file_name);
    if (!name || !read_file(staged, *name, kObjectBytesMax).ok()) return remove_local(staged);
    complete.push_back(*name);
    return Status();
  };
  RETURN_IF_ERROR(visit_local_names(path("incoming"), take));
  return publish(complete);
}

Result<std::vector<std::uint32_t>> Repository::numbers() const {
  std::vector<std::uint32_t> numbers;
  auto take = [&numbers](const std::string& name) {
    std::uint32_t number = 0;
    std::from_chars(name.data(), name.data() + name.size(), number);
    if (number > 0 && std::to_string(number) == name) numbers.push_back(number);
    return Status();
  };
  RETURN_IF_ERROR(visit_local_names(path("backups"), take));
  std::ranges::sort(numbers);
  return numbers;
}

Result<Summary> Repository::summary(std::uint32_t number) const {
  ASSIGN_OR_RETURN(const Object object, read_file(summary_path(number), summary_name(number), kSummaryBytesMax));
  return decode_summary(object.content);
}

Status Repository::add(const Summary& summary, const Id& salt) const {
  const ByteVector content = encode_summary(summary);
  if (content.size() > kSummaryBytesMax) return Error(Code::too_large, "there are too many files for one backup");
  return write_durably(summary_path(summary.number),
                       codec_.encode(summary_name(summary.number), ObjectKind::summary, content, salt));
}

Status Repository::remove_backups(const std::vector<std::uint32_t>& numbers) const {
  for (const std::uint32_t number : numbers) RETURN_IF_ERROR(remove_local(summary_path(number)));
  return sync_file_system(*lock_);
}

}  // namespace vnetfs::backup
