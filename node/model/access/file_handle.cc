#include "node/model/access/file_handle.h"

#include <algorithm>

#include "base/hash.h"

namespace vnetfs::node {

std::size_t FileHandles::size_of(std::string_view path) {
  CHECK(begins(path));
  Decoder decoder(as_bytes(path.substr(1)));
  Seal seal{};
  FileHandle handle;
  decoder(seal, handle);
  return path.size() - decoder.left();
}

std::string FileHandles::without_handle(std::string_view path) {
  if (!begins(path)) return std::string(path);
  Decoder decoder(as_bytes(path.substr(1)));
  Seal seal{};
  FileHandle handle;
  decoder(seal, handle);
  const std::string_view rest = path.substr(path.size() - decoder.left());
  if (handle.path == "/") handle.path.clear();
  return std::move(handle.path.append(handle.directory && rest.empty() ? "/" : rest));
}

FileHandles::Seal FileHandles::seal_of(const FileHandle& handle, const Id& key) {
  const ByteVector message = encode(handle);
  const Id mac = hmac_sha256(key.bytes, message);
  Seal seal{};
  std::copy_n(mac.bytes.begin(), seal.size(), seal.begin());
  return seal;
}

std::string FileHandles::issue(FileHandle handle, const Id& key) const {
  if (clock_ == nullptr) return {};
  const std::int64_t latest = (clock_->wall_now() + kFileHandleLife).time_since_epoch().count();
  handle.expires = handle.expires == 0 ? latest : std::min(latest, handle.expires);
  ByteVector bytes(1, 0);
  Encoder encoder(bytes);
  encoder(seal_of(handle, key), handle);
  return std::string(as_text(bytes));
}

Result<FileHandle> FileHandles::take(std::string_view& path, const Id& key) const {
  CHECK(begins(path));
  Decoder decoder(as_bytes(path.substr(1)));
  Seal seal{};
  FileHandle handle;
  decoder(seal, handle);
  const bool valid = decoder.ok() && clock_ != nullptr && equal_constant_time(seal_of(handle, key), seal);
  if (!valid || clock_->wall_at_least().time_since_epoch().count() >= handle.expires)
    return Error(Code::expired, "the file handle is not valid any more");
  path.remove_prefix(path.size() - decoder.left());
  return handle;
}

}  // namespace vnetfs::node
