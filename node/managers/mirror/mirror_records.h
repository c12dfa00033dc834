// The records of mirrors (docs/formats/change-feed.md). All are in the bin of the first partition.
#pragma once

#include "node/client/remote/session.h"
#include "node/model/protocol/mirror_messages.h"
#include "node/server/namespace/change_rules.h"

namespace vnetfs::node {

struct OutgoingMirror {
  std::string name, source, target;
  std::string reader;       // the id of the access key with which it reads the source
  MirrorSettings settings;  // all are set
  bool paused = false;
  std::uint64_t revision = 0;  // random; changes with the fields above
  // From time to time, for reports while it does not run. Without the cursor and the paths, and with one point.
  MirrorProgress progress;
  VORTEX_FIELDS(name, source, target, reader, settings, paused, revision, progress, kExtensions)

  // A mirror that is removed and created again gets the same id, so that it continues.
  Id id(const ClusterId& cluster) const;
  SessionOptions target_session() const;
  net::MirrorReport report(FileTime now) const;
};

struct OutgoingMirrors {
  static constexpr std::uint8_t kFormat = 1;
  std::vector<OutgoingMirror> all;
  VORTEX_FIELDS(all, kExtensions)
};

// Raised at the source before the target gets new data. It outlives its OutgoingMirror, which may be created again.
struct MirrorGeneration {
  static constexpr std::uint8_t kFormat = 1;
  std::uint64_t number = 0;
  VORTEX_FIELDS(number, kExtensions)
};

// Exists as long as its MirrorTarget.
struct IncomingMirror {
  static constexpr std::uint8_t kFormat = 1;
  std::string name, source;
  ClusterId cluster;
  MirrorProgress progress;
  std::uint64_t generation = 0;  // a source with a lower one may lack what the target has
  VORTEX_FIELDS(name, source, cluster, progress, kExtensions, generation)

  static dht::Key key(const Id& bin, const std::string& target);
};

Task<Result<StoredRecord<OutgoingMirrors>>> read_outgoing(Tree& tree, Duration timeout);
// Commits the record together with the batch. `busy` if the record has another version.
Task<Status> write_outgoing(Tree& tree, StoredRecord<OutgoingMirrors> mirrors, dht::Batch batch, Duration timeout);
// The mirror must outlive these two. raise_generation() returns the new one, or `busy` if another node was faster.
Task<Result<std::uint64_t>> read_generation(Tree& tree, const OutgoingMirror& mirror, Duration timeout);
Task<Result<std::uint64_t>> raise_generation(Tree& tree, const OutgoingMirror& mirror, Duration timeout);
Task<Result<StoredRecord<IncomingMirror>>> read_incoming(Tree& tree, std::string target, Duration timeout);
Task<Result<std::vector<net::MirrorReport>>> report_incoming(Tree& tree, ChangeRules rules, Duration timeout);

// After a recovery, files may differ from what the journals say. So all cursors expire, and incoming mirrors compare
// everything. Outgoing ones are paused: their targets may have the only copies of what was lost.
Task<Status> reset_change_feed(Env& env, dht::Records& records, std::uint32_t partitions, Duration timeout);

}  // namespace vnetfs::node
