#include "net/secure_handshaker.h"

#include <array>

#include "net/tls_stream.h"

namespace vnetfs::net {

namespace {
// The first byte of a TLS handshake record. Without TLS, the first byte is that of kHelloMagic.
constexpr std::uint8_t kTlsFirstByte = 0x16;
static_assert((kHelloMagic & 0xff) != kTlsFirstByte);

// The Hello messages must fit this many encrypted bytes, however they are split into records.
constexpr std::size_t kHelloReadMax = 32 * kKiB;

HelloStream over_tls(TlsStream& stream) { return {stream, stream.channel_binding(), stream.peer_id()}; }

struct CloseUnlessKept {
  Connection* stream;
  ~CloseUnlessKept() {
    if (stream != nullptr) stream->close();
  }
  AuthenticatedConnection keep(std::unique_ptr<Connection> owned, PeerInfo peer, bool encrypted) {
    stream = nullptr;
    peer.encrypted = encrypted;
    peer.address = owned->peer();
    return {std::move(owned), std::move(peer)};
  }
};
}  // namespace

SecureHandshaker::SecureHandshaker(Random& random, LocalEndpoint local, Credentials& credentials,
                                   PresentedCredential presented)
    : random_(random), local_(std::move(local)), credentials_(credentials), presented_(std::move(presented)) {}

const TlsContext& SecureHandshaker::tls() {
  if (!tls_) tls_.emplace(local_.identity ? TlsContext(*local_.identity) : TlsContext::anonymous());
  return *tls_;
}

Task<Result<AuthenticatedConnection>> SecureHandshaker::as_client(std::unique_ptr<Connection> connection,
                                                                  std::optional<NodeId> expected, Purpose purpose) {
  PresentedCredential presented = presented_;
  bool encrypted =
      (local_.transport == Transport::tls && !connection->is_private()) || needs_encryption(presented.credential_kind);
  if (!encrypted) {
    CloseUnlessKept guard{connection.get()};
    HelloStream over{*connection};
    auto peer = co_await initiate_hello(random_, local_, credentials_, std::move(presented), over, expected, purpose);
    if (!peer.ok()) co_return std::move(peer).error();
    co_return guard.keep(std::move(connection), std::move(*peer), false);
  }
  auto stream = std::make_unique<TlsStream>(tls(), std::move(connection), TlsSide::client, expected);
  CloseUnlessKept guard{stream.get()};
  const Status secured = co_await stream->handshake();
  // Another node may have the address now. A client has not shown its key yet, and can ask elsewhere.
  if (secured.is(Code::unauthenticated) && expected && presented.credential_kind == CredentialKind::access_key)
    co_return Error(Code::unreachable, std::string(secured.error().message()));
  if (!secured.ok()) co_return secured.error();
  stream->limit_reading(kHelloReadMax);
  HelloStream over = over_tls(*stream);
  auto peer = co_await initiate_hello(random_, local_, credentials_, std::move(presented), over, expected, purpose);
  if (!peer.ok()) co_return std::move(peer).error();
  stream->limit_reading(TlsStream::kUnlimited);
  co_return guard.keep(std::move(stream), std::move(*peer), true);
}

Task<Result<AuthenticatedConnection>> SecureHandshaker::as_server(std::unique_ptr<Connection> connection) {
  CloseUnlessKept guard{connection.get()};
  std::array<std::uint8_t, 1> first;
  auto size = co_await connection->read_some(first);
  if (size.is(Code::end_of_stream)) co_return Error(Code::closed, "the peer disconnected before the handshake");
  if (!size.ok()) co_return std::move(size).error();
  if (first[0] == kTlsFirstByte) {
    guard.stream = nullptr;
    co_return co_await accept_tls(std::move(connection), first[0]);
  }
  HelloStream over{.stream = *connection, .first = first[0]};
  CO_ASSIGN_OR_RETURN(PeerInfo peer, co_await accept_hello(random_, local_, credentials_, over));
  co_return guard.keep(std::move(connection), std::move(peer), false);
}

Task<Result<AuthenticatedConnection>> SecureHandshaker::accept_tls(std::unique_ptr<Connection> connection,
                                                                   std::uint8_t first) {
  ByteView already_read(&first, 1);
  auto stream = std::make_unique<TlsStream>(tls(), std::move(connection), TlsSide::server, std::nullopt, already_read);
  CloseUnlessKept guard{stream.get()};
  CO_RETURN_IF_ERROR(co_await stream->handshake());
  stream->limit_reading(kHelloReadMax);
  HelloStream over = over_tls(*stream);
  auto peer = co_await accept_hello(random_, local_, credentials_, over);
  if (!peer.ok()) {
    // close_notify marks the refusal as complete. It does not matter whether it arrives.
    Status told = co_await stream->finish();
    co_return std::move(peer).error();
  }
  stream->limit_reading(TlsStream::kUnlimited);
  co_return guard.keep(std::move(stream), std::move(*peer), true);
}

}  // namespace vnetfs::net
