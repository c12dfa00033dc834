// The directories from which files are salvaged, and the damage that is found in them. They are only read.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/data_key.h"
#include "tools/remote/local_io.h"

namespace vnetfs::salvage {

struct Damage {
  std::string file;
  std::uint64_t offset = 0;
  std::string what;
  auto operator<=>(const Damage&) const = default;
};

class DamageList {
 public:
  static constexpr std::size_t kListedMax = 100'000;
  void add(Damage damage) {
    if (listed_.size() < kListedMax) listed_.insert(std::move(damage));
  }
  void add(std::string file, const Error& error) { add(Damage{std::move(file), 0, std::string(error.message())}); }
  const std::set<Damage>& listed() const { return listed_; }

 private:
  std::set<Damage> listed_;
};

// Each encrypted node has a cipher of its own.
struct Ciphers {
  std::map<std::string, std::shared_ptr<const Cipher>> by_directory;  // null for those that are not encrypted

  // That of the innermost directory that contains the file.
  const Cipher* of(const std::string& path) const;
  // Null if there is none.
  const Cipher* with_id(std::uint64_t key_id) const;
};

struct Sources {
  std::vector<std::string> metadata;        // directories with a log and checkpoints
  std::vector<std::string> value_stores;    // directories with chunks
  std::vector<std::string> devices;         // raw devices with chunks, or images of them
  std::optional<std::uint32_t> partitions;  // their number, if the identity of a node has survived
  std::vector<remote::Descriptor> locks;    // keep nodes from starting
  Ciphers ciphers;
  ClusterId cluster;  // zero if no identity has survived
};

// Takes data directories, metadata directories and raw devices. Fails if a node is running on one, or if they belong to
// different clusters, or if none of the keys fits an encrypted one.
Result<Sources> find_sources(const std::vector<std::string>& directories, DamageList& damage,
                             const UserKeys& keys = {});

// Blocks, on any thread. What cannot be read, or lies behind the end of the file, is zero: checksums tell.
Buffer read_range(const std::string& path, std::uint64_t offset, std::size_t length);

}  // namespace vnetfs::salvage
