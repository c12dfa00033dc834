#include "node/gateway/http/body_writer.h"

#include <isa-l/igzip_lib.h>

#include <algorithm>

#include "base/limits.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kZeros = 64 * kKiB;
// Compressed at once, so that other connections do not wait for long.
constexpr std::size_t kCompressedAtOnce = 128 * kKiB;

}  // namespace

struct BodyWriter::Compressor {
  Compressor() : tables(ISAL_DEF_LVL1_DEFAULT), output(kCompressedAtOnce) {
    isal_deflate_init(&stream);
    stream.gzip_flag = IGZIP_GZIP;
    stream.level = 1;
    stream.level_buf = tables.data();
    stream.level_buf_size = static_cast<std::uint32_t>(tables.size());
  }
  isal_zstream stream{};
  ByteVector tables, output;
};

BodyWriter::BodyWriter(HttpConnection& http, bool gzip)
    : http_(http), compressor_(gzip ? std::make_unique<Compressor>() : nullptr) {}

BodyWriter::~BodyWriter() = default;

Task<Status> BodyWriter::compress(ByteView bytes, bool last) {
  isal_zstream& stream = compressor_->stream;
  ByteVector& output = compressor_->output;
  stream.next_in = const_cast<std::uint8_t*>(bytes.data());
  stream.avail_in = static_cast<std::uint32_t>(bytes.size());
  stream.end_of_stream = last;
  while (stream.avail_in > 0 || (last && stream.internal_state.state != ZSTATE_END)) {
    stream.next_out = output.data();
    stream.avail_out = static_cast<std::uint32_t>(output.size());
    if (isal_deflate(&stream) != COMP_OK) co_return Error(Code::internal, "cannot compress the response");
    CO_RETURN_IF_ERROR(co_await http_.write(ByteView(output).first(output.size() - stream.avail_out)));
  }
  co_return Status();
}

Task<Status> BodyWriter::add(ByteView bytes) {
  if (!compressor_) co_return co_await http_.write(bytes);
  while (!bytes.empty()) {
    const ByteView part = bytes.first(std::min(bytes.size(), kCompressedAtOnce));
    CO_RETURN_IF_ERROR(co_await compress(part, false));
    bytes = bytes.subspan(part.size());
  }
  co_return Status();
}

Task<Status> BodyWriter::write(std::uint64_t, Buffer bytes) { co_return co_await add(bytes.view()); }

Task<Status> BodyWriter::hole(std::uint64_t, std::uint64_t length) {
  const ByteVector zeros(static_cast<std::size_t>(std::min<std::uint64_t>(length, kZeros)));
  while (length > 0) {
    const std::size_t part = static_cast<std::size_t>(std::min<std::uint64_t>(length, zeros.size()));
    CO_RETURN_IF_ERROR(co_await add(ByteView(zeros).first(part)));
    length -= part;
  }
  co_return Status();
}

Task<Status> BodyWriter::finish() {
  if (compressor_) CO_RETURN_IF_ERROR(co_await compress(ByteView(compressor_->tables).first(0), true));
  co_return co_await http_.end_body();
}

}  // namespace vnetfs::gateway
