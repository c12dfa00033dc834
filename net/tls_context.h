// The certificate and settings that all TLS connections of a node share.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "net/identity.h"
#include "net/tls_records.h"

struct ssl_ctx_st;
struct ssl_st;

namespace vnetfs::net {

// TLS 1.3 only, with X25519, Ed25519 certificates and AES-GCM; no tickets, early data or session cache.
class TlsContext {
 public:
  // Uses a self-signed certificate, which is always the same for the same key.
  explicit TlsContext(const Identity& identity);
  // For clients without an identity.
  static TlsContext anonymous();

  ssl_ctx_st* handle() const { return context_.get(); }

 private:
  TlsContext();
  std::unique_ptr<ssl_ctx_st, void (*)(ssl_ctx_st*)> context_;
};

// What the peer's certificate must prove, and the results of the handshake. Attached to the SSL object as application
// data.
struct TlsPeer {
  std::optional<NodeId> expected;          // set by the connecting side if it knows the id
  std::optional<NodeId> id;                // nothing if the peer is anonymous
  std::string refusal;                     // why the certificate was rejected
  TlsSecret client_secret, server_secret;  // traffic secrets after the handshake
};

}  // namespace vnetfs::net
