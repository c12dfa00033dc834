#include "net/frame_parser.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "net/limits.h"

namespace vnetfs::net {

namespace {
std::size_t frame_size(const FrameHeader& header) {
  return kFrameHeaderSize + header.body_length + header.payload_length;
}
}  // namespace

MutableBytes FrameParser::free_space() {
  release();
  std::size_t needed = bytes_needed();
  if (shrink_wanted_) shrink_to(needed);
  if (state_ == State::payload) return payload_.writable().subspan(payload_filled_);
  std::size_t wanted = std::max({capacity_, needed, kReceiveBufferMin});
  // Grow the buffer only if a read brought several frames and the beginning of another one.
  bool several = buffer_was_filled_ && ended_ > ended_before_ && buffered() > 0;
  if (several) wanted = std::max(wanted, std::min(4 * capacity_, kReceiveBuffer));
  if (wanted > capacity_) {
    reallocate(wanted);
  } else if (begin_ == end_) {
    begin_ = end_ = 0;
  } else if (begin_ + needed > capacity_ || end_ == capacity_) {
    std::memmove(buffer_.get(), buffer_.get() + begin_, buffered());
    end_ -= begin_;
    begin_ = 0;
  }
  std::size_t size = capacity_ - end_;
  if (payloads_expected_ && skip_ == 0) size = std::min(size, std::max(needed, kReadBeforePayload));
  CHECK(size > 0);
  return MutableBytes(buffer_.get() + end_, size);
}

// The part of the current frame that must be in the buffer.
std::size_t FrameParser::bytes_needed() const {
  if (state_ == State::header) return kFrameHeaderSize;
  if (state_ == State::body) return kFrameHeaderSize + frame_.header.body_length;
  return used_;
}

void FrameParser::shrink_to(std::size_t needed) {
  std::size_t capacity = std::max(kReceiveBufferMin, needed);
  if (buffered() > capacity) return;
  shrink_wanted_ = buffer_was_filled_ = false;
  if (capacity_ > capacity) reallocate(capacity);
  if (state_ == State::payload) frame_.body = body();
}

std::size_t FrameParser::under_way() const {
  if (skip_ > 0) return refused_size_;
  if (state_ == State::done) return 0;
  if (state_ == State::header) return buffered() > 0 ? kFrameHeaderSize : 0;
  return frame_size(frame_.header);
}

std::size_t FrameParser::arrived() const {
  return state_ == State::payload ? kFrameHeaderSize + frame_.header.body_length + payload_filled_ : buffered();
}

Frame& FrameParser::refuse() {
  CHECK(state_ == State::body || state_ == State::payload);
  const std::size_t taken = state_ == State::payload ? arrived() : kFrameHeaderSize;
  if (state_ == State::body) used_ = kFrameHeaderSize;
  refused_size_ = frame_size(frame_.header);
  skip_ = refused_size_ - taken;
  payload_ = Buffer();
  payload_filled_ = 0;
  frame_.body = ByteView();
  frame_.refused = true;
  state_ = State::done;
  return frame_;
}

void FrameParser::received(std::size_t size) {
  if (state_ == State::payload) {
    payload_filled_ += size;
    CHECK(payload_filled_ <= payload_.size());
    return;
  }
  end_ += size;
  CHECK(end_ <= capacity_);
  buffer_was_filled_ = end_ == capacity_;
  ended_before_ = ended_;
}

// The checksums are kept for the store or the next frame that gets the payload.
void FrameParser::checksum_payload() {
  const bool checked = state_ == State::payload && (frame_.header.flags & kFlagPayloadChecksum);
  if (checked && payload_.size() > kChunkCheckBlock) payload_.keep_block_checksums();
}

Result<Frame*> FrameParser::next() {
  release();
  while (state_ != State::done) {
    auto step = state_ == State::header ? read_header() : state_ == State::body ? read_body() : read_payload();
    ASSIGN_OR_RETURN(bool advanced, std::move(step));
    if (!advanced) return nullptr;
  }
  return &frame_;
}

Result<bool> FrameParser::read_header() {
  if (skip_ > 0) {
    std::size_t skipped = std::min(skip_, buffered());
    skip_ -= skipped;
    begin_ += skipped;
    if (skip_ == 0) ++ended_;
  }
  if (buffered() < kFrameHeaderSize) return false;
  ASSIGN_OR_RETURN(frame_.header, load_header(buffer_.get() + begin_, version_));
  frame_.refused = !admission_.admit(frame_.header);
  state_ = State::body;
  return true;
}

ByteView FrameParser::body() const {
  return ByteView(buffer_.get() + begin_ + kFrameHeaderSize, frame_.header.body_length);
}

Result<bool> FrameParser::read_body() {
  std::size_t length = frame_.header.payload_length;
  payloads_expected_ = length >= kLargePayload;
  if (frame_.refused) {
    refuse();
    return true;
  }
  used_ = kFrameHeaderSize + frame_.header.body_length;
  if (buffered() < used_) return false;
  frame_.body = body();
  if (body_checksum(frame_.body) != frame_.header.body_checksum)
    return Error(Code::bad_message, "body checksum mismatch");
  if (length == 0) {
    state_ = State::done;
    return true;
  }
  payload_ = Buffer::allocate(length);
  payload_filled_ = std::min(length, buffered() - used_);
  std::memcpy(payload_.writable().data(), buffer_.get() + begin_ + used_, payload_filled_);
  used_ += payload_filled_;
  state_ = State::payload;
  return true;
}

Result<bool> FrameParser::read_payload() {
  if (payload_filled_ < payload_.size()) return false;
  checksum_payload();
  frame_.payload = std::exchange(payload_, Buffer());
  payload_filled_ = 0;
  if ((frame_.header.flags & kFlagPayloadChecksum) &&
      payload_checksum(frame_.payload) != frame_.header.payload_checksum)
    return Error(Code::bad_message, "payload checksum mismatch");
  state_ = State::done;
  return true;
}

void FrameParser::discard_frame() {
  begin_ += used_;
  used_ = 0;
  frame_ = Frame();
  state_ = State::header;
  if (skip_ == 0) ++ended_;
  // The buffer was enlarged for the body of a single frame.
  if (capacity_ > kReceiveBuffer) reallocate(std::max(kReceiveBuffer, buffered()));
}

void FrameParser::reallocate(std::size_t capacity) {
  auto larger = std::make_unique_for_overwrite<std::uint8_t[]>(capacity);
  std::size_t kept = buffered();
  CHECK(kept <= capacity);
  if (kept > 0) std::memcpy(larger.get(), buffer_.get() + begin_, kept);
  buffer_ = std::move(larger);
  capacity_ = capacity;
  begin_ = 0;
  end_ = kept;
}

}  // namespace vnetfs::net
