// What S3 stores with an object, in the attributes of its file.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/encrypted_layout.h"
#include "node/gateway/objects/object_checksum.h"
#include "node/model/protocol/object_row.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::gateway {

// True for standard headers that are kept with an object, such as "content-type".
bool is_stored_header(std::string_view name);
inline constexpr std::string_view kStorageClassHeader = "x-amz-storage-class", kStandardClass = "STANDARD";
// The class that a client or a lifecycle rule has given the object.
std::string storage_class_of(const node::Inode& file);
std::string_view storage_class_of(const node::ObjectRow& object);
// The attributes for the headers of a request that are kept with an object, sorted by name. `too_large` if there are
// too many, and `invalid_argument` if its tags are malformed.
Result<std::vector<node::Xattr>> metadata_in(const HttpRequest& request);
// Marks an object that everyone may read if its bucket permits that: "public-read".
inline constexpr std::string_view kAclAttribute = "user.s3.acl";
// An attribute with a text, and the text of one; empty if there is no such attribute.
node::Xattr text_attribute(std::string_view name, std::string_view text);
std::string_view text_in(const std::vector<node::Xattr>& attributes, std::string_view name);

// What clients of S3 know about the content of an object.
struct ContentLabels {
  std::string etag;  // without quotes
  std::optional<ObjectChecksum> checksum;
  std::string parts;       // as parts_text() returns them; empty if it was stored in one piece
  std::string encryption;  // the text of its EncryptedLayout; empty without SSE-C
};
// Sets the labels of the content that is stored with these attributes, and has this inner ETag.
void set_labels(node::Attributes& attributes, const chunker::Etag& content, const ContentLabels& labels);
// Adds the attribute, or replaces the one with the same name.
void set_attribute(std::vector<node::Xattr>& attributes, node::Xattr attribute);

// Without quotes: the MD5 of an object that was stored in one piece. A file that was changed by other means has another
// ETag, with a hyphen, so that clients do not take it for an MD5.
std::string etag_of(const node::Inode& file);
void append_etag(const node::ObjectRow& object, std::string& to);
// True for such a file and its copies.
bool has_derived_etag(const node::Inode& file);
// Whether the file was stored over HTTP, with this content or an earlier one.
bool was_object(const node::Inode& file);
std::optional<ObjectChecksum> checksum_of(const node::Inode& file);
ContentLabels labels_of(const node::Inode& file);
// Nothing unless the object is encrypted with its client's key.
std::optional<EncryptedLayout> encrypted_layout_of(const node::Inode& file);
// The size for S3, which is that of the plaintext.
std::uint64_t object_size(const node::Inode& file);
std::uint64_t object_size(const node::ObjectRow& object);
// Whether the value of a condition, a list of ETags or "*", contains this one.
bool lists_etag(std::string_view list, const std::string& etag);
// The header fields of a response that describe the file, or only its content.
void describe(const node::Inode& file, HttpResponse& response);
void describe(const ContentLabels& labels, HttpResponse& response);

using node::implied_directory, node::is_implied;

// Tags of objects and buckets, kept as an extended attribute in the form of a URL's query: "colour=red&size=10".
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

// Files that were not stored with a type get one by their name.
void guess_type(const std::string& path, HttpResponse& response);

}  // namespace vnetfs::gateway
