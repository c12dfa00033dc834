#include "node/server/disks/node_cipher.h"

#include <algorithm>

#include "base/log.h"
#include "dht/cluster/node_state.h"
#include "dht/groups/starts.h"
#include "wal/files.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kInspectedFileMax = 1 * kMiB;

// Empty if the file does not exist.
Task<Result<ByteVector>> read_if_present(Disk& disk, std::string path) {
  auto bytes = co_await read_copies(disk, std::move(path), kInspectedFileMax);
  if (bytes.is(Code::not_found)) co_return ByteVector();
  co_return bytes;
}

// Returns whether a node has used the directories. Fails if it had another cipher; damage is left to their readers.
Task<Result<bool>> check_earlier_use(Disk& disk, std::string data, std::string metadata, const Cipher* cipher) {
  CO_ASSIGN_OR_RETURN(const ByteVector identity, co_await read_if_present(disk, data + "/identity"));
  const auto state = dht::decode_state(identity, cipher);
  if (state.is(Code::bad_config)) co_return Error(state.error()).with_context(data);
  CO_ASSIGN_OR_RETURN(const ByteVector starts, co_await read_if_present(disk, metadata + "/starts"));
  for (std::size_t at = 0; at < starts.size(); at += dht::groups::kStartsBlockBytes) {
    const auto block = dht::groups::decode_starts(ByteView(starts).subspan(at), cipher);
    if (block.is(Code::bad_config)) co_return Error(block.error()).with_context(metadata);
  }
  const auto store = co_await read_if_present(disk, data + "/chunks/STORE");
  if (!store.ok() && !store.is(Code::io_error)) co_return store.error();
  co_return !identity.empty() || !starts.empty() || !store.ok() || !store->empty();
}

struct KeyBlockWrite {
  std::string directory;
  BlockChoice which;
};

// Adds the blocks that the current key does not open. Those that no key opens go first, so that a power failure never
// tears the last usable one.
void plan_key_writes(const std::string& directory, ByteView file, const UserKeys& keys,
                     std::vector<KeyBlockWrite>& writes) {
  if (file.size() != 2 * kDataKeyBlockBytes) {
    writes.insert(writes.begin(), {directory, BlockChoice::both});  // replaces the file atomically
    return;
  }
  for (const BlockChoice which : {BlockChoice::first, BlockChoice::second}) {
    const std::vector<ByteVector> block = {
        to_vector(which == BlockChoice::first ? file.first(kDataKeyBlockBytes) : file.last(kDataKeyBlockBytes))};
    if (unwrap_data_key(block, {keys.front()}, directory).ok()) continue;
    writes.insert(unwrap_data_key(block, keys, directory).ok() ? writes.end() : writes.begin(), {directory, which});
  }
}

Task<Status> sync_data_key(Disk& disk, std::string directory) {
  const OpenOptions existing;
  CO_ASSIGN_OR_RETURN(const auto file, co_await disk.open(directory + kDataKeyFile, existing));
  CO_RETURN_IF_ERROR(co_await file->sync());
  CO_RETURN_IF_ERROR(co_await disk.sync_directory(directory));
  co_return co_await wal::sync_parents(disk, directory);
}

}  // namespace

Task<Result<std::unique_ptr<Cipher>>> open_node_cipher(Env& env, std::string data, std::string metadata,
                                                       EncryptionOptions options) {
  Disk& disk = env.disk();
  const auto first = co_await read_if_present(disk, data + kDataKeyFile);
  const auto second = co_await read_if_present(disk, metadata + kDataKeyFile);
  const std::vector<ByteVector> files = {first.ok() ? *first : ByteVector(), second.ok() ? *second : ByteVector()};
  // A file that cannot be read is replaced, but only if the other one has the key.
  if (!first.ok() && files[1].empty()) co_return first.error();
  if (!second.ok() && files[0].empty()) co_return second.error();
  SecretKey data_key;
  std::unique_ptr<Cipher> cipher;
  if (!files[0].empty() || !files[1].empty()) {
    CO_ASSIGN_OR_RETURN(data_key, unwrap_data_key(files, options.keys, data));
    cipher = std::make_unique<Cipher>(data_key, env.random());
  }
  // Without any key, reading `identity` refuses a node that has lost both files.
  if (options.keys.empty()) co_return cipher;
  CO_ASSIGN_OR_RETURN(const bool used, co_await check_earlier_use(disk, data, metadata, cipher.get()));
  if (!cipher && used) {
    if (!options.allow_unencrypted)
      co_return Error(Code::bad_config,
                      data +
                          " is not encrypted, and only a new node can be: evict this one if it is a member, and empty "
                          "its directories. Until then, --allow-unencrypted runs it as it is");
    env.log().warn("node", "this node is not encrypted until it is replaced", Field("directory", data));
    co_return cipher;
  }
  if (!cipher) {
    data_key = SecretKey::generate(env.random());
    cipher = std::make_unique<Cipher>(data_key, env.random());
  }
  std::vector<KeyBlockWrite> writes;
  plan_key_writes(data, files[0], options.keys, writes);
  plan_key_writes(metadata, files[1], options.keys, writes);
  const ByteVector block = wrap_data_key(data_key, options.keys.front(), env.random());
  CO_RETURN_IF_ERROR(co_await disk.make_directories(metadata));
  for (const KeyBlockWrite& write : writes)
    CO_RETURN_IF_ERROR(co_await overwrite_blocks(disk, write.directory + kDataKeyFile, block, write.which));
  // Sync even if nothing was written: an earlier start may have been killed before it synced its writes.
  CO_RETURN_IF_ERROR(co_await sync_data_key(disk, data));
  CO_RETURN_IF_ERROR(co_await sync_data_key(disk, metadata));
  if (options.keys.size() > 1) env.log().info("node", "this node no longer needs the old encryption key");
  co_return cipher;
}

}  // namespace vnetfs::node
