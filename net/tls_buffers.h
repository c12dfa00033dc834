// The buffers of encrypted data between TLS and a connection: received and not yet decrypted, encrypted and not yet
// sent.
#pragma once

#include <cstddef>
#include <memory>

#include "base/bytes.h"
#include "base/limits.h"

struct bio_st;

namespace vnetfs::net {

// A buffer that is filled at the end and consumed at the front. Its size adapts to the amount of data per read or
// write.
class WireBuffer {
 public:
  // Many records per system call.
  static constexpr std::size_t kBulk = 256 * kKiB;
  static constexpr std::size_t kIdle = 4 * kKiB;

  ByteView bytes() const { return {memory_.get() + begin_, end_ - begin_}; }
  std::size_t size() const { return end_ - begin_; }
  std::size_t free_space() const { return capacity_ - end_; }
  MutableBytes space() { return {memory_.get() + end_, free_space()}; }
  void filled(std::size_t size) { end_ += size; }
  void used(std::size_t size);

  // Makes room for at least `size` bytes. May move the contents.
  void make_space(std::size_t size);
  // Sets the capacity. The buffer must be empty.
  void resize(std::size_t capacity);
  std::size_t capacity() const { return capacity_; }

 private:
  std::unique_ptr<std::uint8_t[]> memory_;
  std::size_t capacity_ = 0, begin_ = 0, end_ = 0;
};

class TlsBuffers {
 public:
  TlsBuffers() = default;
  TlsBuffers(const TlsBuffers&) = delete;
  TlsBuffers& operator=(const TlsBuffers&) = delete;

  // A BIO for the handshake, which reads from `incoming` and writes to `outgoing`. Must not outlive this object.
  bio_st* make_bio();

  WireBuffer incoming, outgoing;

  // The space for the next read: enough for a complete record, and more if reads fill it. Call received() afterwards.
  // `wanted`: what the reader has room for. A read may wait for hours, so it has a large buffer only if the reader has
  // one.
  MutableBytes receive_space(std::size_t wanted = 0);
  void received(std::size_t size);
  // Call it before encrypting `plain` bytes, while nothing is outgoing: makes room for the records that are sent at
  // once.
  void prepare_send(std::size_t plain);
  // Call it when all has been sent: frees a large buffer.
  void end_send();

 private:
  static int read(bio_st* bio, char* into, int size);
  static int write(bio_st* bio, const char* from, int size);
  static long control(bio_st* bio, int command, long number, void* pointer);

  std::size_t receive_size_ = WireBuffer::kIdle;
  int small_reads_ = 0, small_writes_ = 0;
  bool filled_ = false;  // by the last read
};

}  // namespace vnetfs::net
