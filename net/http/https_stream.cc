#include "net/http/https_stream.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <array>

#include "base/limits.h"

namespace vnetfs::http {

namespace {

constexpr std::size_t kTlsBuffer = 64 * kKiB;
// Encrypted before it is sent.
constexpr std::size_t kTlsWriteAtOnce = 256 * kKiB;
constexpr std::string_view kHttp11 = "\x08http/1.1";

std::string tls_error() {
  std::array<char, 256> text{};
  ERR_error_string_n(ERR_get_error(), text.data(), text.size());
  ERR_clear_error();
  return text.data();
}

// The protocol inside TLS: the only one, if the client offers any.
int select_protocol(SSL*, const unsigned char** out, unsigned char* size, const unsigned char* offered, unsigned length,
                    void*) {
  const auto* own = reinterpret_cast<const unsigned char*>(kHttp11.data());
  const int found = SSL_select_next_proto(const_cast<unsigned char**>(out), size, own,
                                          static_cast<unsigned>(kHttp11.size()), offered, length);
  return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

}  // namespace

TlsCertificate::TlsCertificate() : context_(SSL_CTX_new(TLS_method()), SSL_CTX_free) {
  CHECK(context_ != nullptr);
  CHECK(SSL_CTX_set_min_proto_version(context_.get(), TLS1_2_VERSION) == 1);
  SSL_CTX_set_options(context_.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_alpn_select_cb(context_.get(), select_protocol, nullptr);
}

Result<std::shared_ptr<const TlsCertificate>> TlsCertificate::load(const std::string& chain, const std::string& key) {
  std::shared_ptr<TlsCertificate> certificate(new TlsCertificate());
  SSL_CTX* context = certificate->context();
  if (SSL_CTX_use_certificate_chain_file(context, chain.c_str()) != 1)
    return Error(Code::bad_config, "cannot use the certificate in " + chain + ": " + tls_error());
  if (SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1)
    return Error(Code::bad_config, "cannot use the key in " + key + " for this certificate: " + tls_error());
  return std::shared_ptr<const TlsCertificate>(std::move(certificate));
}

Result<std::shared_ptr<const TlsCertificate>> TlsCertificate::trust(const std::string& authorities) {
  std::shared_ptr<TlsCertificate> trusted(new TlsCertificate());
  const int loaded = authorities.empty() ? SSL_CTX_set_default_verify_paths(trusted->context())
                                         : SSL_CTX_load_verify_file(trusted->context(), authorities.c_str());
  if (loaded != 1) return Error(Code::bad_config, "cannot use the certificates in " + authorities + ": " + tls_error());
  return std::shared_ptr<const TlsCertificate>(std::move(trusted));
}

Result<std::shared_ptr<const TlsCertificate>> TlsCertificate::trust_pem(const std::string& text) {
  std::shared_ptr<TlsCertificate> trusted(new TlsCertificate());
  const std::unique_ptr<BIO, int (*)(BIO*)> input(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())),
                                                  BIO_free);
  int added = 0;
  char no_password[] = "";
  while (X509* certificate = PEM_read_bio_X509(input.get(), nullptr, nullptr, no_password)) {
    added += X509_STORE_add_cert(SSL_CTX_get_cert_store(trusted->context()), certificate);
    X509_free(certificate);
  }
  ERR_clear_error();
  if (added == 0) return Error(Code::bad_config, "the file of trusted certificates contains none in the format PEM");
  return std::shared_ptr<const TlsCertificate>(std::move(trusted));
}

HttpsStream::HttpsStream(Loop& loop, const TlsCertificate& certificate, std::unique_ptr<Connection> inner)
    : inner_(std::move(inner)),
      ssl_(SSL_new(certificate.context()), SSL_free),
      received_(BIO_new(BIO_s_mem())),
      to_send_(BIO_new(BIO_s_mem())),
      reading_(kTlsBuffer),
      sender_(loop, 1) {
  CHECK(ssl_ && received_ && to_send_);
  BIO_set_mem_eof_return(received_, -1);
  SSL_set_bio(ssl_.get(), received_, to_send_);
  SSL_set_accept_state(ssl_.get());
}

Task<Status> HttpsStream::connect(std::string host) {
  SSL* ssl = ssl_.get();
  SSL_set_connect_state(ssl);
  SSL_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
  const bool numeric = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) == 1;
  if (!numeric && (SSL_set1_host(ssl, host.c_str()) != 1 || SSL_set_tlsext_host_name(ssl, host.data()) != 1))
    co_return Error(Code::invalid_argument, "invalid host name");
  while (true) {
    ERR_clear_error();
    const int reason = SSL_get_error(ssl, SSL_do_handshake(ssl));
    if (const long verdict = SSL_get_verify_result(ssl); verdict != X509_V_OK)
      co_return Error(Code::unauthenticated,
                      std::string("its certificate is not trusted: ") + X509_verify_cert_error_string(verdict));
    if (reason != SSL_ERROR_NONE && reason != SSL_ERROR_WANT_READ)
      co_return Error(Code::closed, "the TLS handshake has failed: " + tls_error());
    CO_RETURN_IF_ERROR(co_await flush());
    if (reason == SSL_ERROR_NONE) co_return Status();
    CO_RETURN_IF_ERROR(co_await receive());
  }
}

