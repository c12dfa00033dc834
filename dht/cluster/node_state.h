// The persistent state of a node: its key, the cluster secret, its boot epoch, and the members it knows. Stored in the
// files `identity` and `members` of the data directory; see docs/formats/node-state.md.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "base/cipher.h"
#include "base/env.h"
#include "dht/members/member.h"
#include "net/credentials.h"
#include "net/identity.h"

namespace vnetfs::dht {

struct NodeState {
  explicit NodeState(net::Identity key) : identity(std::move(key)) {}

  net::Identity identity;
  std::uint64_t boot_epoch = 0;
  ClusterId cluster;                  // zero if the node belongs to none
  std::vector<net::ClusterKey> keys;  // newest first
  net::ClusterSettings settings;
  Member self;  // as of the last decision; its boot epoch is outdated
  // Raised before the level in the settings, so that no member can go back while that is decided.
  net::FormatLevel promised_level = net::kFirstLevel;

  net::FormatLevel stored_level() const { return std::max(promised_level, settings.format_level); }
};

// The file `identity` has two equal copies of the state.
inline constexpr std::size_t kStateCopies = 2;
inline constexpr std::size_t kStateCopyBytes = 4096;
// Returns one copy.
ByteVector encode_state(const NodeState& state, const Cipher* cipher = nullptr);
// Reads the file, or one copy. `damaged`, `unsupported_version`, `bad_config` (another cipher): the node must not
// start.
Result<NodeState> decode_state(ByteView file, const Cipher* cipher = nullptr);
// The file `members`.
ByteVector encode_contacts(const std::vector<Member>& members, const Cipher* cipher = nullptr);
Result<std::vector<Member>> decode_contacts(ByteView file, const Cipher* cipher = nullptr);

class NodeStore {
 public:
  NodeStore(Env& env, std::string directory, const Cipher* cipher = nullptr)
      : env_(env), directory_(std::move(directory)), cipher_(cipher) {}

  // Reads the state, or creates a new identity if there is none, and raises the boot epoch. Durable on return, so that
  // no two starts have the same boot epoch. An existing state is also opened on a full disk.
  // `unsupported_version`, and nothing is written, if a program with these levels must not use the directory.
  Task<Result<NodeState>> open(net::LevelRange levels = net::kProgramLevels);
  // Needs no free disk space either.
  Task<Status> save(const NodeState& state);

  // The saved members. Empty if the file cannot be read, since other members can provide the list.
  Task<std::vector<Member>> load_contacts();
  Task<Status> save_contacts(const std::vector<Member>& members);

 private:
  std::string path(const char* name) const { return directory_ + "/" + name; }
  Env& env_;
  const std::string directory_;
  const Cipher* const cipher_;
};

}  // namespace vnetfs::dht
