// Follows the HTTP/2 frames of one connection, for the limits that the gRPC library applies too late or not at all.
#pragma once

#include <array>
#include <map>

#include "base/bytes.h"

namespace vnetfs::rpc {

// The maximum size of a message from a client: 1 MiB of data, and 64 KiB for its other fields.
inline constexpr std::uint32_t kMessageBytesMax = 17 << 16;

// The bytes of each direction may be divided anywhere.
class FrameFilter {
 public:
  // False if the connection must be closed without passing these bytes on. The library refuses a message that is too
  // large only when it has all of it, so this lowers such a length to less than 128 KiB above the limit.
  bool from_client(MutableBytes bytes);
  void from_server(ByteView bytes);

  // Streams that were reset count until forget_resets(), since the library frees them some time later.
  std::size_t streams() const { return open_.size() + resets_; }
  void forget_resets() { resets_ = 0; }

 private:
  struct Frame {
    // Takes a byte of the header. True if it was the last one, which sets the fields.
    bool add(std::uint8_t byte);
    std::size_t left = 0;  // of the payload
    std::uint8_t type = 0, flags = 0;
    std::uint32_t stream = 0;
    std::array<std::uint8_t, 9> header{};
    std::size_t filled = 0;
  };
  // Each one has a prefix: a flag, and its length in four bytes.
  struct Messages {
    void limit_lengths(MutableBytes data);
    std::size_t prefix = 0;  // bytes of it that have arrived
    std::size_t length = 0, left = 0;
  };
  static constexpr std::size_t kPrefaceBytes = 24;

  bool admit(const Frame& frame);

  Frame incoming_{.left = kPrefaceBytes}, outgoing_;
  std::map<std::uint32_t, Messages> open_;  // by stream
  std::uint32_t last_stream_ = 0;
  std::size_t resets_ = 0;
  std::size_t header_bytes_ = 0;  // of the last stream
};

}  // namespace vnetfs::rpc
