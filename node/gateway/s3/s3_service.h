// S3 for clients that sign their requests or forms with an access key, and for readers of public buckets.
#pragma once

#include "base/hmac_key.h"
#include "base/lru_cache.h"
#include "base/metrics.h"
#include "node/gateway/http/key_clients.h"
#include "node/gateway/s3/s3_request.h"
#include "node/gateway/s3/virtual_host.h"
#include "node/gateway/s3/website.h"

namespace vnetfs::gateway {

class S3Service {
 public:
  // The arguments must outlive it. `domain`: its subdomains are buckets; may be empty.
  S3Service(Env& env, Metrics& metrics, KeyClients& keys, SharedLimit& memory, BucketCache& buckets,
            std::string domain);
  Task<void> serve(HttpConnection& http);
  // Serves a request without credentials if a public bucket permits it. Otherwise returns false, and sends nothing.
  Task<bool> serve_if_public(HttpConnection& http);
  Task<void> serve_website(HttpConnection& http, WebsiteAddress address);
  // The bucket of the request for the key that it names. The signature is not verified: a preflight has no valid one.
  Task<std::string> claimed_bucket(HttpConnection& http);
  // Whether the request uploads an object with a form, which contains its signature.
  bool is_form(const HttpRequest& request) const;

 private:
  // What is derived from an access key takes longer to compute than to verify a signature with it.
  struct DerivedKey {
    net::Secret of;
    std::string secret;  // for S3
    std::string scope;
    Id signing;        // the key for this scope
    HmacKey prepared;  // the same
  };
  // Valid until the next call.
  const DerivedKey& derive(const std::string& id, const net::AccessKey& key, const std::string& scope);
  // A request, and who has proven to make it.
  struct Call;
  using Handler = std::function<Task<Reply>(S3Request&)>;
  Task<Reply> answer_signed(HttpConnection& http);
  Task<Reply> answer_signed_v2(HttpConnection& http);
  Task<Reply> answer_form(HttpConnection& http);
  Task<Reply> answer_anonymous(HttpConnection& http);
  Call call_in(HttpConnection& http) const;
  // Runs the call if rules or policies permit it.
  Task<Reply> perform(Call call);
  Task<Reply> run(Call& call, const Authorization& authorization);
  Task<Reply> run_anonymously(Call& call, const Authorization& authorization);
  Task<void> send(HttpConnection& http, Reply reply);

  Env& env_;
  KeyClients& keys_;
  SharedLimit& memory_;
  BucketCache& buckets_;
  const std::string domain_;
  SyncMetadata sync_metadata_;
  Counter& denials_;
  static constexpr std::size_t kDerivedMax = 16 * 1024;
  LruCache<std::string, DerivedKey> derived_{kDerivedMax};  // by the id of the access key
};

}  // namespace vnetfs::gateway
