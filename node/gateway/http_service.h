// Passes each request to S3, to WebHDFS, to the files for people and scripts, or to the node's own pages below /_/.
#pragma once

#include "base/metrics.h"
#include "node/gateway/http/node_pages.h"
#include "node/gateway/rest_service.h"
#include "node/gateway/s3/bucket_cache.h"
#include "node/gateway/s3/s3_service.h"
#include "node/gateway/webhdfs/webhdfs_service.h"

namespace vnetfs::gateway {

class HttpService {
 public:
  // The arguments must outlive it. `metrics`: of the node. `domain`: its subdomains are buckets; may be empty.
  HttpService(Env& env, Metrics& metrics, KeyClients& keys, BucketCache& buckets, FindFile find, std::string domain,
              std::string website_domain = std::string());
  Task<void> serve(HttpConnection& http);
  // They get all requests below /_/ but those for health and metrics.
  NodePages& add_pages(const MakePages& make, Env& env, KeyClients& keys) {
    pages_ = make(env, keys, memory_, rest_);
    return *pages_;
  }
  void serve_metrics_from(std::function<std::string()> text) { metrics_text_ = std::move(text); }
  // See Node::impairment().
  void learn_impairment_from(std::function<Task<Result<std::string>>()> ask) { impairment_ = std::move(ask); }
  void keep_retry_cache(webhdfs::CommitRecords commit) { webhdfs_.keep_retry_cache(std::move(commit)); }
  SharedLimit& memory() { return memory_; }
  void stop_pages() {
    if (pages_) pages_->stop();
  }

 private:
  Task<void> serve_node_page(HttpConnection& http, std::string_view page);
  // Empty if it is ready.
  Task<std::string> why_not_ready();
  // Answers a browser that asks whether a web page may send a request.
  Task<void> answer_preflight(HttpConnection& http, HttpFields permission);

  std::function<std::string()> metrics_text_;
  std::function<Task<Result<std::string>>()> impairment_;  // may be empty
  BucketCache& buckets_;
  const std::string domain_, website_domain_;
  SharedLimit memory_;
  S3Service s3_;
  RestService rest_;
  webhdfs::Service webhdfs_;
  std::unique_ptr<NodePages> pages_;  // may be null
};

}  // namespace vnetfs::gateway
