// Extended attributes that describe the content of a file, and are valid for no other one: its ETag, checksum, parts
// and encoding for S3, and the metadata of the client that stored it, such as an MD5 or the time of the original.
//
// The node removes them when the content changes. But programs copy attributes from one file to another, as editors do
// when they save; so the first attribute names the inner ETag of the content that all of them describe.
#pragma once

#include <algorithm>

#include "node/model/schema/xattrs.h"

namespace vnetfs::node {

// The inner ETag, a space, and the ETag for S3. Empty if the content has changed since it was described.
inline constexpr std::string_view kEtagAttribute = "user.s3.etag";
inline constexpr std::string_view kChecksumAttribute = "user.s3.checksum", kPartsAttribute = "user.s3.parts";
// Of a content that is encrypted with the key of an S3 client (docs/formats/sse-c.md).
inline constexpr std::string_view kSseCAttribute = "user.s3.sse-c";
// As S3 writes it. If the cluster has this class, it applies instead of those of the directory.
inline constexpr std::string_view kStorageClassAttribute = "user.s3.x-amz-storage-class";
// In place of the inner ETag, which depends on the division into chunks: the content that is stored with the attribute.
inline constexpr std::string_view kAccompanyingContent = "*";

inline bool describes_content(const Xattr& xattr) {
  return xattr.name == kEtagAttribute || xattr.name == kChecksumAttribute || xattr.name == kPartsAttribute ||
         xattr.name == kSseCAttribute || xattr.name == kStorageClassAttribute ||
         xattr.name == "user.s3.content-encoding" || xattr.name.starts_with("user.s3.x-amz-meta-");
}

inline std::string own_class_of(const Inode& file) {
  const auto found = std::ranges::find(file.attributes.xattrs, kStorageClassAttribute, &Xattr::name);
  return found == file.attributes.xattrs.end() ? std::string() : class_of_s3(as_text(found->value));
}

inline bool needs_customer_key(const Inode& file) {
  const std::vector<Xattr>& xattrs = file.attributes.xattrs;
  if (std::ranges::count(xattrs, kSseCAttribute, &Xattr::name) == 0) return false;
  const auto etag = std::ranges::find(xattrs, kEtagAttribute, &Xattr::name);
  return etag != xattrs.end() && as_text(etag->value).starts_with(to_hex(file.etag) + " ");
}

// A program would take the ciphertext for the content, and a change would make all of it unreadable.
inline Status check_plaintext(const Inode& file) {
  if (!needs_customer_key(file)) return {};
  return Error(Code::permission_denied, Reason::customer_key,
               "the file is encrypted with the key of an S3 client (SSE-C); use S3 with that key");
}

inline void forget_description(std::vector<Xattr>& xattrs) {
  std::erase_if(xattrs, [](const Xattr& xattr) { return describes_content(xattr) && xattr.name != kEtagAttribute; });
  const auto etag = std::ranges::find(xattrs, kEtagAttribute, &Xattr::name);
  if (etag != xattrs.end()) etag->value.clear();
}

// A description of the content `from` now names the content `to`. One of any other content than these is forgotten.
inline void move_description(std::vector<Xattr>& xattrs, std::string_view from, std::string_view to) {
  const auto etag = std::ranges::find(xattrs, kEtagAttribute, &Xattr::name);
  if (etag == xattrs.end() || etag->value.empty()) return;
  const std::string_view text = as_text(etag->value), named = text.substr(0, text.find(' '));
  if (named != from && named != to) return forget_description(xattrs);
  etag->value = to_vector(as_bytes(std::string(to).append(text.substr(named.size()))));
}

// The attributes without those that describe another content.
inline std::vector<Xattr> valid_xattrs(const Inode& file) {
  std::vector<Xattr> xattrs = file.attributes.xattrs;
  const std::string content = to_hex(file.etag);
  move_description(xattrs, content, content);
  return xattrs;
}

// The attributes to store with a copy of the content.
inline std::vector<Xattr> xattrs_for_copy(const Inode& file) {
  std::vector<Xattr> xattrs = valid_xattrs(file);
  move_description(xattrs, to_hex(file.etag), kAccompanyingContent);
  return xattrs;
}

// For a file that has just got its content.
inline void attach_description(Inode& file) {
  move_description(file.attributes.xattrs, kAccompanyingContent, to_hex(file.etag));
}

}  // namespace vnetfs::node
