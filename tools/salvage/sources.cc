#include "tools/salvage/sources.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "base/real/key_sources.h"
#include "dht/cluster/node_state.h"
#include "dht/partition/key_space.h"

namespace vnetfs::salvage {

namespace {

constexpr std::size_t kDiskBlock = 4 * kKiB;

bool is_there(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

void add_once(std::vector<std::string>& list, const std::string& path) {
  if (std::ranges::count(list, path) == 0) list.push_back(path);
}

// A disk that is divided among nodes has the directories of the further ones in that of the first.
std::vector<std::string> with_parts(const std::vector<std::string>& directories) {
  std::vector<std::string> all = directories;
  for (const std::string& directory : directories) {
    std::error_code error;
    for (std::filesystem::directory_iterator each(directory, error), end; !error && each != end; each.increment(error))
      if (each->path().filename().string().starts_with("part-") &&
          (is_there(each->path() / "meta") || is_there(each->path() / "chunks")))
        add_once(all, each->path());
  }
  return all;
}

Status lock_against_nodes(const std::string& directory, Sources& sources) {
  for (const char* name : {"/LOCK", "/meta.lock"}) {
    auto file = remote::open_to_read(directory + name);
    if (!file.ok()) continue;
    if (::flock(file->number(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK)
      return Error(Code::in_use, "a node is running on " + directory + "; stop it first");
    sources.locks.push_back(std::move(*file));
  }
  return Status();
}

Status add_directory(const std::string& directory, Sources& sources, DamageList& damage) {
  if (::access(directory.c_str(), R_OK | X_OK) != 0)
    return remote::local_error(errno, "read", "local directory " + directory);
  const bool chunks = is_there(directory + "/chunks"), metadata = is_there(directory + "/meta");
  const bool only_metadata = is_there(directory + "/wal") || is_there(directory + "/ck");
  if (!chunks && !metadata && !only_metadata)
    return Error(Code::not_found, directory + " is neither the data directory nor the metadata directory of a node");
  if (chunks) add_once(sources.value_stores, directory + "/chunks");
  if (metadata) add_once(sources.metadata, directory + "/meta");
  if (only_metadata) add_once(sources.metadata, directory);
  if (metadata && !chunks) damage.add(Damage{directory + "/chunks", 0, "the directory is missing"});
  return lock_against_nodes(directory, sources);
}

// Intact records of another version would be reported as lost, or read without their new fields.
bool is_of_other_version(const Result<dht::NodeState>& state) {
  if (!state.ok()) return state.is(Code::unsupported_version);
  if (state->cluster.is_zero()) return false;
  return !net::kProgramLevels.check(state->stored_level()).ok() ||
         !net::kProgramLevels.check(state->settings.format_level).ok();
}

}  // namespace

const Cipher* Ciphers::of(const std::string& path) const {
  for (std::filesystem::path at = path; at.has_relative_path(); at = at.parent_path())
    if (const auto found = by_directory.find(at); found != by_directory.end()) return found->second.get();
  return nullptr;
}

const Cipher* Ciphers::with_id(std::uint64_t key_id) const {
  for (const auto& [directory, cipher] : by_directory)
    if (key_id_of(cipher.get()) == key_id) return cipher.get();
  return nullptr;
}

Result<Sources> find_sources(const std::vector<std::string>& directories, DamageList& damage, const UserKeys& keys) {
  Sources sources;
  std::optional<std::pair<ClusterId, std::string>> first;
  for (const std::string& given : with_parts(directories)) {
    std::error_code error;
    const std::string directory = std::filesystem::canonical(given, error).string();
    if (error) return remote::local_error(error.value(), "read", "local directory " + given);
    if (std::filesystem::is_block_file(directory, error) || std::filesystem::is_regular_file(directory, error)) {
      add_once(sources.devices, directory);
      continue;
    }
    RETURN_IF_ERROR(add_directory(directory, sources, damage));
    const auto cipher = cipher_of_directory(directory, keys);
    if (!cipher.ok() && !cipher.is(Code::damaged)) return cipher.error();
    if (!cipher.ok()) damage.add(directory + kDataKeyFile, cipher.error());
    sources.ciphers.by_directory[directory] = cipher.ok() ? *cipher : nullptr;
    const std::string identity = directory + "/identity";
    if (!is_there(identity)) continue;
    auto state = dht::decode_state(read_range(identity, 0, dht::kStateCopies * dht::kStateCopyBytes),
                                   sources.ciphers.of(identity));
    if (is_of_other_version(state))
      return Error(
          Code::unsupported_version,
          directory + " has the formats of another version; use 'vortex salvage' of the version that wrote it");
    if (!state.ok()) damage.add(identity, state.error());
    if (!state.ok() || state->cluster.is_zero()) continue;
    if (first && first->first != state->cluster)
      return Error(Code::wrong_cluster, first->second + " and " + directory + " belong to different clusters");
    first.emplace(state->cluster, directory);
    sources.cluster = state->cluster;
    if (dht::valid_partition_count(state->settings.partitions)) sources.partitions = state->settings.partitions;
  }
  return sources;
}

Buffer read_range(const std::string& path, std::uint64_t offset, std::size_t length) {
  Buffer buffer = Buffer::allocate(length);
  MutableBytes rest = buffer.writable();
  auto file = remote::open_to_read(path);
  bool by_blocks = false;  // after an error, so that a bad block does not affect its neighbours
  while (file.ok() && !rest.empty()) {
    const std::size_t wanted = by_blocks ? std::min(rest.size(), kDiskBlock - offset % kDiskBlock) : rest.size();
    const ssize_t got = ::pread(file->number(), rest.data(), wanted, static_cast<off_t>(offset));
    if (got == 0) break;
    if (got < 0 && !std::exchange(by_blocks, true)) continue;
    const std::size_t done = got > 0 ? static_cast<std::size_t>(got) : wanted;
    if (got < 0) std::ranges::fill(rest.first(done), std::uint8_t(0));
    rest = rest.subspan(done);
    offset += done;
  }
  std::ranges::fill(rest, std::uint8_t(0));
  return buffer;
}

}  // namespace vnetfs::salvage
