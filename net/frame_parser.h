// Splits a stream of bytes into frames.
#pragma once

#include <memory>

#include "net/frame.h"

namespace vnetfs::net {

struct Frame {
  FrameHeader header;
  ByteView body;         // valid until the next call of next() or free_space()
  Buffer payload;        // can be kept
  bool refused = false;  // not admitted: body and payload are skipped without being stored
};

// Called once per frame, when its header is known and before memory is allocated for it.
class Admission {
 public:
  virtual ~Admission() = default;
  virtual bool admit(const FrameHeader& header) = 0;
};

// Usage: read into free_space(), call received(), then next() until it returns null. Small frames are collected in one
// buffer. A payload is read directly into its own Buffer, except for the part that arrives together with its header.
class FrameParser {
 public:
  // All frames must have this protocol version.
  explicit FrameParser(Admission& admission, std::uint8_t version = kVersion)
      : admission_(admission), version_(version) {}

  // Where to read the next bytes; never empty.
  MutableBytes free_space();
  void received(std::size_t size);
  // Does the costly part of checking a payload, which next() does otherwise. Call it when the free space has been
  // filled, and before received(). It may run on another thread, while only the const methods and shrink() are used.
  void checksum_payload();

  // The next complete frame, or null if more bytes are needed; valid until the next call of next() or free_space().
  // After an error the next frame cannot be found: close the connection.
  Result<Frame*> next();

  // Discards the incomplete frame, of which at least the header was received, and returns it as refused.
  Frame& refuse();

  // Releases the last frame.
  void release() {
    if (state_ == State::done) discard_frame();
  }
  // Releases unused memory at the next free_space(). The space returned before stays valid.
  void shrink() { shrink_wanted_ = true; }
  // The size of the incomplete frame, as far as it is known, including refused ones; 0 if there is none.
  std::size_t under_way() const;
  // The received part of the incomplete frame.
  std::size_t arrived() const;
  // The number of complete frames.
  std::uint64_t ended() const { return ended_; }
  // The memory held for receiving, including payloads.
  std::size_t memory() const { return capacity_ + payload_.size(); }

 private:
  enum class State { header, body, payload, done };

  std::size_t buffered() const { return end_ - begin_; }
  // These move to the next state, or return false if more bytes are needed.
  Result<bool> read_header();
  Result<bool> read_body();
  Result<bool> read_payload();
  ByteView body() const;

  void discard_frame();
  std::size_t bytes_needed() const;
  void shrink_to(std::size_t needed);
  void reallocate(std::size_t capacity);

  Admission& admission_;
  const std::uint8_t version_;
  State state_ = State::header;
  Frame frame_;
  std::unique_ptr<std::uint8_t[]> buffer_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0, end_ = 0;  // received bytes that were not consumed yet
  std::size_t used_ = 0;             // bytes at begin_ that are part of frame_
  Buffer payload_;                   // being received
  std::size_t payload_filled_ = 0;
  std::size_t skip_ = 0;          // remaining bytes of a refused frame
  std::size_t refused_size_ = 0;  // its total size
  std::uint64_t ended_ = 0;
  bool payloads_expected_ = false;  // the last frame had a large payload
  bool buffer_was_filled_ = false;  // the last read filled the buffer
  std::uint64_t ended_before_ = 0;  // ended() at that read
  bool shrink_wanted_ = false;
};

}  // namespace vnetfs::net
