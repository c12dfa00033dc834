#include "node/client/mount/file_reads.h"

#include <algorithm>

#include "node/client/mount/open_files.h"
#include "node/client/mount/read_ahead.h"
#include "node/client/transfer/file_reader.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::node {

namespace {

constexpr Duration kChunksAskedAgain = milliseconds(200);
// When readers have kept so many bytes of edits, they are replaced by those of the present versions.
constexpr std::size_t kKeptEditsMax = 16 * kMiB;
constexpr std::size_t kKeptPieceBytes = 128;  // the memory for a piece besides its bytes

Result<Patches> patches_in(const Inode& inode, const std::optional<ByteVector>& content) {
  if (!inode.patched) return Patches();
  return content ? Patches::decode(*content) : Code::not_found;
}

void add_missing(const Patches& patches, const Patches& others, std::vector<FileRange>& ranges) {
  for (const auto& [offset, bytes] : patches.all()) {
    const auto other = others.all().find(offset);
    if (other == others.all().end() || other->second != bytes) ranges.push_back({offset, bytes.size()});
  }
}

// The stored bytes may end before the range does.
std::vector<Buffer> with_changes(std::vector<Buffer> stored, const WriteBuffer& changes, FileRange range) {
  if (total_size(stored) == range.length && !changes.touches(range.offset, range.length)) return stored;
  Buffer merged = Buffer::allocate(range.length);
  MutableBytes into = merged.writable();
  auto end = into.begin();
  for (const Buffer& part : stored) end = std::copy_n(part.data(), part.size(), end);
  std::fill(end, into.end(), std::uint8_t(0));
  changes.apply(range.offset, into);
  return std::vector<Buffer>(1, merged);
}

}  // namespace

// One version of a file in chunks, and the edits that this mount has stored on top of it.
struct VersionReader {
  ReadAhead version;
  WriteBuffer edits;
};

struct FileReads::View {
  FileRange range;                        // within the file
  std::shared_ptr<VersionReader> reader;  // null if `stored` has the bytes, or none are needed
  std::vector<Buffer> stored;
  WriteBuffer changes;  // a copy of those that concern the range
};

std::optional<std::vector<FileRange>> changed_ranges(const OpenFile& known, const LookedUp& found) {
  const Inode &before = known.inode, &after = found.inode;
  if (before.size != after.size || !before.manifest) return std::nullopt;
  std::vector<FileRange> ranges;
  // A compaction has only moved the bytes.
  if (before.etag == after.etag) return ranges;
  if (found.edits) {
    add_missing(*found.edits, Patches(), ranges);
    return ranges;
  }
  if (before.manifest != after.manifest) return std::nullopt;
  const Result<Patches> older = patches_in(before, known.content), newer = patches_in(after, found.content);
  if (!older.ok() || !newer.ok() || older->log != newer->log) return std::nullopt;
  add_missing(*newer, *older, ranges);
  add_missing(*older, *newer, ranges);
  return ranges;
}

std::shared_ptr<VersionReader> FileReads::make_reader(const OpenFile& file) {
  OpenedFile opened{.inode = file.inode, .path = file.handle};
  if (file.inode.patched) opened.content = file.content;
  ReadOptions options;
  options.cache = &chunks_;
  options.holds_content = false;
  auto reader = std::make_shared<FileReader>(env_, client_.files(), holders_, std::move(opened), options);
  auto fetch = [reader](std::uint64_t offset, std::uint64_t length) { return reader->read(offset, length); };
  VersionReader made{.version = ReadAhead(env_, group_, file.inode.size, std::move(fetch), client_.files().link())};
  return std::make_shared<VersionReader>(std::move(made));
}

Task<Result<LookedUp>> FileReads::look_up(MountedInode& inode) {
  const OpenFile& file = *inode.file;
  if (!file.reader || !file.inode.manifest) co_return co_await client_.find(inode, true);
  const KnownContent known{file.inode.etag, file.inode.manifest->etag, file.inode.edits ? file.inode.edits->end : 0};
  auto found = co_await client_.find(inode, true, known);
  if (!found.ok() || !found->edits || found->inode.version < file.inode.version) co_return found;
  // The edits are of no use if the reader has gone, or has taken others meanwhile.
  if (file.reader && (file.inode.etag == known.etag || file.inode.etag == found->inode.etag)) {
    if (file.inode.etag != known.etag) found->edits.emplace();
    co_return found;
  }
  co_return co_await client_.find(inode, true);
}

void FileReads::note_stored(OpenFile& file, const Inode& now) {
  // After a truncation, the old version would be fetched for nothing.
  if (!now.manifest || file.sending.cut()) file.reader.reset();
  keep_edits(file, file.sending);
}

void FileReads::note_edits(OpenFile& file, const Patches& edits) {
  WriteBuffer changes;
  for (const auto& [offset, bytes] : edits.all()) changes.write(offset, bytes);
  keep_edits(file, changes);
}

