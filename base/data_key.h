// The file `data-key`: the key that encrypts a node, wrapped with the administrator's key. See
// docs/formats/node-state.md.
#pragma once

#include <string>
#include <vector>

#include "base/checked_file.h"
#include "base/cipher.h"

namespace vnetfs {

// The current key first, then earlier ones. Empty: no encryption.
using UserKeys = std::vector<UserKey>;

inline constexpr const char* kDataKeyFile = "/data-key";
// The file has two blocks.
inline constexpr std::size_t kDataKeyBlockBytes = 4096;

// An encrypted access key or join token.
inline constexpr FileFrame kCredentialFrame = {"credential", 0x52435856, 1, FileFrame::Layout::sized, 0};  // "VXCR"
inline constexpr const char* kSealedSuffix = ".sealed";

// Returns one block.
ByteVector wrap_data_key(const SecretKey& data_key, const UserKey& key, Random& random);
// One intact block in any of the files suffices; `damaged` if there is none. `bad_config` if no key fits, or if the
// files are those of different nodes. Errors name `directory`.
Result<SecretKey> unwrap_data_key(const std::vector<ByteVector>& files, const UserKeys& keys,
                                  const std::string& directory);

}  // namespace vnetfs
