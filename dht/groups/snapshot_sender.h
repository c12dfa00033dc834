// Sends snapshots to replicas that need entries which the log does not have any more.
#pragma once

#include <map>
#include <memory>

#include "base/task_group.h"
#include "dht/groups/group.h"
#include "net/messages/raft.h"

namespace vnetfs::dht::groups {

// The leader offers a snapshot. The receiver requests one piece after the other at its own pace, and continues after a
// broken connection.
class SnapshotSender {
 public:
  SnapshotSender(GroupContext& context, RaftTransport& transport) : context_(context), transport_(transport) {}

  void send(const Group& group, const raft::Replica& to);
  // The last index of the snapshot that is being sent to this replica; 0: none.
  raft::Index sending(const Group& group, const raft::Replica& to) const;
  // Ends transfers that are complete, unnecessary or stalled. To be called periodically.
  void check(Instant now);
  // The replica on this node was removed.
  void forget(GroupId group);
  Task<void> stop();

  Task<Result<net::Reply<net::FetchSnapshotPiece>>> next_piece(net::FetchSnapshotPieceRequest request);

 private:
  // A snapshot that is being sent. Its pieces are created when they are requested.
  struct Transfer {
    std::uint64_t name = 0;
    GroupId group = 0;
    raft::Replica to;
    raft::Term term = 0;  // in which this node leads
    Index index = 0;
    std::shared_ptr<Instance> instance;
    std::unique_ptr<SnapshotSource> state;  // destroyed before the instance
    std::uint64_t pieces = 0;               // created so far
    Buffer last;                            // the latest one, which may be requested again
    bool busy = false;                      // a coroutine is using it
    bool ended = false;
    Instant touched;
    net::OfferSnapshotRequest offer;
    ~Transfer() { state.reset(); }
  };

  Task<void> offer(std::shared_ptr<Transfer> transfer);
  Task<Result<bool>> ask_whether_wanted(std::shared_ptr<Transfer> transfer);
  Task<void> offer_again(std::shared_ptr<Transfer> transfer);
  void end(const std::shared_ptr<Transfer>& transfer, bool failed);

  GroupContext& context_;
  RaftTransport& transport_;
  std::map<std::uint64_t, std::shared_ptr<Transfer>> transfers_;  // by name
  TaskGroup tasks_{context_.env.loop()};
};

}  // namespace vnetfs::dht::groups
