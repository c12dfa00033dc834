// Serves the public objects of a bucket as a website: with index pages, an error page and redirects. Its scripts run,
// but never with the origin of the console.
#pragma once

#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

struct WebsiteAddress {
  std::string bucket;  // "NAME" or "TENANT:NAME"
  std::string root;    // the path before "/KEY"; empty on a host of its own
};

// For the hosts [TENANT_]BUCKET.DOMAIN, and for /_/sites/BUCKET/ unless the host is that of a bucket.
std::optional<WebsiteAddress> website_in(const HttpRequest& request, const std::string& domain, bool host_of_bucket);

// Runs the handler if everyone may fetch the object.
using WithPublicObject = std::function<Task<Reply>(std::string key, std::function<Task<Reply>(S3Request&)> handler)>;
Task<Reply> answer_website(HttpConnection& http, BucketCache& buckets, WebsiteAddress address,
                           WithPublicObject with_object);

}  // namespace vnetfs::gateway
