// TLS 1.3 records (RFC 8446, section 5) after the handshake, for one direction. Data is encrypted and decrypted between
// the caller's buffers, without copies in between.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

#include "base/bytes.h"
#include "base/result.h"

struct evp_cipher_ctx_st;

namespace vnetfs::net {

enum class TlsContent : std::uint8_t { alert = 21, handshake = 22, data = 23 };

inline constexpr std::size_t kTlsPlainMax = 16 * 1024;
inline constexpr std::size_t kTlsHeader = 5;
inline constexpr std::size_t kTlsTag = 16;
// The overhead of a record that we write: header, content type and tag.
inline constexpr std::size_t kTlsOverhead = kTlsHeader + 1 + kTlsTag;
// The maximum size of a received record.
inline constexpr std::size_t kTlsRecordMax = kTlsHeader + kTlsPlainMax + 256;

// The traffic secret of one direction; wiped when destroyed.
struct TlsSecret {
  std::array<std::uint8_t, 48> bytes{};
  std::size_t size = 0;

  TlsSecret() = default;
  TlsSecret(const TlsSecret&) = default;
  TlsSecret& operator=(const TlsSecret&) = default;
  ~TlsSecret();
};

// The key of one direction, derived from its secret: AES-128-GCM for secrets of 32 bytes, AES-256-GCM for 48 bytes.
class TlsKey {
 public:
  enum class Use { seal, open };
  TlsKey(Use use, const TlsSecret& secret);

  // Changes to the next key, as after a KeyUpdate.
  void renew();
  std::uint64_t records() const { return sequence_; }

  // Writes a record with the pieces, at most kTlsPlainMax bytes in total, to `out`, which must have room for them and
  // for kTlsOverhead. Returns its size.
  std::size_t seal(TlsContent content, std::span<const ByteView> pieces, std::uint8_t* out);

  struct Opened {
    TlsContent content;
    std::size_t size;
  };
  // Decrypts a complete record to `into`, which must have room for the record without kTlsHeader and kTlsTag. The data
  // is only valid if this succeeds; it is wiped if the record was modified.
  Result<Opened> open(ByteView record, std::uint8_t* into);

 private:
  void derive();
  std::array<std::uint8_t, 12> next_nonce();
  void begin(ByteView header);
  std::uint8_t* update(ByteView from, std::uint8_t* out);

  const Use use_;
  TlsSecret secret_;
  std::unique_ptr<evp_cipher_ctx_st, void (*)(evp_cipher_ctx_st*)> context_;
  std::array<std::uint8_t, 12> iv_{};
  std::uint64_t sequence_ = 0;  // number of the next record under this key
};

// The size of the first record in `bytes`; 0 if its header is incomplete. `bad_message` if such a record is not allowed
// after the handshake.
Result<std::size_t> tls_record_size(ByteView bytes);

// The meaning of a record without data.
struct TlsNotice {
  bool end = false;         // the peer has finished sending
  bool key_update = false;  // the next key applies to all following records
  bool update_requested = false;
};
// `bad_message` for everything that must end the connection: alerts from the peer, unexpected messages and incomplete
// ones.
Result<TlsNotice> parse_tls_notice(TlsContent content, ByteView bytes);

// Messages that we send.
inline constexpr std::array<std::uint8_t, 2> kTlsCloseNotify = {1, 0};
inline constexpr std::array<std::uint8_t, 5> kTlsKeyUpdate = {24, 0, 0, 1, 0};  // requests no update from the peer

}  // namespace vnetfs::net
