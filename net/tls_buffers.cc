#include "net/tls_buffers.h"

#include <openssl/bio.h>

#include <algorithm>
#include <bit>
#include <cstring>

#include "base/check.h"
#include "net/tls_records.h"

namespace vnetfs::net {

namespace {
// A handshake writes much less than this before it waits.
constexpr std::size_t kHandshakeOutputMax = 64 * kKiB;
// After this many small reads or writes, the buffer shrinks again.
constexpr int kSmallOnes = 16;
// Between messages. A gateway has thousands of connections, of which each carries a large message now and then.
constexpr std::size_t kKeptBytesMax = 16 * kKiB;

TlsBuffers& buffers_of(BIO* bio) { return *static_cast<TlsBuffers*>(BIO_get_data(bio)); }
}  // namespace

void WireBuffer::used(std::size_t size) {
  CHECK(size <= end_ - begin_);
  begin_ += size;
  if (begin_ == end_) begin_ = end_ = 0;
}

void WireBuffer::make_space(std::size_t size) {
  if (free_space() >= size) return;
  std::size_t held = end_ - begin_;
  if (capacity_ - held >= size) {
    std::memmove(memory_.get(), memory_.get() + begin_, held);
  } else {
    auto larger = std::make_unique_for_overwrite<std::uint8_t[]>(held + size);
    if (held > 0) std::memcpy(larger.get(), memory_.get() + begin_, held);
    memory_ = std::move(larger);
    capacity_ = held + size;
  }
  begin_ = 0;
  end_ = held;
}

void WireBuffer::resize(std::size_t capacity) {
  CHECK(begin_ == end_);
  begin_ = end_ = 0;
  if (capacity_ == capacity) return;
  memory_ = std::make_unique_for_overwrite<std::uint8_t[]>(capacity);
  capacity_ = capacity;
}

int TlsBuffers::read(bio_st* bio, char* into, int size) {
  WireBuffer& incoming = buffers_of(bio).incoming;
  BIO_clear_retry_flags(bio);
  std::size_t count = std::min(incoming.size(), static_cast<std::size_t>(std::max(size, 0)));
  if (count == 0) {
    BIO_set_retry_read(bio);
    return -1;
  }
  std::memcpy(into, incoming.bytes().data(), count);
  incoming.used(count);
  return static_cast<int>(count);
}

int TlsBuffers::write(bio_st* bio, const char* from, int size) {
  WireBuffer& outgoing = buffers_of(bio).outgoing;
  BIO_clear_retry_flags(bio);
  if (size <= 0) return 0;
  auto count = static_cast<std::size_t>(size);
  if (outgoing.size() + count > kHandshakeOutputMax) {
    BIO_set_retry_write(bio);
    return -1;
  }
  outgoing.make_space(count);
  std::memcpy(outgoing.space().data(), from, count);
  outgoing.filled(count);
  return size;
}

long TlsBuffers::control(bio_st*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

bio_st* TlsBuffers::make_bio() {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "vortex wire");
    CHECK(made != nullptr && BIO_meth_set_read(made, read) == 1 && BIO_meth_set_write(made, write) == 1 &&
          BIO_meth_set_ctrl(made, control) == 1);
    return made;
  }();
  BIO* bio = BIO_new(method);
  CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  return bio;
}

MutableBytes TlsBuffers::receive_space(std::size_t wanted) {
  const std::size_t of_reader = std::bit_ceil(std::clamp(wanted, WireBuffer::kIdle, WireBuffer::kBulk));
  const bool between_messages = incoming.size() == 0 && !filled_;
  if (of_reader > receive_size_ || (between_messages && receive_size_ > kKeptBytesMax)) receive_size_ = of_reader;
  if (incoming.size() == 0 && incoming.capacity() != receive_size_) incoming.resize(receive_size_);
  // The rest of an incomplete record must fit.
  std::size_t held = incoming.size();
  std::size_t needed = held == 0 ? receive_size_ : std::max(receive_size_, kTlsRecordMax);
  incoming.make_space(needed - std::min(needed - 1, held));
  return incoming.space();
}

void TlsBuffers::received(std::size_t size) {
  filled_ = size == incoming.free_space();
  incoming.filled(size);
  small_reads_ = size < WireBuffer::kIdle ? small_reads_ + 1 : 0;
  if (filled_) receive_size_ = std::min(WireBuffer::kBulk, 4 * std::max(receive_size_, WireBuffer::kIdle));
  if (small_reads_ >= kSmallOnes) receive_size_ = WireBuffer::kIdle;
}

void TlsBuffers::prepare_send(std::size_t plain) {
  std::size_t records = (plain + kTlsPlainMax - 1) / kTlsPlainMax;
  // There may be a KeyUpdate in front.
  std::size_t needed = std::min(WireBuffer::kBulk, plain + (records + 1) * kTlsOverhead + kTlsOverhead);
  if (needed > WireBuffer::kIdle) {
    small_writes_ = 0;
    if (outgoing.capacity() < needed) outgoing.resize(needed);
    return;
  }
  ++small_writes_;
  bool too_large = outgoing.capacity() > WireBuffer::kIdle && small_writes_ >= kSmallOnes;
  if (outgoing.capacity() < WireBuffer::kIdle || too_large) outgoing.resize(WireBuffer::kIdle);
}

void TlsBuffers::end_send() {
  if (outgoing.capacity() > kKeptBytesMax) outgoing.resize(WireBuffer::kIdle);
}

}  // namespace vnetfs::net
