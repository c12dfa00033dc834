#include "dht/partition/value_files.h"

#include <algorithm>
#include <charconv>

#include "base/hash.h"
#include "base/log.h"
#include "wal/files.h"

namespace vnetfs::dht {

namespace {

constexpr std::string_view kPrefix = "values-";
// If less than this share of a file is in use, its values move to another file; one file per checkpoint.
constexpr double kMoveBelow = 0.5;

std::optional<std::uint32_t> number_of(std::string_view name) {
  if (!name.starts_with(kPrefix)) return std::nullopt;
  name.remove_prefix(kPrefix.size());
  std::uint32_t number = 0;
  auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (error != std::errc() || end != name.data() + name.size()) return std::nullopt;
  return number;
}

}  // namespace

Task<Result<std::shared_ptr<File>>> OpenFiles::open(std::string path, bool create) {
  if (const std::shared_ptr<File>* file = files_.find(path)) co_return *file;
  OpenOptions options;
  options.create = create;
  CO_ASSIGN_OR_RETURN(auto file, co_await env_.disk().open(path, options));
  co_return files_.put(std::move(path), std::move(file));
}

std::string ValueFiles::path(std::uint32_t number) const {
  return directory_ + "/" + std::string(kPrefix) + std::to_string(number);
}

Task<Status> ValueFiles::load() {
  CO_ASSIGN_OR_RETURN(auto entries, co_await env_.disk().list(directory_));
  for (const DirectoryEntry& entry : entries) {
    auto number = number_of(entry.name);
    if (!number || entry.directory) continue;
    files_.emplace(*number, std::make_shared<ValueFile>(ValueFile{.number = *number, .size = entry.size}));
  }
  co_return Status();
}

Task<Result<std::shared_ptr<ValueFiles::ValueFile>>> ValueFiles::writable() {
  std::shared_ptr<ValueFile> last = files_.empty() ? nullptr : files_.rbegin()->second;
  if (!last || !last->writable || last->moving || last->size >= kValueFileSize) {
    const std::uint32_t number = last ? last->number + 1 : 1;
    last = std::make_shared<ValueFile>();
    last->number = number;
    names_dirty_ = true;
    files_.emplace(number, last);
  }
  std::shared_ptr<File>& handle = dirty_[last->number];
  if (!handle) {
    auto opened = co_await open_.open(path(last->number), true);
    if (!opened.ok()) {
      dirty_.erase(last->number);
      last->writable = false;
      co_return std::move(opened).error();
    }
    dirty_[last->number] = std::move(*opened);
  }
  last->counted = false;  // the new values are not included in the last count
  co_return last;
}

Task<Result<std::vector<ValueLocation>>> ValueFiles::append(std::span<const ByteView> values) {
  CO_ASSIGN_OR_RETURN(std::shared_ptr<ValueFile> file, co_await writable());
  std::vector<ByteVector> sealed;
  if (open_.cipher())
    for (ByteView value : values) sealed.push_back(open_.cipher()->seal(as_bytes(kValueContext), value));
  const std::vector<ByteView> sealed_views(sealed.begin(), sealed.end());
  if (open_.cipher()) values = sealed_views;
  std::vector<ValueLocation> written;
  std::uint64_t at = file->size;
  for (ByteView value : values) {
    written.push_back(ValueLocation{static_cast<std::uint32_t>(value.size()), file->number, at, xxh3(value)});
    at += value.size();
  }
  const std::uint64_t offset = file->size;
  file->size = at;
  Status done = co_await dirty_.at(file->number)->write_at(offset, values);
  if (!done.ok()) {
    file->writable = false;
    co_return done.error();
  }
  co_return written;
}

void ValueFiles::begin_appends() {
  last_before_ = files_.empty() ? 0 : files_.rbegin()->first;
  size_before_ = files_.empty() ? 0 : files_.rbegin()->second->size;
}

Task<bool> ValueFiles::remove(std::vector<std::uint32_t> numbers) {
  for (std::uint32_t number : numbers) {
    dirty_.erase(number);
    files_.erase(number);
    open_.forget(path(number));
  }
  for (std::uint32_t number : numbers) {
    Status removed = co_await env_.disk().remove(path(number));
    if (removed.is(Code::cancelled)) co_return false;
    if (!removed.ok() && !removed.is(Code::not_found))
      env_.log().warn("partition", "cannot remove a value file", Field("file", path(number)),
                      Field("why", removed.error().to_string()));
  }
  co_return true;
}

Task<Status> ValueFiles::truncate(std::uint32_t number, std::uint64_t size) {
  CO_ASSIGN_OR_RETURN(auto file, co_await open_.open(path(number), false));
  co_return co_await file->truncate(size);
}

Task<void> ValueFiles::undo_appends() {
  std::vector<std::uint32_t> added;
  for (auto file = files_.upper_bound(last_before_); file != files_.end(); ++file) added.push_back(file->first);
  const bool removed = co_await remove(std::move(added));
  auto last = files_.find(last_before_);
  if (!removed || last == files_.end() || last->second->size <= size_before_) co_return;
  std::shared_ptr<ValueFile> file = last->second;
  file->size = size_before_;
  file->writable = false;
  Status cut = co_await truncate(file->number, file->size);
  file->writable = cut.ok();
}

Task<Status> ValueFiles::sync() {
  while (!dirty_.empty()) {
    const std::uint32_t number = dirty_.begin()->first;
    std::shared_ptr<File> handle = dirty_.begin()->second;
    Status done = co_await handle->sync();
    CO_RETURN_IF_ERROR(wal::check_first_sync(env_, done, path(number)));
    dirty_.erase(number);
  }
  if (names_dirty_) {
    Status done = co_await env_.disk().sync_directory(directory_);
    CO_RETURN_IF_ERROR(wal::check_sync(env_, done, directory_));
    names_dirty_ = false;
  }
  co_return Status();
}

Task<Result<ByteVector>> ValueFiles::read(ValueLocation location) {
  if (!knows(location)) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(auto file, co_await open_.open(path(location.file), false));
  ByteVector value(location.size);
  CO_ASSIGN_OR_RETURN(std::size_t size, co_await file->read_at(location.offset, value));
  if (size != value.size() || xxh3(value) != location.sum) {
    // The error may have occurred only on this read: try once more.
    CO_ASSIGN_OR_RETURN(size, co_await file->read_at(location.offset, value));
    // The file may have been truncated meanwhile.
    if (!knows(location)) co_return Code::not_found;
    if (size != value.size() || xxh3(value) != location.sum)
      co_return Error(Code::damaged, path(location.file) + " at " + std::to_string(location.offset));
  }
  if (open_.cipher()) co_return open_.cipher()->open(as_bytes(kValueContext), value);
  co_return value;
}

ValueFiles::Held ValueFiles::hold() const {
  Held held;
  for (const auto& [number, file] : files_) held.push_back(file);
  return held;
}

bool ValueFiles::knows(const ValueLocation& location) const {
  auto at = files_.find(location.file);
  return at != files_.end() && location.size <= at->second->size && location.offset <= at->second->size - location.size;
}

bool ValueFiles::moving(const ValueLocation& location) const {
  auto at = files_.find(location.file);
  return at != files_.end() && at->second->moving;
}

void ValueFiles::count(const std::map<std::uint32_t, std::uint64_t>& live) {
  ValueFile* worst = nullptr;
  bool one_moves = false;
  for (auto& [number, file] : files_) {
    auto at = live.find(number);
    file->live = at == live.end() ? 0 : at->second;
    file->counted = true;
    one_moves |= file->moving && file->live > 0;
    const double share = file->size == 0 ? 1 : static_cast<double>(file->live) / static_cast<double>(file->size);
    if (file->live == 0 || share >= kMoveBelow || file->size < 1 * kMiB) continue;
    if (!worst || file->live < worst->live) worst = file.get();
  }
  if (worst && !one_moves) worst->moving = true;
}

Task<void> ValueFiles::remove_dead() {
  std::vector<std::uint32_t> dead;
  for (const auto& [number, file] : files_)
    if (file->counted && file->live == 0 && file.use_count() == 1 && !dirty_.contains(number)) dead.push_back(number);
  // Numbers must not be reused, so the last file is truncated instead of removed.
  std::uint32_t emptied = 0;
  if (!dead.empty() && dead.back() == files_.rbegin()->first) {
    ValueFile& last = *files_.rbegin()->second;
    if (last.size > 0) emptied = last.number;
    last.writable = false;
    last.size = 0;
    dead.pop_back();
  }
  const bool removed = co_await remove(std::move(dead));
  if (!removed || emptied == 0) co_return;
  Status done = co_await truncate(emptied, 0);
  if (!done.ok() && !done.is(Code::cancelled))
    env_.log().warn("partition", "cannot truncate a value file", Field("file", path(emptied)),
                    Field("why", done.error().to_string()));
}

std::uint64_t ValueFiles::bytes() const {
  std::uint64_t sum = 0;
  for (const auto& [number, file] : files_) sum += file->size;
  return sum;
}

}  // namespace vnetfs::dht