Task<Status> HttpsStream::receive() {
  CO_ASSIGN_OR_RETURN(const std::size_t received, co_await inner_->read_some(reading_));
  CHECK(BIO_write(received_, reading_.data(), static_cast<int>(received)) == static_cast<int>(received));
  co_return Status();
}

Task<Result<std::size_t>> HttpsStream::read_some(MutableBytes into) {
  while (true) {
    ERR_clear_error();
    std::size_t count = 0;
    const int done = SSL_read_ex(ssl_.get(), into.data(), into.size(), &count);
    const int reason = SSL_get_error(ssl_.get(), done);
    CO_RETURN_IF_ERROR(co_await flush());
    if (done == 1) co_return count;
    if (reason == SSL_ERROR_ZERO_RETURN) co_return Code::end_of_stream;
    if (reason != SSL_ERROR_WANT_READ) co_return Error(Code::closed, "the peer does not speak TLS correctly");
    CO_RETURN_IF_ERROR(co_await receive());
  }
}

Task<Status> HttpsStream::write(std::span<const ByteView> pieces) {
  for (ByteView piece : pieces) {
    while (!piece.empty()) {
      ERR_clear_error();
      std::size_t written = 0;
      const std::size_t part = std::min(piece.size(), kTlsWriteAtOnce);
      if (SSL_write_ex(ssl_.get(), piece.data(), part, &written) != 1)
        co_return Error(Code::closed, "the connection is not encrypted any more");
      piece = piece.subspan(written);
      if (BIO_ctrl_pending(to_send_) >= kTlsWriteAtOnce) CO_RETURN_IF_ERROR(co_await flush());
    }
  }
  co_return co_await flush();
}

Task<Status> HttpsStream::flush() {
  if (BIO_ctrl_pending(to_send_) == 0) co_return Status();
  CO_ASSIGN_OR_RETURN(Permit permit, co_await sender_.acquire(1));
  while (BIO_ctrl_pending(to_send_) > 0) {
    writing_.resize(BIO_ctrl_pending(to_send_));
    CHECK(BIO_read(to_send_, writing_.data(), static_cast<int>(writing_.size())) == static_cast<int>(writing_.size()));
    const std::array<ByteView, 1> encrypted = {ByteView(writing_)};
    CO_RETURN_IF_ERROR(co_await inner_->write(encrypted));
  }
  co_return Status();
}

void HttpsStream::close() {
  // Tells the client that nothing is missing, if that is possible without waiting.
  if (sender_.used() == 0 && inner_->writes_now() && SSL_is_init_finished(ssl_.get()) == 1) {
    SSL_shutdown(ssl_.get());
    ByteVector notice(BIO_ctrl_pending(to_send_));
    if (!notice.empty()) BIO_read(to_send_, notice.data(), static_cast<int>(notice.size()));
    const std::array<ByteView, 1> pieces = {ByteView(notice)};
    inner_->write_now(pieces);
  }
  inner_->close();
}

}  // namespace vnetfs::http
