// The operations of the public API, as tasks that use a client's objects.
#pragma once

#include <optional>

#include "node/client/remote/client_parts.h"
#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/storer.h"

namespace vnetfs::node {

struct StoreSettings {
  Precondition only_if;
  std::uint32_t mode = 0644, uid = 0, gid = 0;
  std::optional<FileTime> modified;

  StoreSettings() {}
};

StoreOptions store_options(ClientParts& parts, const StoreSettings& settings);
// `bytes` must outlive the task.
Task<Result<Inode>> store_bytes(ClientParts& parts, std::string path, ByteView bytes, StoreSettings settings);
Task<Result<Inode>> write_bytes(ClientParts& parts, std::string path, std::uint64_t offset, ByteView bytes);
// Appends at the end of the file as of the commit; creates the file if it does not exist.
Task<Result<Inode>> append_bytes(ClientParts& parts, std::string path, ByteView bytes);
// `too_large` when the range is too large for memory.
Task<Result<std::vector<std::byte>>> fetch_bytes(ClientParts& parts, std::string path, std::uint64_t offset,
                                                 std::uint64_t length);
Task<Result<Inode>> make_directory(ClientParts& parts, std::string path, bool parents);
Task<Result<Inode>> make_symlink(ClientParts& parts, std::string target, std::string path);
Task<Result<Inode>> make_special(ClientParts& parts, std::string path, FileType type, std::uint64_t device,
                                 StoreSettings settings);

}  // namespace vnetfs::node
