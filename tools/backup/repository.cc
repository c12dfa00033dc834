#include "tools/backup/repository.h"

#include <algorithm>
#include <atomic>
#include <charconv>
#include <functional>
#include <thread>

#include "tools/remote/file_text.h"

namespace vnetfs::backup {
namespace {

constexpr std::size_t kSettingsBytesMax = 4 * kKiB;

// Only in lower case, so that each object has a single file.
std::optional<Id> object_name_in(const std::string& file_name) {
  const std::optional<Id> name = Id::from_hex(file_name);
  return name && name->hex() == file_name ? name : std::nullopt;
}

Result<ByteVector> new_settings(const std::optional<std::string>& passphrase, Random& random) {
  Settings settings;
  if (passphrase) {
    ASSIGN_OR_RETURN(const UserKey user, UserKey::from_passphrase(*passphrase, random));
    settings.key = wrap(SecretKey::generate(random), user, random);
  }
  return encode_settings(settings);
}

std::string summary_file(std::uint32_t number) { return "backups/" + std::to_string(number); }

}  // namespace

Result<std::unique_ptr<Repository>> Repository::open(std::unique_ptr<Storage> storage, Use use,
                                                     const std::optional<std::string>& passphrase, Random& random) {
  RETURN_IF_ERROR(storage->open(use, [&] { return new_settings(passphrase, random); }));
  std::unique_ptr<Repository> made(new Repository(std::move(storage)));
  RETURN_IF_ERROR(made->read_settings(use, passphrase));
  if (use != Use::read) RETURN_IF_ERROR(made->storage_->make_directories());
  return made;
}

Status Repository::read_settings(Use use, const std::optional<std::string>& passphrase) {
  ASSIGN_OR_RETURN(const ByteVector file, storage_->read(kSettingsName, kSettingsBytesMax));
  auto settings = decode_settings(file);
  if (!settings.ok()) return remote::about(directory(), settings.error());
  // Earlier programs would accept the directory, and remove the new objects as damaged.
  if (use == Use::add && file != encode_settings(*settings))
    return Error(Code::unsupported_version,
                 "the backups in " + directory() + " have an earlier format; new ones need a directory of their own");
  encrypted_ = settings->key.has_value();
  if (encrypted_ && !passphrase)
    return Error(Code::permission_denied, "the backups in " + directory() + " are encrypted (use --passphrase-file)");
  // Otherwise, replacing one file would be enough to make the next backup readable.
  if (!encrypted_ && passphrase)
    return Error(Code::invalid_argument,
                 "the backups in " + directory() + " are not encrypted; encrypted ones need a directory of their own");
  if (!encrypted_) return Status();
  ASSIGN_OR_RETURN(const UserKey user, UserKey::from_passphrase(*passphrase, settings->key->origin));
  auto key = unwrap(*settings->key, user);
  if (key.is(Code::permission_denied)) return Error(Code::permission_denied, "wrong passphrase for " + directory());
  if (!key.ok()) return key.error();
  codec_ = ObjectCodec(*key);
  return Status();
}

void Repository::for_each(std::size_t count, const std::function<void(std::size_t)>& work) const {
  std::atomic<std::size_t> next = 0;
  auto run = [&] {
    for (std::size_t i = next++; i < count; i = next++) work(i);
  };
  std::vector<std::jthread> helpers;
  while (helpers.size() + 1 < std::min(count, storage_->parallelism())) helpers.emplace_back(run);
  run();
}

Result<Object> Repository::read_file(const std::string& from, const Id& name, std::size_t content_max) const {
  ASSIGN_OR_RETURN(const ByteVector file, storage_->read(from, content_max + kFileOverheadMax));
  auto object = codec_.decode(name, file);
  if (!object.ok()) return remote::about(storage_->path(from), object.error());
  return object;
}

Result<Object> Repository::read(const Id& name) const {
  return read_file(Storage::object_file(name), name, kObjectBytesMax);
}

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
  RETURN_IF_ERROR(storage_->list(Storage::group_directory(group), take));
  return names;
}

Result<std::uint64_t> Repository::remove(const Id& name) const {
  const Result<std::uint64_t> size = size_of(name);
  RETURN_IF_ERROR(storage_->remove(Storage::object_file(name)));
  return size.ok() ? *size : 0;
}

Result<std::uint64_t> Repository::stage(const Id& name, ObjectKind kind, ByteView content, const Id& salt,
                                        std::uint64_t id_salt) const {
  if (content.size() > kObjectBytesMax) return Error(Code::too_large, "a file has too many extents for a backup");
  const ByteVector file = codec_.encode(name, kind, content, salt, id_salt);
  RETURN_IF_ERROR(storage_->stage(name, file));
  return file.size();
}

Status Repository::adopt_staged() const {
  std::vector<Id> complete;
  auto take = [this, &complete](const std::string& file_name) {
    const std::string staged = std::string(kStagedDirectory) + "/" + file_name;
    const std::optional<Id> name = object_name_in(file_name);
    if (!name || !read_file(staged, *name, kObjectBytesMax).ok()) return storage_->remove(staged);
    complete.push_back(*name);
    return Status();
  };
  RETURN_IF_ERROR(storage_->list(kStagedDirectory, take));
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
  RETURN_IF_ERROR(storage_->list("backups", take));
  std::ranges::sort(numbers);
  return numbers;
}

Result<Summary> Repository::summary(std::uint32_t number) const {
  ASSIGN_OR_RETURN(const Object object, read_file(summary_file(number), summary_name(number), kSummaryBytesMax));
  return decode_summary(object.content);
}

Status Repository::add(const Summary& summary, const Id& salt) const {
  const ByteVector content = encode_summary(summary);
  if (content.size() > kSummaryBytesMax) return Error(Code::too_large, "there are too many files for one backup");
  return storage_->write_durably(summary_file(summary.number),
                                 codec_.encode(summary_name(summary.number), ObjectKind::summary, content, salt));
}

Status Repository::remove_backups(const std::vector<std::uint32_t>& numbers) const {
  for (const std::uint32_t number : numbers) RETURN_IF_ERROR(storage_->remove(summary_file(number)));
  return storage_->sync();
}

}  // namespace vnetfs::backup
