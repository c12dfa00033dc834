#include "base/data_key.h"

#include <optional>

#include "base/hash.h"

namespace vnetfs {

namespace {
constexpr FileFrame kDataKeyFrame = {"data-key", 0x4b445856, 1, FileFrame::Layout::sized,
                                     kDataKeyBlockBytes};  // "VXDK"

struct DataKeyBlock {
  Id fingerprint;  // of the data key; tells an interrupted rotation from the file of another node
  WrappedKey wrapped;
  VORTEX_FIELDS(fingerprint, wrapped)
};

Result<DataKeyBlock> decode_data_key(ByteView block) {
  ASSIGN_OR_RETURN(const ByteView body, remove_frame(kDataKeyFrame, block));
  return decode<DataKeyBlock>(body);
}
}  // namespace

ByteVector wrap_data_key(const SecretKey& data_key, const UserKey& key, Random& random) {
  const DataKeyBlock block{hmac_sha256(data_key.bytes(), as_bytes("vortex fingerprint")), wrap(data_key, key, random)};
  return add_frame(kDataKeyFrame, encode(block));
}

Result<SecretKey> unwrap_data_key(const std::vector<ByteVector>& files, const UserKeys& keys,
                                  const std::string& directory) {
  if (keys.empty())
    return Error(Code::bad_config, directory + " is encrypted, but no key was given: use --encryption-key FILE");
  std::optional<Id> fingerprint;
  Result<SecretKey> data_key = Code::not_found;
  for (const ByteVector& file : files) {
    for (std::size_t at = 0; at < file.size(); at += kDataKeyBlockBytes) {
      const auto block = decode_data_key(ByteView(file).subspan(at));
      if (block.is(Code::unsupported_version)) return Error(block.error()).with_context(directory);
      if (!block.ok()) continue;
      if (fingerprint && *fingerprint != block->fingerprint)
        return Error(Code::bad_config, directory + " and its metadata directory have the data keys of different nodes");
      fingerprint = block->fingerprint;
      for (const UserKey& key : keys)
        if (!data_key.ok()) data_key = unwrap(block->wrapped, key);
    }
  }
  if (data_key.ok()) return data_key;
  if (!fingerprint)
    return Error(Code::damaged, directory + kDataKeyFile + " is damaged: restore a copy of it, or replace the node");
  return Error(Code::bad_config, "wrong encryption key for " + directory +
                                     ": nothing was changed; use the key with which its node last ran");
}

}  // namespace vnetfs
