// Which bucket and object a request is for: http://alpha:8080/photos/moon.jpg, or, with a domain for buckets,
// http://photos.s3.example.org/moon.jpg.
#pragma once

#include <string>

#include "node/http/http_message.h"

namespace vnetfs::gateway {

struct ObjectName {
  std::string bucket, key;  // may be empty
};

// `domain`: its subdomains are buckets; may be empty.
ObjectName object_in(const HttpRequest& request, const std::string& domain);
// The bucket that the name of the host contains; empty if there is none.
std::string bucket_of_host(const HttpRequest& request, const std::string& domain);

}  // namespace vnetfs::gateway
