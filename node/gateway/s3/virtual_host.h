// Which bucket and object a request is for: http://alpha:8080/photos/moon.jpg, or, with a domain for buckets,
// http://photos.s3.example.org/moon.jpg.
#pragma once

#include <string>

#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

struct ObjectName {
  std::string bucket, key;  // may be empty
};

// `domain`: its subdomains are buckets; may be empty.
ObjectName object_in(const HttpRequest& request, const std::string& domain);
// The bucket that the name of the host contains; empty if there is none.
std::string bucket_of_host(const HttpRequest& request, const std::string& domain);
// Whether the request is meant for an object although `name` has no key, or for a bucket although `name` has none. That
// happens if the client puts the bucket into a host name that is not in the domain.
bool is_misaddressed(const HttpRequest& request, const ObjectName& name);
// Some requests are valid in both styles, and do harm if they are misread. For these, the first label of the host name,
// which may be the bucket that the client means. Otherwise empty.
std::string suspected_bucket(const HttpRequest& request, const ObjectName& name);
inline constexpr const char* kMisaddressedHint =
    "the path of this request lacks the bucket or the key. If the client uses virtual-hosted style "
    "(BUCKET.HOST/KEY), switch it to path style (forcePathStyle), or start the nodes with --http-domain";

}  // namespace vnetfs::gateway
