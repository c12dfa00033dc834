#include "base/checked_file.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/cipher.h"
#include "base/codec.h"
#include "base/endian.h"
#include "base/hash.h"

namespace vnetfs {

namespace {
constexpr std::size_t kFrameHead = 6, kFrameLength = 4, kFrameSum = 8;
constexpr std::size_t kCopySectorBytes = 4096;

std::size_t head_of(const FileFrame& frame) {
  return frame.layout == FileFrame::Layout::sized ? kFrameHead + kFrameLength : kFrameHead;
}

FileFrame encrypted_frame(FileFrame frame) {
  frame.magic ^= 'v' ^ 'V';
  frame.layout = FileFrame::Layout::sized;
  return frame;
}
}  // namespace

ByteVector add_frame(const FileFrame& frame, ByteView body, const Cipher* cipher) {
  if (cipher) return add_frame(encrypted_frame(frame), cipher->seal(as_bytes(frame.name), body));
  const bool sized = frame.layout == FileFrame::Layout::sized, padded = frame.size != 0;
  ByteVector file;
  Encoder encoder(file);
  encoder(frame.magic, frame.format);
  if (sized) encoder.put(static_cast<std::uint32_t>(body.size()));
  encoder.put_raw(body);
  CHECK(!padded || file.size() + kFrameSum <= frame.size);
  if (!sized && padded) file.resize(frame.size - kFrameSum);
  const std::uint64_t sum = xxh3(file);
  encoder.put(sum);
  if (padded) file.resize(frame.size);
  return file;
}

Result<ByteView> remove_frame(const FileFrame& frame, ByteView file) {
  const std::string name = frame.name;
  const std::size_t head = head_of(frame);
  if (file.size() < head + kFrameSum) return Error(Code::damaged, name + ": too short");
  std::size_t covered = file.size() - kFrameSum;
  if (frame.layout == FileFrame::Layout::sized) {
    const std::size_t length = load_le<std::uint32_t>(file.data() + kFrameHead);
    if (length > covered - head) return Error(Code::damaged, name + ": invalid length");
    covered = head + length;
  }
  if (xxh3(file.first(covered)) != load_le<std::uint64_t>(file.data() + covered))
    return Error(Code::damaged, name + ": checksum mismatch");
  if (load_le<std::uint32_t>(file.data()) != frame.magic) return Error(Code::damaged, name + ": unexpected file type");
  const auto format = load_le<std::uint16_t>(file.data() + 4);
  if (format == 0 || format > frame.format)
    return Error(Code::unsupported_version, name + ": format " + std::to_string(format));
  return file.subspan(head, covered - head);
}

Result<ByteVector> open_frame(const FileFrame& frame, ByteView file, const Cipher* cipher) {
  const FileFrame sealed = encrypted_frame(frame);
  const bool encrypted = file.size() >= kFrameHead && load_le<std::uint32_t>(file.data()) == sealed.magic;
  ASSIGN_OR_RETURN(const ByteView body, remove_frame(encrypted ? sealed : frame, file));
  auto mismatch = [&frame](const char* how) { return Error(Code::bad_config, std::string(frame.name) + how); };
  if (!encrypted && !cipher) return to_vector(body);
  if (!encrypted) return mismatch(" is not encrypted, unlike the other files of the node");
  if (!cipher) return mismatch(" is encrypted, but the file data-key is missing");
  auto plain = cipher->open(as_bytes(frame.name), body);
  if (!plain.ok()) return mismatch(" was encrypted with the data key of another node");
  return plain;
}

Task<Result<ByteVector>> read_copies(Disk& disk, std::string path, std::size_t bytes_max) {
  Result<ByteVector> whole = co_await read_file(disk, path, bytes_max);
  if (!whole.is(Code::io_error)) co_return whole;
  OpenOptions options;
  options.read_only = true;
  CO_ASSIGN_OR_RETURN(const auto file, co_await disk.open(path, options));
  CO_ASSIGN_OR_RETURN(const std::uint64_t size, co_await file->size());
  ByteVector content(std::min<std::uint64_t>(size, bytes_max));
  bool any_read = false;
  for (std::size_t at = 0; at < content.size(); at += kCopySectorBytes) {
    const MutableBytes sector = MutableBytes(content).subspan(at, std::min(kCopySectorBytes, content.size() - at));
    const Result<std::size_t> read = co_await file->read_at(at, sector);
    if (!read.is(Code::io_error)) CO_RETURN_IF_ERROR(read);
    if (!read.ok()) std::ranges::fill(sector, 0);
    any_read = any_read || read.ok();
  }
  if (!any_read) co_return whole;
  co_return content;
}

Task<Status> overwrite_blocks(Disk& disk, std::string path, ByteVector block, BlockChoice which) {
  const bool first = which != BlockChoice::second, second = which != BlockChoice::first;
  const std::size_t size = block.size();
  OpenOptions options;
  auto file = co_await disk.open(path, options);
  if (!file.ok() && !file.is(Code::not_found)) co_return std::move(file).error();
  std::uint64_t found = 0;
  if (file.ok()) {
    CO_ASSIGN_OR_RETURN(found, co_await (*file)->size());
  }
  if (found != 2 * size) {
    ByteVector both(2 * size);
    if (first) std::ranges::copy(block, both.begin());
    if (second) std::ranges::copy(block, both.begin() + static_cast<std::ptrdiff_t>(size));
    co_return co_await replace_file(disk, std::move(path), std::move(both));
  }
  const ByteView bytes(block);
  const std::span<const ByteView> pieces(&bytes, 1);
  if (first) CO_RETURN_IF_ERROR(co_await (*file)->write_durable(0, pieces));
  if (second) CO_RETURN_IF_ERROR(co_await (*file)->write_durable(size, pieces));
  co_return Status();
}

}  // namespace vnetfs
