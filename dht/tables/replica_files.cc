#include "dht/tables/replica_files.h"

#include <algorithm>
#include <charconv>

#include "base/hash.h"
#include "base/log.h"

namespace vnetfs::dht {

namespace {
constexpr int kFileReadTries = 3;
std::string_view prefix_of(FileKind kind) { return kind == FileKind::table ? "table-" : "values-"; }
}  // namespace

std::string file_name(FileKind kind, std::uint32_t number) {
  return std::string(prefix_of(kind)) + std::to_string(number);
}

std::optional<std::pair<FileKind, std::uint32_t>> parse_file_name(std::string_view name) {
  for (const FileKind kind : {FileKind::table, FileKind::values}) {
    if (!name.starts_with(prefix_of(kind))) continue;
    std::uint32_t number = 0;
    std::from_chars(name.data() + prefix_of(kind).size(), name.data() + name.size(), number);
    if (name == file_name(kind, number)) return std::pair(kind, number);
  }
  return std::nullopt;
}

Result<ByteVector> decode_value(ByteVector stored, const ValueLocation& location, const Cipher* cipher) {
  if (xxh3(stored) != location.sum) return Error(Code::damaged, "a value does not match its checksum");
  if (cipher) return cipher->open(as_bytes(kValueContext), stored);
  return stored;
}

DataFile::DataFile(TableStore& store, const std::string& directory, FileKind kind, std::uint32_t number, Damage damage)
    : store_(store),
      path_(directory + "/" + file_name(kind, number)),
      kind_(kind),
      number_(number),
      damage_(std::move(damage)) {}

Task<Result<std::shared_ptr<File>>> DataFile::open(bool create) {
  if (const std::shared_ptr<File>* file = store_.open_files.find(this)) co_return *file;
  OpenOptions options;
  options.create = options.truncate = create;
  CO_ASSIGN_OR_RETURN(auto file, co_await store_.env.disk().open(path_, options));
  co_return store_.open_files.put(this, std::move(file));
}

bool DataFile::read_cached(std::uint64_t offset, MutableBytes into) {
  const std::shared_ptr<File>* file = store_.open_files.find(this);
  if (!file) return false;
  const Result<std::size_t> got = (*file)->read_cached(offset, into);
  return got.ok() && *got == into.size();
}

Task<Status> DataFile::read(std::uint64_t offset, std::size_t needed, std::size_t wanted,
                            std::function<Status(ByteVector&)> take) {
  auto file = co_await open();
  if (!file.ok() && !file.is(Code::not_found)) co_return file.error();
  Status status = file.ok() ? Status() : Status(file.error());
  // An unreadable sector among the bytes that are not needed yet must not fail this read.
  for (int tries = 0; file.ok() && tries < kFileReadTries; ++tries, wanted = needed) {
    ByteVector bytes(wanted);
    const auto got = co_await (*file)->read_at(offset, bytes);
    if (got.is(Code::cancelled)) co_return got.error();
    bytes.resize(got.ok() ? *got : 0);
    status = got.ok() ? Error(Code::damaged, "the file is too short") : got.error();
    if (bytes.size() >= needed) status = take(bytes);
    if (status.ok()) co_return status;
  }
  Error error(Code::damaged, path_ + " at " + std::to_string(offset) + ": " + status.error().to_string());
  store_.metrics.damage.add();
  if (!*damage_) {
    *damage_ = error;
    ++store_.damaged_replicas;
  }
  co_return error;
}

Task<Result<ByteVector>> DataFile::read_value(ValueLocation location) {
  ByteVector value;
  std::function<Status(ByteVector&)> take = [&](ByteVector& stored) -> Status {
    ASSIGN_OR_RETURN(value, decode_value(std::move(stored), location, store_.cipher));
    return Status();
  };
  const std::size_t stored = stored_value_size(location.size, store_.cipher);
  CO_RETURN_IF_ERROR(co_await read(location.offset, stored, stored, std::move(take)));
  co_return value;
}

Task<Status> ReplicaFiles::load() {
  CO_ASSIGN_OR_RETURN(const auto entries, co_await store_.env.disk().list(directory_));
  for (const DirectoryEntry& entry : entries) {
    const auto parsed = parse_file_name(entry.name);
    if (!parsed) continue;
    const auto [kind, number] = *parsed;
    files_[number] = std::make_shared<DataFile>(store_, directory_, kind, number, damage_);
    files_[number]->size = entry.size;
    next_ = std::max(next_, number + 1);
  }
  co_return Status();
}

Result<DataFilePtr> ReplicaFiles::find(FileKind kind, std::uint32_t number) const {
  const auto found = files_.find(number);
  if (found != files_.end() && found->second->kind() == kind) return found->second;
  return Error(Code::damaged, directory_ + "/" + file_name(kind, number) + " is missing");
}

std::vector<DataFilePtr> ReplicaFiles::all(FileKind kind) const {
  std::vector<DataFilePtr> found;
  for (const auto& [number, file] : files_)
    if (file->kind() == kind) found.push_back(file);
  return found;
}

DataFilePtr ReplicaFiles::add(FileKind kind) {
  const std::uint32_t number = next_++;
  return files_[number] = std::make_shared<DataFile>(store_, directory_, kind, number, damage_);
}

DataFilePtr ReplicaFiles::take_value_file() {
  auto has_room = [](const auto& entry) {
    const DataFile& file = *entry.second;
    return file.kind() == FileKind::values && file.appendable && file.size < kValueFileBytes &&
           entry.second.use_count() > 1;
  };
  const auto newest = std::find_if(files_.rbegin(), files_.rend(), has_room);
  DataFilePtr file = newest != files_.rend() ? newest->second : add(FileKind::values);
  file->appendable = false;
  return file;
}

bool ReplicaFiles::has_unused() const {
  return std::ranges::any_of(files_, [](const auto& entry) { return entry.second.use_count() == 1; });
}

Task<void> ReplicaFiles::remove_unused() {
  std::vector<std::string> paths;
  std::erase_if(files_, [&paths](const auto& entry) {
    if (entry.second.use_count() == 1) paths.push_back(entry.second->path());
    return entry.second.use_count() == 1;
  });
  Env& env = store_.env;
  for (const std::string& path : paths) {
    const Status removed = co_await env.disk().remove(path);
    if (removed.is(Code::cancelled)) co_return;
    if (!removed.ok() && !removed.is(Code::not_found))
      env.log().warn("tables", "cannot remove a file", Field("file", path), Field("why", removed.error()));
  }
}

std::uint64_t ReplicaFiles::bytes() const {
  std::uint64_t sum = 0;
  for (const auto& [number, file] : files_) sum += file->size;
  return sum;
}

}  // namespace vnetfs::dht
