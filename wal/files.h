// Opening and syncing files, the fixed layouts of their headers, and encrypted blocks.
#pragma once

#include <array>
#include <string>
#include <utility>

#include <cstring>
#include "base/cipher.h"
#include "base/disk.h"
#include "base/endian.h"
#include "base/env.h"

namespace vnetfs::wal {

// Copy fields to or from consecutive bytes, each with the size of its type and little-endian.
template <class... Fields>
void store_fields(std::uint8_t* to, const Fields&... fields) {
  ((std::memcpy(to, &fields, sizeof fields), to += sizeof fields), ...);
}
template <class... Fields>
void load_fields(const std::uint8_t* from, Fields&... fields) {
  ((std::memcpy(&fields, from, sizeof fields), from += sizeof fields), ...);
}
template <class... Fields>
auto packed_fields(const Fields&... fields) {
  std::array<std::uint8_t, (sizeof(Fields) + ...)> bytes;
  store_fields(bytes.data(), fields...);
  return bytes;
}

// The payload of an encrypted block of a checkpoint begins with the key id and a seal.
constexpr std::size_t block_seal_bytes(const Cipher* cipher) {
  return cipher ? sizeof(std::uint64_t) + Cipher::kSealBytes : 0;
}
// Encrypts a payload that begins with block_seal_bytes() of room. Does nothing without a cipher.
void seal_block(ByteView header, MutableBytes payload, const Cipher* cipher);
// Decrypts in place, and returns the content. Verify the checksum first, or damage could be taken for a wrong key.
// Errors name `path`: `bad_config` for the wrong cipher, `damaged`.
Result<ByteView> open_block(ByteView header, MutableBytes payload, bool encrypted, const Cipher* cipher,
                            std::string_view path);

Task<Result<std::unique_ptr<File>>> open_read_only(Disk& disk, std::string path);

// Returns `outcome`. If the sync failed, ends the process: the kernel may have dropped the unsynced pages, and a later
// successful sync would not bring them back. During shutdown (`cancelled`) the outcome is only returned.
inline Status check_sync(Env& env, Status outcome, const std::string& path) {
  if (outcome.ok() || outcome.is(Code::cancelled)) return outcome;
  env.fail_stop("cannot sync " + path + ": " + outcome.error().to_string());
  return outcome;
}

// The same for a new file to which nothing refers yet: without space it is useless, but nothing is lost.
inline Status check_first_sync(Env& env, Status outcome, const std::string& path) {
  return outcome.is(Code::no_space) ? outcome : check_sync(env, std::move(outcome), path);
}

// Syncs all parent directories of `directory`: the name of a new directory is durable only when its parent was synced.
Task<Status> sync_parents(Disk& disk, std::string directory);

}  // namespace vnetfs::wal
