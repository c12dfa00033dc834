#include "wal/files.h"

#include <algorithm>

namespace vnetfs::wal {

void seal_block(ByteView header, MutableBytes payload, const Cipher* cipher) {
  if (!cipher) return;
  store_le(payload.data(), cipher->key_id());
  cipher->seal_in_place(header, payload.subspan(sizeof(std::uint64_t)));
}

Result<ByteView> open_block(ByteView header, MutableBytes payload, bool encrypted, const Cipher* cipher,
                            std::string_view path) {
  std::uint64_t key_id = 0;
  if (encrypted && payload.size() >= sizeof key_id) load_fields(payload.data(), key_id);
  if (encrypted && key_id == 0) return Error(Code::damaged, std::string(path) + ": an encrypted block names no key");
  RETURN_IF_ERROR(check_key_id(key_id, cipher, path));
  if (cipher && !cipher->open_in_place(header, payload.subspan(sizeof key_id)))
    return Error(Code::damaged, std::string(path) + " was modified: a block does not match its tag");
  return ByteView(payload).subspan(block_seal_bytes(cipher));
}

Task<Result<std::unique_ptr<File>>> open_read_only(Disk& disk, std::string path) {
  OpenOptions options;
  options.read_only = true;
  return disk.open(std::move(path), options);
}

Task<Status> sync_parents(Disk& disk, std::string directory) {
  while (true) {
    while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
    std::size_t slash = directory.rfind('/');
    if (directory == "/" || directory == ".") co_return Status();
    directory = slash == std::string::npos ? "." : directory.substr(0, std::max<std::size_t>(slash, 1));
    auto synced = co_await disk.sync_directory(directory);
    // A directory that we may not open was not created by us.
    if (!synced.ok() && !synced.is(Code::permission_denied)) co_return synced;
  }
}

}  // namespace vnetfs::wal
