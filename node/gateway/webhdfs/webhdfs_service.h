// WebHDFS, the protocol of Hadoop's webhdfs:// file system: authenticates a request, and passes it to its operation.
#pragma once

#include "node/gateway/http/authentication.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/s3/bucket_cache.h"
#include "node/gateway/webhdfs/retry_cache.h"

namespace vnetfs::gateway::webhdfs {

// Requests without the parameter `op` still reach a directory /webhdfs.
bool is_request(const HttpRequest& request);

class Service {
 public:
  // The arguments must outlive it.
  Service(KeyClients& keys, SharedLimit& memory, BucketCache& buckets)
      : keys_(keys), memory_(memory), buckets_(buckets) {}
  Task<void> serve(HttpConnection& http);
  void keep_retry_cache(CommitRecords commit) { commit_ = std::move(commit); }

 private:
  Task<Result<Reply>> answer(HttpConnection& http, std::string path, RetryCacheEntry& retries);
  // `delegation`: the token of the request; may be empty.
  Task<Result<Authenticated>> authenticate(HttpConnection& http, std::string delegation);

  KeyClients& keys_;
  SharedLimit& memory_;
  BucketCache& buckets_;
  CommitRecords commit_;
};

}  // namespace vnetfs::gateway::webhdfs
