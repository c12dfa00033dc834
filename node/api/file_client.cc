// File.
#include <algorithm>

#include "node/api/session_link.h"
#include "node/model/protocol/session_messages.h"

namespace vortex {

namespace {

using node::OpenFiles;

// Larger reads and writes are divided.
constexpr std::size_t kFilePieceMax = 8 * kMiB;

Task<vnetfs::Result<std::size_t>> read_open(OpenFiles& files, OpenFiles::Use& use, std::uint64_t offset,
                                            std::span<std::byte> into) {
  CO_RETURN_IF_ERROR(co_await files.status(use.inode()));
  std::size_t filled = 0;
  while (filled < into.size()) {
    const std::size_t wanted = std::min(into.size() - filled, kFilePieceMax);
    CO_ASSIGN_OR_RETURN(const std::vector<Buffer> parts, co_await files.read(use, offset + filled, wanted));
    if (parts.empty()) break;
    for (const Buffer& part : parts) {
      std::ranges::copy(std::as_bytes(part.view()), into.subspan(filled).begin());
      filled += part.size();
    }
  }
  co_return filled;
}

// Without an offset: at the end.
Task<vnetfs::Status> write_open(OpenFiles& files, OpenFiles::Use& use, std::optional<std::uint64_t> offset,
                                ByteView bytes) {
  for (std::size_t done = 0; done < bytes.size(); done += kFilePieceMax) {
    const ByteView piece = bytes.subspan(done, std::min(bytes.size() - done, kFilePieceMax));
    OpenFiles::WritePosition place{.offset = offset ? *offset + done : use->size(), .append = !offset};
    if (!files.try_write(use, place, piece)) CO_RETURN_IF_ERROR(co_await files.write(use, place, to_vector(piece)));
  }
  co_return vnetfs::Status();
}

Task<vnetfs::Status> allocate_open(OpenFiles& files, OpenFiles::Use& use, std::uint64_t size) {
  CO_RETURN_IF_ERROR(co_await files.status(use.inode()));
  files.extend(use, size);
  co_return co_await files.leases().publish(use.inode());
}

Task<vnetfs::Status> punch_open(OpenFiles& files, OpenFiles::Use& use, Range range) {
  CO_RETURN_IF_ERROR(co_await files.status(use.inode()));
  if (range.length > 0) files.punch(use, range.offset, range.length);
  co_return co_await files.leases().publish(use.inode());
}

using FoundOffset = std::optional<std::uint64_t>;
Task<vnetfs::Result<FoundOffset>> seek_open(OpenFiles& files, OpenFiles::Use& use, std::uint64_t offset, Seek what) {
  CO_RETURN_IF_ERROR(co_await files.status(use.inode()));
  auto found = co_await files.find(use, offset, what == Seek::hole);
  if (found.is(vnetfs::Code::not_found)) co_return FoundOffset();
  if (!found.ok()) co_return found.error();
  co_return FoundOffset(*found);
}

Task<vnetfs::Result<FileInfo>> stat_open(OpenFiles& files, OpenFiles::Use& use) {
  CO_ASSIGN_OR_RETURN(const node::FileStatus status, co_await files.status(use.inode()));
  FileInfo info = info_of(use->inode);
  info.size = status.size;
  info.modified = Time(std::chrono::nanoseconds(status.modified));
  co_return info;
}

node::AdvisoryLock lock_of(std::uint64_t owner, Range range, LockMode mode) {
  return node::AdvisoryLock{.exclusive = mode == LockMode::exclusive,
                            .owner = owner,
                            .begin = range.offset,
                            .end = range.offset + std::min(range.length, node::AdvisoryLock::kEndMax - range.offset)};
}

Task<vnetfs::Result<bool>> lock_open(OpenFiles& files, OpenFiles::Use& use, node::AdvisoryLock lock, bool wait) {
  const node::ClientSession::Ticket ticket = wait ? files.session().new_ticket() : 0;
  CO_ASSIGN_OR_RETURN(const net::LockOutcome outcome, co_await files.locks().lock(use, lock, ticket));
  const bool granted = outcome == net::LockOutcome::granted;
  if (wait && !granted) co_return vnetfs::Error(vnetfs::Code::in_use, "waiting for the lock would cause a deadlock");
  co_return granted;
}

bool fits_file(std::uint64_t offset, std::uint64_t length) {
  return offset <= chunker::kFileSizeMax && length <= chunker::kFileSizeMax - offset;
}
Error file_too_large() {
  return to_public(vnetfs::Error(vnetfs::Code::too_large, "the file would exceed the maximum file size"));
}

// Not a member of File, since the shared library exports those.
template <class T, class Link, class Function, class... Args>
Result<T> call_file(const Link& link, std::uint64_t file, Function function, Args... args) {
  if (!link) return to_public(vnetfs::Error(vnetfs::Code::closed, "the file has been closed"));
  return link->template call<T>(
      [&](node::ProgramSession& session) { return function(session.files(), session.file(file), args...); });
}

}  // namespace

File::File(std::shared_ptr<Session::Link> link, std::uint64_t number) : link_(std::move(link)), number_(number) {}

File::~File() { (void)close().ok(); }

Status File::close() {
  if (!link_) return Status();
  const std::shared_ptr<Session::Link> link = std::move(link_);
  return link->call<void>([this](node::ProgramSession& session) { return session.close(number_); });
}

Result<FileInfo> File::stat() { return call_file<FileInfo>(link_, number_, stat_open); }

Result<std::size_t> File::read_at(std::uint64_t offset, std::span<std::byte> into) {
  return call_file<std::size_t>(link_, number_, read_open, offset, into);
}

Status File::write_at(std::uint64_t offset, std::span<const std::byte> bytes) {
  if (!fits_file(offset, bytes.size())) return file_too_large();
  return call_file<void>(link_, number_, write_open, offset, view_of(bytes));
}

Status File::append(std::span<const std::byte> bytes) {
  return call_file<void>(link_, number_, write_open, std::nullopt, view_of(bytes));
}

Status File::resize(std::uint64_t size) {
  if (!fits_file(0, size)) return file_too_large();
  return call_file<void>(link_, number_,
                         [size](OpenFiles& files, OpenFiles::Use& use) { return files.resize(use.inode(), size); });
}

Status File::allocate(std::uint64_t size) {
  if (!fits_file(0, size)) return file_too_large();
  return call_file<void>(link_, number_, allocate_open, size);
}

Status File::punch_hole(Range range) { return call_file<void>(link_, number_, punch_open, range); }

Result<FoundOffset> File::seek(std::uint64_t offset, Seek what) {
  return call_file<FoundOffset>(link_, number_, seek_open, offset, what);
}

Status File::sync() {
  return call_file<void>(link_, number_, [](OpenFiles& files, OpenFiles::Use& use) { return files.sync(use); });
}

Status File::lock(LockMode mode, Range range) {
  const Result<bool> locked = call_file<bool>(link_, number_, lock_open, lock_of(number_, range, mode), true);
  return locked ? Status() : Status(locked.error());
}

Result<bool> File::try_lock(LockMode mode, Range range) {
  return call_file<bool>(link_, number_, lock_open, lock_of(number_, range, mode), false);
}

Status File::unlock(Range range) {
  const node::AdvisoryLock lock = lock_of(number_, range, LockMode::shared);
  return call_file<void>(link_, number_,
                         [lock](OpenFiles& files, OpenFiles::Use& use) { return files.locks().unlock(use, lock); });
}

}  // namespace vortex
