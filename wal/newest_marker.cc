#include "wal/newest_marker.h"

#include "base/checked_file.h"
#include "base/hash.h"
#include "base/log.h"
#include "wal/files.h"

namespace vnetfs::wal {

namespace {
constexpr std::uint32_t kMarkerMagic = 0x574E5756;  // "VWNW"
constexpr std::size_t kMarkerChecksumAt = 24;
constexpr std::size_t kMarkerBytes = 32;

Buffer encode_marker(std::uint64_t log_id, SegmentId segment) {
  Buffer block = Buffer::allocate(kBlock);
  std::uint8_t* to = block.writable().data();
  std::memset(to, 0, kBlock);
  store_fields(to, kMarkerMagic, kFormatVersion, std::uint16_t(0), log_id, segment);
  store_le(to + kMarkerChecksumAt, xxh3(ByteView(to, kMarkerChecksumAt)));
  return block;
}

NewestSegment decode_marker(ByteView block) {
  NewestSegment marker;
  if (block.size() < kMarkerBytes || load_le<std::uint32_t>(block.data()) != kMarkerMagic) return marker;
  if (load_le<std::uint64_t>(block.data() + kMarkerChecksumAt) != xxh3(block.first(kMarkerChecksumAt))) return marker;
  if (load_le<std::uint16_t>(block.data() + 4) != kFormatVersion) return marker;
  marker.log_id = load_le<std::uint64_t>(block.data() + 8);
  marker.segment = std::min(load_le<std::uint32_t>(block.data() + 16), kSegmentNumberMax);
  return marker;
}

std::string path_in(const std::string& directory) { return directory + "/newest"; }
}  // namespace

Task<Result<NewestSegment>> read_newest_marker(Env& env, std::string directory) {
  NewestSegment newest;
  // Read again if a block is invalid: the read error may be transient.
  for (int attempt = 0; attempt < 2 && !newest.certain; ++attempt) {
    auto bytes = co_await read_copies(env.disk(), path_in(directory), 2 * kBlock);
    if (bytes.is(Code::cancelled) || bytes.is(Code::closed)) co_return std::move(bytes).error();
    if (!bytes.ok()) continue;
    std::size_t valid = 0;
    for (std::size_t at = 0; at < bytes->size(); at += kBlock) {
      NewestSegment marker = decode_marker(ByteView(*bytes).subspan(at));
      valid += marker.segment != 0 && (newest.segment == 0 || marker.log_id == newest.log_id) ? 1 : 0;
      if (marker.segment > newest.segment) newest = marker;
    }
    newest.certain = valid == 2;
  }
  co_return newest;
}

Task<Result<std::unique_ptr<NewestSegmentMarker>>> NewestSegmentMarker::open(Env& env, std::string directory,
                                                                             std::uint64_t log_id, SegmentId newest,
                                                                             bool direct) {
  const std::string path = path_in(directory);
  OpenOptions options;
  options.direct = direct;
  auto file = co_await env.disk().open(path, options);
  std::uint64_t size = 0;
  if (file.ok()) {
    CO_ASSIGN_OR_RETURN(size, co_await (*file)->size());
  }
  if (size != 2 * kBlock) {
    if (!file.ok() && !file.is(Code::not_found)) co_return std::move(file).error();
    Status made = co_await replace_file(env.disk(), path, ByteVector(2 * kBlock));
    if (made.is(Code::no_space)) {
      env.log().warn("wal", "no space left to create the newest-segment marker", Field("path", path));
      co_return std::unique_ptr<NewestSegmentMarker>();
    }
    CO_RETURN_IF_ERROR(made);
    file = co_await env.disk().open(path, options);
    if (!file.ok()) co_return std::move(file).error();
  }
  std::unique_ptr<NewestSegmentMarker> marker(new NewestSegmentMarker(std::move(file).value(), log_id));
  CO_RETURN_IF_ERROR(co_await marker->set(newest));
  CO_RETURN_IF_ERROR(co_await marker->set(newest + 1, newest));
  co_return marker;
}

// The two blocks are written alternately, in place, so that a torn write leaves the other one valid.
Task<Status> NewestSegmentMarker::set(std::uint64_t block_number, SegmentId newest) {
  Buffer block = encode_marker(log_id_, newest);
  ByteView bytes = block;
  co_return co_await file_->write_durable(block_number % 2 * kBlock, std::span(&bytes, 1));
}

}  // namespace vnetfs::wal
