// Limits of the groups of one node.
#pragma once

#include <cstdint>
#include <limits>

#include "base/limits.h"
#include "dht/groups/state_machine.h"

namespace vnetfs::dht::groups {

// Size of a frame of messages. A single message may be larger.
inline constexpr std::size_t kFrameMessagesBytes = 512 * kKiB;
inline constexpr std::size_t kUrgentFrameBytes = 64 * kKiB;
// Messages that wait for one peer. Beyond the first size, each group has only one small append on its way there. Beyond
// the second, the oldest are dropped; Raft repeats them, and all that their groups have sent since.
inline constexpr std::size_t kBacklogBytes = 2 * kMiB, kPeerQueueBytes = 32 * kMiB;
// Frames in flight to one peer.
inline constexpr std::size_t kPeerCallsMax = 4;
// Appends and their acknowledgements are sent without a response for so long after the peer has last responded, or
// for so many frames if that takes longer, and only while its connection has less queued than this.
inline constexpr Duration kUnansweredTime = milliseconds(100);
inline constexpr unsigned kUnansweredFrames = 16;
inline constexpr std::size_t kUnansweredQueueBytes = 64 * kKiB;
inline constexpr Duration kUrgentSendTimeout = seconds(3);
inline constexpr Duration kSendTimeout = seconds(10);

// Size of an append, and number of unanswered appends to one follower.
inline constexpr std::size_t kAppendBytes = 256 * kKiB;
inline constexpr std::size_t kAppendsInFlight = 16;
static_assert(kCommandMax + kKiB <= 4 * kMiB, "an append with one command fits a frame");
// Uncommitted entries of one group.
inline constexpr std::size_t kUncommittedBytes = 8 * kMiB;
// Pending commands of one group.
inline constexpr std::size_t kProposalsMax = 16 * 1024;

// Applied entries that stay in memory for members that are slightly behind: for all groups together, and the limits of
// one group's share.
inline constexpr std::size_t kLogTailsBytes = 16 * kMiB;
inline constexpr std::size_t kLogTailBytesMin = 64 * kKiB, kLogTailBytesMax = 1 * kMiB;
// The same in quiet periods, when this covers a long time.
inline constexpr std::size_t kLogTailBytesQuiet = 1 * kKiB;
// For a member that is far behind or is receiving a snapshot, more entries stay in memory; beyond this limit it needs
// another snapshot. The limit is a multiple of the group's share, or kLogForLateBytes as long as all groups together
// use less than kLogsForLateBytes.
inline constexpr std::size_t kLogForLateShares = 16;
inline constexpr std::size_t kLogsForLateBytes = 128 * kMiB;
inline constexpr std::size_t kLogForLateBytes = 2 * kUncommittedBytes;
static_assert(kLogForLateShares * kLogTailBytesMax <= kLogForLateBytes);
// Half as much again for a member whose node is alive, since it will soon catch up.
constexpr std::size_t log_for_living(std::size_t log_for_late) { return log_for_late + log_for_late / 2; }
static_assert(log_for_living(kLogForLateBytes) <= 3 * kUncommittedBytes,
              "beyond 4 * kUncommittedBytes no command is accepted");

inline constexpr std::size_t kSnapshotsOutMax = 2;
inline constexpr std::size_t kSnapshotsInMax = 2;
// Both sides give up a snapshot without progress after this time.
inline constexpr Duration kSnapshotTimeout = seconds(4);
inline constexpr Duration kPieceTimeout = seconds(3);
// Checkpoints that are written together share the syncs of the log, and the commits of the file system's journal.
inline constexpr std::size_t kCheckpointsAtOnce = 16;
// A period is quiet if there are fewer commands than this, and fewer bytes of commands.
inline constexpr Duration kQuietPeriod = seconds(10);
inline constexpr std::size_t kQuietCommands = 100, kQuietBytes = 1 * kMiB;

// Size of the commands that are applied before other tasks run.
inline constexpr std::size_t kApplyBytes = 1 * kMiB;
// When a command needs the disk, so many of the next ones are prepared with it.
inline constexpr std::size_t kPreparedCommandsMax = 64;
// Timers are rounded up to a multiple of this, so that many groups are handled at once.
inline constexpr Duration kTimerStep = milliseconds(10);
// Timers at least this far away, as those of idle groups, are rounded up to a larger multiple.
inline constexpr Duration kFarTimer = milliseconds(200), kFarTimerStep = milliseconds(50);
// Interval for checking whether a group has reached a state, in operations that wait for one.
inline constexpr Duration kStatePollPeriod = milliseconds(20);
// Interval for checking waiting reads and proposals.
inline constexpr Duration kWaitersPeriod = milliseconds(20);
// After a loss of leadership, pending proposals may still be committed. After this time their outcome is reported as
// unknown.
inline constexpr Duration kLostLeaderTimeout = seconds(2);

// Size of one batch in the log.
inline constexpr std::size_t kWriteBytes = 1 * kMiB;
inline constexpr Duration kNoSpaceRetry = milliseconds(500);
// If a command proposed at least kProofAfter after the disk was full is committed, the leader concludes that other
// replicas have space. Without progress for kHeadroomTimeout it returns `no_space` instead of `busy`.
inline constexpr Duration kProofAfter = milliseconds(200), kHeadroomTimeout = seconds(1);
// Reported by a node with a full or nearly full disk instead of the number of groups that it leads, so that no
// leadership is transferred to it.
inline constexpr std::uint32_t kLeadsNoMore = std::numeric_limits<std::uint32_t>::max();
// Reported likewise by a node that some members cannot reach. It receives a leadership only if the leader has to go.
inline constexpr std::uint32_t kLeadsIfNeeded = kLeadsNoMore - 1;

}  // namespace vnetfs::dht::groups
