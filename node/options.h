// A node's settings. vortex-node accepts them under the same names on the command line and in its configuration file.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/limits.h"
#include "base/network.h"
#include "base/settings.h"
#include "base/time.h"
#include "dht/members/member.h"
#include "dht/partition/key_space.h"
#include "net/connection_limits.h"
#include "net/secure_handshaker.h"
#include "node/model/schema/policy.h"
#include "node/server/admin/program_formats.h"
#include "node/server/disks/node_cipher.h"
#include "node/server/tiers/backend.h"

namespace vnetfs::node {

// The options of clusters that form without an administrator (docs/design/bootstrap.md).
struct PeerOptions {
  static constexpr std::size_t kPeersMax = 64, kSecretBytesMin = 32;

  std::string list;  // comma-separated host[:port]
  std::string secret_file;
  std::optional<net::Secret> secret;  // the program reads it from the file
  bool may_have_cluster = false;      // on another disk of the machine
  std::function<void(const std::string& reason)> on_waiting;
};

struct NodeOptions {
  std::string version;  // the program's version, for display
  ProgramFormats formats;
  BackendPlugins backends;

  std::string data;      // data directory, created if it does not exist
  std::string meta_dir;  // empty: in `data`
  std::string device;    // a formatted block device for the chunks; empty: they are in `data`

  EncryptionOptions encryption;  // the program obtains the keys

  // For the first start, at most one of the two. `join` is a token or the name of a file that contains one.
  bool create = false;
  std::string join;
  // A configuration file asks to create a cluster, which is not done: the file is read at every start, also at one with
  // a disk that was replaced or is not mounted.
  bool create_in_file = false;

  // Create an access key with all rights and write it to the data directory: for administrators without a valid key.
  bool new_root_key = false;
  // The machine keeps a valid key with all rights, in the data directory of its first node. A list of peers implies it.
  bool local_admin = false;
  bool first_of_machine = true;

  // Use the metadata on this disk although it was restored to an earlier state, if most nodes have old disks.
  bool accept_old_data = false;

  Address listen;     // 0.0.0.0:7400
  Address advertise;  // the address for other nodes; empty: derived from `listen`
  dht::Topology topology = dht::Topology::all_to_all;
  net::Transport transport = net::Transport::tls;
  // Comma-separated host:port of members, for a node that cannot reach any address that it remembers.
  std::string contact;
  PeerOptions peers;
  net::NodeLocation location;
  std::uint64_t capacity = 0;  // bytes for chunks; 0: the size of the disk
  // The memory for the buffers and the cache of metadata tables, and how many of their files stay open.
  std::uint64_t metadata_memory = 1 * kGiB;
  std::size_t metadata_files_max = 512;

  // Settings of a new cluster.
  std::uint32_t partitions = 256;
  std::uint32_t replicas = 3;
  net::Login root_login;             // may be empty; a name alone gets a random password
  std::vector<std::string> buckets;  // directories to create in the root

  std::uint32_t min_replicas = 2;
  std::uint64_t inline_max = kInlineMax;
  Duration heartbeat = milliseconds(300);
  Duration rereplicate_after = std::chrono::minutes(10);
  // Chunks are kept for this time after their last reference is removed.
  Duration reclaim_grace = std::chrono::hours(1);
  std::size_t part_entries = 131'072;  // a larger part of a directory is split; only tests change it
  // Audited changes wait while a partition has so many bytes of pending events; only tests change it.
  std::uint64_t ledger_backlog = 16 * kMiB;
  // Removed files are kept in the trash for this time, unless a policy says otherwise.
  Duration trash = std::chrono::hours(24);

  // Not a user setting: derived from the process's limit on open files.
  net::ConnectionLimits connections;
  // Not a user setting: derived from the memory. It multiplies the limits for mounts, their locks and open files.
  std::size_t limit_scale = 1;
  std::size_t load_scale = 1;  // the same for requests and bytes in flight

  NodeOptions();
  bool keeps_root_key() const { return first_of_machine && (local_admin || !peers.list.empty()); }
  std::string chunk_path() const { return device.empty() ? data + "/chunks" : device; }
  std::string metadata_path() const { return meta_dir.empty() ? data + "/meta" : meta_dir; }
};

inline constexpr std::uint16_t kDefaultPort = 7400;
inline constexpr std::uint32_t kGroupSizeMax = net::kMetadataReplicasMax;

// Leaves room for the suffixes that make the names of a machine's nodes unique.
inline constexpr std::size_t kDiskNameMax = net::NodeLocation::kNameMax - 8;

// Names of machines and disks consist of letters, digits, '.', '_' and '-'. Replaces all other characters.
std::string to_name(std::string text);
Status check_name(const std::string& name, std::size_t bytes_max);
// "disk2" for /mnt/disk2 and for /mnt/disk2/vortex.
std::string default_disk_name(std::string path);

// Declares all settings but "data". `options` must outlive `settings`.
void declare(Settings& settings, NodeOptions& options);
// Parses and sorts the list of peers.
Result<std::vector<Address>> peers_of(const NodeOptions& options);
// Derives the secret from the text of its file. White space around it is ignored.
Result<net::Secret> parse_peers_secret(std::string_view text);
// Parses `contact`, and adds the peers.
Result<std::vector<Address>> contacts_of(const NodeOptions& options);
// Checks combinations of settings. Fails with `bad_config`, naming the setting.
Status validate(const NodeOptions& options);

}  // namespace vnetfs::node
