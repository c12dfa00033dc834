// The replicated state of a group. The host (host.h) applies committed commands in order. The state machine holds the
// resulting state, saves it to disk and provides snapshots of it. Loop thread only; one object per replica.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/task.h"
#include "dht/raft/types.h"
#include "wal/checkpoint.h"

namespace vnetfs::dht::groups {

using raft::GroupId;
using raft::Index;

// Size of one piece of a snapshot.
inline constexpr std::size_t kSnapshotPieceMax = 1 * kMiB;
// Size of one command. It must fit a log record together with what the host adds.
inline constexpr std::size_t kCommandMax = kFrameBodyMax + 32 * kKiB;
static_assert(kCommandMax + 64 <= kWalRecordMax);

// The following two hold the state at one moment, while further commands are applied to the state machine. They are
// destroyed before it.

// For the next start of this replica.
class FrozenState {
 public:
  virtual ~FrozenState() = default;
  // Writes the state, which may refer to the state machine's own files. Their content must be durable on return. The
  // host completes the checkpoint, which syncs the directory, and then calls StateMachine::checkpointed().
  virtual Task<Status> save(wal::CheckpointWriter& to) = 0;
};

// For another replica.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;
  // Returns the next piece, of at most kSnapshotPieceMax; an empty one at the end. `settled` is that of the state
  // machine that receives them. After an error no more pieces are requested.
  virtual Task<Result<ByteVector>> next_piece(Index settled) = 0;
};

// The replicas of the same group on other nodes.
class OtherReplicas {
 public:
  virtual ~OtherReplicas() = default;
  virtual std::size_t count() const = 0;
  // Calls StateMachine::answer_repair() there.
  virtual Task<Result<ByteVector>> ask(std::size_t which, ByteVector question) = 0;
};

class StateMachine;

// What is left of a damaged replica. Its state is in `machine`, or else in `directory`, or else empty.
struct ReplicaRemains {
  const StateMachine* machine = nullptr;
  std::string directory;
  std::shared_ptr<wal::CheckpointReader> checkpoint;  // null if it cannot be opened
  Index index = 0;                                    // the state includes at least the log up to here
  std::vector<raft::Entry> entries;                   // ascending, perhaps with gaps
  bool end_uncertain = false;                         // later entries may be lost
  Index rebuilt_at = 0;                               // of the salvaged state; above all others
  Id home;                                            // the partition key under which losses are noted
};

class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // The format written by save() and next_piece(). load() and add_piece() get the format of their input and may return
  // `unsupported_version`.
  virtual std::uint32_t format() const = 0;

  // Applies a committed command. Called in the order of the indices, which have gaps; after load() or add_piece(), only
  // for later indices than the restored state's. The result must depend on nothing but the state and the command, and
  // is returned to the proposer if it is on this node. Must not wait. The view is valid during the call. After an error
  // nothing has changed. `busy`: prepare() must be called first. Any other error means that the command cannot be
  // decoded, and stops the replica.
  virtual Result<ByteVector> apply(Index index, ByteView command) = 0;
  // Reads from disk what apply() needs for the first of these commands, which has this index. The others will follow
  // it. No command is applied meanwhile.
  virtual Task<Status> prepare(Index, std::vector<raft::Content>) { co_return Status(); }

  // Only one exists at a time.
  virtual std::unique_ptr<FrozenState> freeze() = 0;
  // The next start will load the state that was saved last. Files that only earlier states refer to may be deleted.
  virtual void checkpointed() = 0;
  // For reasons of its own, however short the log is.
  virtual bool wants_checkpoint() const { return false; }
  // Called on a new state machine, before any command. After an error the state machine is discarded.
  virtual Task<Status> load(wal::CheckpointReader& from) = 0;

  virtual std::unique_ptr<SnapshotSource> snapshot() = 0;
  // A state machine in the same directory that receives a snapshot and then replaces this one, which continues until
  // then. Null if a new one from the factory will do.
  virtual std::unique_ptr<StateMachine> successor() const { return nullptr; }
  // A snapshot may leave out what the state has had since this index or longer.
  virtual Index settled() const { return 0; }
  // Called on a successor or a new state machine, before any command. After an error the state machine is discarded.
  virtual Task<Status> add_piece(std::uint32_t format, ByteVector piece) = 0;
  // All pieces were added.
  virtual Task<Status> pieces_end() = 0;

  // Called periodically, for background work. As far as is known, all members of the group have the log up to
  // `members_have`. `eager`: the node has little to do, or little disk space.
  virtual void maintain(Index /*members_have*/, bool /*eager*/) {}
  // Set if a part of the state cannot be read. Unless repair() succeeds, the group replaces the replica if it can.
  virtual std::optional<Error> damage() const { return std::nullopt; }
  // Reads the whole state, and restores damaged parts if it can prove that nothing is lost by that. On success there is
  // no damage(). Commands are applied meanwhile.
  virtual Task<Status> repair(OtherReplicas&) { co_return Status(); }
  virtual Task<Result<ByteVector>> answer_repair(ByteVector /*question*/) { co_return Code::not_found; }
  // Called on a new state machine: takes all that can still be read, and accepts the loss of the rest. Changes nothing
  // in the remains. After an error the state machine is discarded.
  virtual Task<Status> salvage(const ReplicaRemains&, OtherReplicas&) { co_return Code::damaged; }
  virtual std::size_t memory_bytes() const = 0;
  // The disk space that it may need to write its saved state anew.
  virtual std::uint64_t rewrite_bytes() const { return memory_bytes(); }
  // Cancels and joins all its tasks. Nothing is called afterwards.
  virtual Task<void> stop() = 0;
};

class StateMachineFactory {
 public:
  virtual ~StateMachineFactory() = default;
  // Creates an empty state machine. `directory` exists and is reserved for its files; it must have no subdirectories.
  // It has no such files unless load() follows: then it contains those of the saved state, and perhaps later ones. The
  // host removes directories that are not needed any more.
  virtual std::unique_ptr<StateMachine> make(GroupId group, std::string directory) = 0;
};

}  // namespace vnetfs::dht::groups