void FileReads::keep_edits(OpenFile& file, const WriteBuffer& edits) {
  const std::size_t bytes = edits.bytes() + edits.pieces().size() * kKeptPieceBytes;
  if (file.descriptors == 0 || bytes > kKeptEditsMax) file.reader.reset();
  if (!file.reader) return;
  if (edit_bytes_ + bytes > kKeptEditsMax) {
    for (MountedInode* inode : files_.with_descriptors())
      if (inode->file->reader && !inode->file->reader->edits.empty()) inode->file->reader.reset();
    edit_bytes_ = 0;
  }
  if (!file.reader) return;
  file.reader->edits.add(edits, 0, UINT64_MAX);
  edit_bytes_ += bytes;
}

void FileReads::note_written(MountedInode& inode, FileRange written, std::optional<int> thread) {
  FileWatch& watch = inode.file->watch;
  const bool undone = thread && std::exchange(watch.recent_reads, {}).may_have_undone(written, *thread);
  auto overlaps = [written](const FileRange& read) {
    return read.offset < written.offset + written.length && written.offset < read.offset + read.length;
  };
  if (!undone && std::ranges::none_of(watch.reads, overlaps)) return;
  // The kernel drops a page only after its read is answered.
  group_.spawn(files_.drop_ranges(inode, std::vector<FileRange>(1, written)));
}

Task<Status> FileReads::prepare(FileUse& use, std::uint64_t offset) {
  while (true) {
    CO_RETURN_IF_ERROR(co_await files_.separate_changes(use));
    if (offset >= use->shown_size()) co_return Status();
    if (use->reader || use->readable()) co_return check_plaintext(use->inode);
    const std::uint64_t state = use->states;
    // The kernel may hold pages until this read is answered, so they are dropped later.
    CO_RETURN_IF_ERROR(co_await files_.refresh(use.inode(), DropPages::later));
    if (!use->reader && !use->readable() && use->states == state)
      co_return Error(Code::stale, "the content was replaced meanwhile");
  }
}

FileReads::View FileReads::view_of(OpenFile& file, FileRange range) {
  View view;
  if (range.offset >= file.shown_size() || range.length == 0) return view;
  view.range = {range.offset, std::min(range.length, file.shown_size() - range.offset)};
  const auto [offset, length] = view.range;
  if (file.inode.manifest) {
    if (!file.reader) file.reader = make_reader(file);
    view.changes.add(file.reader->edits, offset, length);
  } else if (file.content && offset < file.content->size()) {
    const ByteView rest = ByteView(*file.content).subspan(offset);
    view.stored.push_back(Buffer::copy_of(rest.first(std::min<std::uint64_t>(length, rest.size()))));
  }
  if (file.shows_changes()) {
    view.changes.add(file.sending, offset, length);
    view.changes.add(file.fresh, offset, length);
  }
  if (file.inode.manifest && view.changes.bytes() < length) view.reader = file.reader;
  return view;
}

// `not_found` if the chunks of the version are gone, or the name in its handle.
Task<Result<std::vector<Buffer>>> FileReads::read_once(FileUse& use, FileRange range) {
  CO_RETURN_IF_ERROR(co_await prepare(use, range.offset));
  OpenFile& file = *use;
  if (file.has_unacknowledged()) file.watch.incomplete = true;
  View view = view_of(file, range);
  if (view.reader) {
    const auto listed = file.watch.reads.insert(file.watch.reads.end(), range);
    auto stored = co_await view.reader->version.read(view.range.offset, view.range.length);
    file.watch.reads.erase(listed);
    if (!stored.ok() && !stored.is(Code::cancelled) && file.reader == view.reader) file.reader.reset();
    CO_ASSIGN_OR_RETURN(view.stored, std::move(stored));
  }
  co_return with_changes(std::move(view.stored), view.changes, view.range);
}

Task<Result<std::vector<Buffer>>> FileReads::read(FileUse& use, std::uint64_t offset, std::uint64_t length) {
  if (files_.watched().is_overdue(use.inode())) CO_RETURN_IF_ERROR(co_await files_.watched().refresh_watched(use));
  use->watch.has_pages = true;
  const FileRange range{offset, length};
  const Instant deadline = env_.now() + client_.timeout();
  while (true) {
    const std::uint64_t state = use->states;
    const bool pinned = use->pinned, edited = use->reader && !use->reader->edits.empty();
    auto bytes = co_await read_once(use, range);
    if (bytes.ok() || bytes.is(Code::cancelled)) co_return bytes;
    if (bytes.is(Code::not_found)) CO_RETURN_IF_ERROR(co_await files_.refresh(use.inode(), DropPages::later));
    // The present version may not need the chunk.
    const bool outdated = edited || use->states != state || use->pinned != pinned;
    if (outdated && bytes.is(Code::not_found)) continue;
    // All holders of a chunk may be busy or away.
    if (!(outdated || may_succeed(bytes.error())) || env_.now() + kChunksAskedAgain >= deadline) co_return bytes;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kChunksAskedAgain));
  }
}

}  // namespace vnetfs::node
