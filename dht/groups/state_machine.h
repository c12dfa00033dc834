// The replicated state of a group. The host (host.h) applies committed commands in order. The state machine holds the
// resulting state, saves it to disk and provides snapshots of it. Loop thread only; one object per replica.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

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

// The state at one moment, while further commands are applied to the state machine (by copy-on-write, for example). It
// is destroyed before the state machine. Only one of the two functions is used.
class FrozenState {
 public:
  virtual ~FrozenState() = default;

  // For another replica: returns the next piece, of at most kSnapshotPieceMax; an empty one at the end. The pieces in
  // order are the complete state, including what the state machine keeps in its own files. After an error no more
  // pieces are requested.
  virtual Task<Result<ByteVector>> next_piece() = 0;

  // For the next start of this replica: writes the state, which may refer to the state machine's own files. These must
  // be durable on return. The host completes the checkpoint and then calls StateMachine::checkpointed().
  virtual Task<Status> save(wal::CheckpointWriter& to) = 0;
};

class StateMachine {
 public:
  virtual ~StateMachine() = default;

  // The format written by save() and next_piece(). load() and add_piece() get the format of their input and may return
  // `unsupported_version`.
  virtual std::uint32_t format() const = 0;

  // Applies a committed command. Called in the order of the indices, which have gaps, and once for each; after load()
  // or add_piece(), only for later indices than the restored state's. The result must depend on nothing but the state
  // and the command, and is returned to the proposer if it is on this node. Must not wait. The view is valid during the
  // call. Fails, without a change, only if it cannot decode the command. That stops the replica.
  virtual Result<ByteVector> apply(Index index, ByteView command) = 0;

  // Several frozen states may exist at once, but only one of them is saved at a time.
  virtual std::unique_ptr<FrozenState> freeze() = 0;
  // The next start will load the state that was saved last. Files that only earlier states refer to may be deleted.
  virtual void checkpointed() = 0;
  // The last save() was in vain: frees the space of what it has written to own files.
  virtual Task<void> checkpoint_failed() { co_return; }

  // Called on a new state machine, before any command. After an error the state machine is discarded.
  virtual Task<Status> load(wal::CheckpointReader& from) = 0;
  virtual Task<Status> add_piece(std::uint32_t format, ByteVector piece) = 0;
  // All pieces were added.
  virtual Task<Status> pieces_end() = 0;

  // Memory used by the state.
  virtual std::size_t memory_bytes() const = 0;
  // Cancels and joins all its tasks. Nothing is called afterwards.
  virtual Task<void> stop() = 0;
};

class StateMachineFactory {
 public:
  virtual ~StateMachineFactory() = default;
  // Creates an empty state machine. `directory` exists and is reserved for its files; it must have no subdirectories.
  // It is empty unless load() follows: then it contains the files of the saved state. The host removes directories that
  // are not needed any more.
  virtual std::unique_ptr<StateMachine> make(GroupId group, std::string directory) = 0;
};

}  // namespace vnetfs::dht::groups
