#include "tools/grpc/frame_filter.h"

#include <algorithm>
#include <utility>

namespace vnetfs::rpc {

namespace {

// RFC 9113, section 6.
constexpr std::uint8_t kDataFrame = 0, kHeadersFrame = 1, kResetFrame = 3, kContinuationFrame = 9;
constexpr std::uint8_t kEndStreamFlag = 1, kPaddedFlag = 8;
// The maximum size of the headers of a call, and of any frame without data.
constexpr std::size_t kControlBytesMax = 16 << 10;

std::uint32_t big_endian(ByteView bytes) {
  std::uint32_t number = 0;
  for (const std::uint8_t byte : bytes) number = number << 8 | byte;
  return number;
}

// Removes up to `left` bytes from the front, and returns them.
template <class Span>
Span take_front(Span& bytes, std::size_t& left) {
  const Span front = bytes.first(std::min(left, bytes.size()));
  bytes = bytes.subspan(front.size());
  left -= front.size();
  return front;
}

}  // namespace

bool FrameFilter::Frame::add(std::uint8_t byte) {
  header[filled++] = byte;
  if (filled < header.size()) return false;
  filled = 0;
  left = big_endian(ByteView(header).first(3));
  type = header[3];
  flags = header[4];
  stream = big_endian(ByteView(header).last(4)) & 0x7fffffff;
  return true;
}

void FrameFilter::Messages::limit_lengths(MutableBytes data) {
  constexpr std::size_t kUpperHalfMax = (kMessageBytesMax >> 16) + 1;
  for (;; data = data.subspan(1)) {
    take_front(data, left);
    if (data.empty()) return;
    if (prefix > 0) length = length << 8 | data[0];
    if (prefix == 1) data[0] = 0;
    if (prefix == 2) length = data[0] = static_cast<std::uint8_t>(std::min(length, kUpperHalfMax));
    if (prefix == 4) left = std::exchange(length, 0);
    prefix = (prefix + 1) % 5;
  }
}

bool FrameFilter::admit(const Frame& frame) {
  switch (frame.type) {
    case kDataFrame:
      return (frame.flags & kPaddedFlag) == 0;  // the library does not support padding
    case kHeadersFrame:
      if (frame.stream <= last_stream_) return false;  // requests have no trailers
      last_stream_ = frame.stream;
      open_[frame.stream] = Messages();
      header_bytes_ = 0;
      [[fallthrough]];
    case kContinuationFrame:
      header_bytes_ += frame.header.size() + frame.left;
      return header_bytes_ <= kControlBytesMax;
    case kResetFrame:
      resets_ += open_.erase(frame.stream);
      break;
  }
  return frame.left <= kControlBytesMax;
}

bool FrameFilter::from_client(MutableBytes bytes) {
  for (;; bytes = bytes.subspan(1)) {
    const MutableBytes payload = take_front(bytes, incoming_.left);
    if (!payload.empty() && incoming_.type == kDataFrame) {
      if (const auto stream = open_.find(incoming_.stream); stream != open_.end())
        stream->second.limit_lengths(payload);
    }
    if (bytes.empty()) return true;
    if (incoming_.add(bytes[0]) && !admit(incoming_)) return false;
  }
}

void FrameFilter::from_server(ByteView bytes) {
  for (;; bytes = bytes.subspan(1)) {
    take_front(bytes, outgoing_.left);
    if (bytes.empty()) return;
    if (!outgoing_.add(bytes[0])) continue;
    if (outgoing_.type == kResetFrame) resets_ += open_.erase(outgoing_.stream);
    if (outgoing_.type <= kHeadersFrame && (outgoing_.flags & kEndStreamFlag) != 0) open_.erase(outgoing_.stream);
  }
}

}  // namespace vnetfs::rpc
