// The writes of one replica to the log, and what follows when they are durable.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>

#include "dht/groups/full_disk.h"
#include "dht/groups/group_context.h"
#include "dht/groups/records.h"

namespace vnetfs::dht::groups {

// Writes take effect in order, and messages that depend on a write are sent when it is durable. Only a base record may
// overtake earlier writes, if the log has no space left, since it alone can free space. A start that finds it without
// the overtaken writes reads the same state and a shorter log, and nothing was acknowledged beyond that.
class WriteQueue {
 public:
  using Done = std::move_only_function<void(Result<wal::Lsn>)>;

  // `positions`: of the entries that are in the log already, with this size.
  WriteQueue(GroupContext& context, Group& group, FullDisk& disk, EntryPositions positions, std::size_t bytes);
  ~WriteQueue();

  // Queues what must be written according to Raft.
  void add(raft::Ready ready);
  // Queues a base record. `done` is called when it is durable or was given up.
  void add_base(const Base& base, Done done);
  bool empty() const { return writes_.empty(); }
  // Passes queued writes to the log.
  void submit(Instant now);
  // Informs Raft about completed writes, and sends their messages.
  void finish();
  // Discards writes that the log has not accepted yet.
  void clear();
  // When to submit writes again that the log has refused; none if there are none.
  std::optional<Instant> retry_at() const;

  // Log positions of the replica's entries.
  EntryPositions& positions() { return positions_; }
  const EntryPositions& positions() const { return positions_; }
  // Written since the last checkpoint.
  std::size_t unsaved_bytes() const { return unsaved_bytes_; }
  void saved() { unsaved_bytes_ = 0; }

 private:
  class Write;
  void enqueue(std::unique_ptr<Write> write);
  bool base_waits_for_cut() const;
  void submit_first(Instant now);

  GroupContext& context_;
  Group& group_;
  FullDisk& disk_;
  EntryPositions positions_;
  std::deque<std::unique_ptr<Write>> writes_;  // in order; the first ones are submitted to the log
  Instant no_space_until_{};
  Instant no_reserve_until_{};  // the same for base records
  std::size_t unsaved_bytes_;
};

}  // namespace vnetfs::dht::groups
