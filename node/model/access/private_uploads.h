// Joining the parts of an upload reads them. So a key that may only write or create gets a private upload, whose
// directory it may read and write. The gateway signs the name of that directory for the key, with a secret that only
// members know, and does not tell it to the client: so the client can neither read there itself, nor have others store
// their files there.
//
// A key for a single file is a guest in the directory of that file. The signature of its upload includes the path of
// ".vortex-uploads", and permits writing, too.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "base/hash.h"
#include "node/model/access/rights.h"
#include "node/model/access/unfinished_uploads.h"

namespace vnetfs::node {

// Empty unless the path is that of an upload, or of something in it.
inline std::string_view upload_id_in(std::string_view path) {
  const std::string_view uploads = uploads_directory_above(path);
  return uploads.empty() ? uploads : path.substr(uploads.size() + 1, kUploadIdDigits);
}

inline constexpr std::size_t kUploadSignatureDigits = 16;

// The id with the signature of this key in place of its last digits. `guest_in`: empty unless the key is a guest.
inline std::string signed_upload_id(const Rights& rights, std::string_view id, std::string_view guest_in = "") {
  const std::string text(id.substr(0, kUploadIdDigits - kUploadSignatureDigits));
  const Id key = hmac_sha256(rights.handle_secret().bytes, as_bytes("private uploads"));
  return text + hmac_sha256(key.bytes, as_bytes(text + std::string(guest_in))).hex().substr(0, kUploadSignatureDigits);
}

// Whether the path is that of a private upload of this key, or of something in it.
inline bool is_in_own_upload(const Rights& rights, std::string_view path, std::string_view guest_in = "") {
  const std::string_view id = upload_id_in(path);
  if (id.empty() || rights.handle_secret() == Id()) return false;
  return equal_constant_time(as_bytes(id), as_bytes(signed_upload_id(rights, id, guest_in)));
}
inline bool is_in_guest_upload(const Rights& rights, std::string_view path) {
  return is_in_own_upload(rights, path, uploads_directory_above(path));
}

// Mounts follow symbolic links themselves. With a link into its upload, a key could read what others store through it.
inline Status check_link_target(const Rights& rights, std::string_view target) {
  auto only_writes = [&rights](const AccessRule& rule) {
    return rights.allow(Permission::create, rule.prefix) && !rights.allow(Permission::read, rule.prefix);
  };
  if (target.find(kUploadsDirectory) == target.npos || std::ranges::none_of(rights.rules(), only_writes))
    return Status();
  return Error(Code::permission_denied,
               "permission denied: a key that may only write cannot create a link to unfinished uploads");
}

}  // namespace vnetfs::node
