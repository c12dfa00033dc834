// TLS for HTTP, with certificates in PEM files. (Nodes among each other use net/tls_stream.h.)
#pragma once

#include <memory>
#include <string>

#include "base/network.h"
#include "base/semaphore.h"

struct bio_st;
struct ssl_ctx_st;
struct ssl_st;

namespace vnetfs::http {

class TlsCertificate {
 public:
  // `chain`: the file with the certificate and those that lead to its issuer. Fails with `bad_config`.
  static Result<std::shared_ptr<const TlsCertificate>> load(const std::string& chain, const std::string& key);
  // For a client: the authorities in this file, or those of the system if the name is empty. Fails with `bad_config`.
  static Result<std::shared_ptr<const TlsCertificate>> trust(const std::string& authorities);
  // The same with the content of such a file.
  static Result<std::shared_ptr<const TlsCertificate>> trust_pem(const std::string& text);
  ssl_ctx_st* context() const { return context_.get(); }

 private:
  TlsCertificate();
  std::unique_ptr<ssl_ctx_st, void (*)(ssl_ctx_st*)> context_;
};

// One end of a connection. At a server, the first read makes the handshake.
class HttpsStream final : public Connection {
 public:
  HttpsStream(Loop& loop, const TlsCertificate& certificate, std::unique_ptr<Connection> inner);
  // Makes the handshake of a client, and verifies that the server's certificate is valid for this name or address.
  Task<Status> connect(std::string host);

  Task<Result<std::size_t>> read_some(MutableBytes into) override;
  Task<Status> write(std::span<const ByteView> pieces) override;
  std::uint64_t bytes_delivered() const override { return inner_->bytes_delivered(); }
  void close() override;
  Address peer() const override { return inner_->peer(); }
  Address local() const override { return inner_->local(); }

 private:
  // Sends what is encrypted. Reading can make it necessary, too.
  Task<Status> flush();
  Task<Status> receive();

  const std::unique_ptr<Connection> inner_;
  std::unique_ptr<ssl_st, void (*)(ssl_st*)> ssl_;
  bio_st* received_;  // encrypted bytes; owned by ssl_, like the next one
  bio_st* to_send_;
  ByteVector reading_, writing_;
  Semaphore sender_;  // one task
};

}  // namespace vnetfs::http
