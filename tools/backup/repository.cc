#include "tools/backup/repository.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <charconv>

#include "tools/backup/local_files.h"
#include "tools/remote/file_text.h"

namespace vnetfs::backup {

namespace {

constexpr std::size_t kSettingsBytesMax = 4 * kKiB;
constexpr const char* kSettingsName = "format";
constexpr const char* kLockName = "lock";
constexpr const char* kUnfinishedName = "unfinished";

bool local_exists(const std::string& path) {
  struct stat about {};
  return ::lstat(path.c_str(), &about) == 0;
}

Status take_lock(const remote::Descriptor& file, int kind, const std::string& directory) {
  if (::flock(file.number(), kind | LOCK_NB) == 0) return Status();
  if (errno != EWOULDBLOCK) return remote::local_error(errno, "lock", file.name());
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
      return remote::local_error(errno, "create", "local directory " + directory_);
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
    ASSIGN_OR_RETURN(const chunker::UserKey user, chunker::UserKey::from_passphrase(*passphrase, random));
    settings.key = chunker::wrap(chunker::SecretKey::generate(random), user, random);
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
  ASSIGN_OR_RETURN(const chunker::UserKey user, chunker::UserKey::from_passphrase(*passphrase, settings->key->origin));
  auto key = chunker::unwrap(*settings->key, user);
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

Result<std::uint64_t> Repository::stage(const Id& name, ObjectKind kind, ByteView content, const Id& salt) const {
  if (content.size() > kObjectBytesMax) return Error(Code::too_large, "a file has too many extents for a backup");
  const ByteVector file = codec_.encode(name, kind, content, salt);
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
