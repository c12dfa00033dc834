// TLS 1.3 over any connection, real or simulated. The peer is authenticated by its certificate, all data is encrypted,
// and a truncated stream is distinguished from a finished one.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <span>

#include "base/check.h"
#include "base/network.h"
#include "net/tls_buffers.h"
#include "net/tls_context.h"

namespace vnetfs::net {

enum class TlsSide { client, server };

// One read and one write may be in progress at the same time. A cancelled read loses nothing; a cancelled or failed
// write breaks the stream.
class TlsStream final : public Connection {
 public:
  // `already_read` are the bytes that were read from the connection to detect TLS. The context is used during the
  // handshake only.
  TlsStream(const TlsContext& context, std::unique_ptr<Connection> inner, TlsSide side,
            std::optional<NodeId> expected = std::nullopt, ByteView already_read = {});

  // Call it first. `unauthenticated` if the certificate is rejected, `bad_message` if the peer does not speak TLS 1.3,
  // `too_large` if the handshake is too long. The peer has been sent an alert with the reason; close the stream then.
  Task<Status> handshake();

  // Limits the encrypted bytes that may still be received, approximately; then reads fail with `too_large`. Used until
  // the peer has authenticated.
  void limit_reading(std::size_t bytes) { receive_limit_ = bytes; }
  static constexpr std::size_t kUnlimited = ~std::size_t(0);

  // The peer's id, proven by the handshake; nothing for an anonymous client.
  const std::optional<NodeId>& peer_id() const { return peer_.id; }
  // A value that both ends of this connection share with no other connection (similar to RFC 9266, with a different
  // label).
  Id channel_binding() const {
    CHECK(established_);
    return binding_;
  }

  // `end_of_stream` only if the peer has finished; `closed` if the stream was truncated.
  Task<Result<std::size_t>> read_some(MutableBytes into) override;
  Task<Status> write(std::span<const ByteView> pieces) override;
  bool writes_now() const override { return inner_->writes_now(); }
  // If the connection accepts only a part of the records, their last byte is reported as not written, so that write()
  // is called and sends the rest.
  std::size_t write_now(std::span<const ByteView> pieces) override;
  Pool* transfer_threads() const override { return inner_->transfer_threads(); }
  std::size_t read_now(MutableBytes into) override;
  // Tells the peer that no more data follows. The last call of a writer.
  Task<Status> finish();
  // Without a notice: the peer sees a truncated stream unless finish() was called.
  void close() override;
  Address peer() const override { return inner_->peer(); }
  Address local() const override { return inner_->local(); }

  // Keys are replaced after this many records, far below the limit of AES-GCM (RFC 8446, 5.5).
  static constexpr std::uint64_t kRecordsPerKey = std::uint64_t(1) << 23;
  void renew_keys_after(std::uint64_t records) { records_per_key_ = records; }

 private:
  // The remaining pieces of a write.
  class Source;

  void establish();
  Task<Status> fetch(std::size_t wanted = 0);
  void received(std::size_t size);
  std::size_t take_plain(MutableBytes into);
  std::size_t decrypt(MutableBytes into);
  Result<std::size_t> open_record(ByteView record, MutableBytes into);
  Status handle_notice(TlsContent content, ByteView bytes);
  void seal(TlsContent content, std::span<const ByteView> pieces);
  void renew_key();
  void encrypt(Source& source);
  Task<Status> write_all(Source source);
  Task<Status> flush();
  bool can_write() const { return established_ && !writing_ && !write_broken_ && !finished_; }
  // Stores the error and returns it.
  const Error& fail(Error error);
  Error handshake_error() const;

  std::unique_ptr<Connection> inner_;
  const TlsSide side_;
  TlsBuffers buffers_;
  TlsPeer peer_;
  std::unique_ptr<ssl_st, void (*)(ssl_st*)> ssl_;  // used during the handshake only
  std::optional<TlsKey> sealing_, opening_;
  Id binding_;
  ByteVector plain_;               // the rest of a decrypted record that did not fit the reader's buffer
  std::size_t plain_at_ = 0;       // bytes of it that were read
  std::optional<Error> failure_;   // permanent
  std::optional<Error> read_end_;  // the peer has finished
  int empty_records_ = 0;          // consecutive records without data
  std::size_t receive_limit_ = kUnlimited;
  std::uint64_t records_per_key_ = kRecordsPerKey;
  bool established_ = false;
  // The peer has requested a new key from us. The only state that reads and writes share.
  std::atomic<bool> key_update_requested_ = false;
  bool writing_ = false;
  bool write_broken_ = false;
  bool finished_ = false;
  bool last_byte_sealed_ = false;  // by write_now(), which could not send it; write() is called with this byte first
};

}  // namespace vnetfs::net
