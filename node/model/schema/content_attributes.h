// Extended attributes that describe the content of a file, and are valid for no other one: its encoding for S3, and the
// metadata of the client that stored it, such as an MD5 or the time of the original.
//
// The node removes them when the content changes. But programs copy attributes from one file to another, as editors do
// when they save; so the first attribute names the content that all of them describe.
#pragma once

#include <algorithm>

#include "node/model/schema/xattrs.h"

namespace vnetfs::node {

// The inner ETag of that content, a space, and its ETag for S3. A copy keeps at least one of them.
inline constexpr std::string_view kDescribedAttribute = "user.s3.described";
// This attribute names a storage class in the spelling of S3. If the cluster has this class, it applies instead of
// those of the directory.
inline constexpr std::string_view kStorageClassAttribute = "user.s3.x-amz-storage-class";

inline bool describes_content(const Xattr& xattr) {
  return xattr.name == kDescribedAttribute || xattr.name == kStorageClassAttribute ||
         xattr.name == "user.s3.content-encoding" || xattr.name.starts_with("user.s3.x-amz-meta-");
}

inline std::string own_class_of(const Inode& file) {
  const auto found = std::ranges::find(file.attributes.xattrs, kStorageClassAttribute, &Xattr::name);
  return found == file.attributes.xattrs.end() ? std::string() : class_of_s3(as_text(found->value));
}

inline bool needs_customer_key(const Inode& file) {
  return file.attributes.object && !file.attributes.object->encryption.empty();
}

// A program would take the ciphertext for the content, and a change would make all of it unreadable.
inline Status check_plaintext(const Inode& file) {
  if (!needs_customer_key(file)) return {};
  return Error(Code::permission_denied, Reason::customer_key,
               "the file is encrypted with the key of an S3 client (SSE-C); use S3 with that key");
}

// The attributes without those that describe another content.
inline std::vector<Xattr> valid_xattrs(const Inode& file) {
  std::vector<Xattr> xattrs = file.attributes.xattrs;
  const auto named = std::ranges::find(xattrs, kDescribedAttribute, &Xattr::name);
  const std::optional<ObjectInfo>& object = file.attributes.object;
  if (named == xattrs.end() || as_text(named->value).starts_with(to_hex(file.etag))) return xattrs;
  if (!object || !as_text(named->value).ends_with(" " + object->etag)) std::erase_if(xattrs, describes_content);
  return xattrs;
}

}  // namespace vnetfs::node
