// Server-side encryption: with the client's key (SSE-C), or by the encrypted disks of all nodes (SSE-S3).
// The functions that return a reply have succeeded unless it is a refusal.
#pragma once

#include "node/gateway/objects/object_cipher.h"
#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

// The attribute, and its value, that marks an object as stored with SSE-S3.
inline constexpr std::string_view kSseS3Attribute = "user.s3.encryption", kAes256 = "AES256";

// Sets `request.encryption` from the headers, which may be the fields of a form. The response confirms the key.
Reply read_encryption(S3Request& request, const HttpRequest& headers);

// Accepts AES256 if the cluster admits only encrypted nodes.
Reply check_sse_s3(const S3Request& request, std::string_view algorithm);
// Marks a new object if the request or the bucket asks for SSE-S3.
Reply apply_sse_s3(S3Request& request, std::vector<node::Xattr>& metadata);
// The response confirms SSE-S3 if the attributes have that mark.
void confirm_sse_s3(S3Request& request, const std::vector<node::Xattr>& attributes);

// The cipher for a new object; nothing if the request has no key.
std::optional<ObjectCipher> new_cipher(const S3Request& request);
// Requires the right key if there is a layout, and otherwise none.
Reply unlock(const std::optional<SecretKey>& key, const std::optional<EncryptedLayout>& layout,
             std::optional<ObjectCipher>& into);
// Like unlock(), with the layout of an object. Decrypts the checksums in its attributes, which must not be stored as
// they are then.
Reply unlock_object(const std::optional<SecretKey>& key, node::Inode& file, std::optional<ObjectCipher>& into);

}  // namespace vnetfs::gateway
