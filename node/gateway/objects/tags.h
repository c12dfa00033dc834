// Tags of objects and buckets, kept as an extended attribute in the form of a URL's query: "colour=red&size=10".
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "node/gateway/http/http_message.h"
#include "node/model/schema/inode.h"

namespace vnetfs::gateway {

inline constexpr std::string_view kTagsAttribute = "user.s3.tags";
inline constexpr std::size_t kObjectTagsMax = 10, kBucketTagsMax = 50;

// Fails with `invalid_argument` if there are more than `max`, if one is too long, or if two have the same name.
Status check_tags(const HttpFields& tags, std::size_t max);
// Reads the header x-amz-tagging of an object. Fails with `invalid_argument`.
Result<HttpFields> tags_in_header(std::string_view header);
// Sorted by name.
std::string tags_text(HttpFields tags);
// Empty if there are none.
HttpFields tags_of(const std::vector<node::Xattr>& attributes);

}  // namespace vnetfs::gateway
