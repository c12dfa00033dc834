// Group commit. Batches are copied into a pending group while the previous group is being written; each group costs one
// write and one sync.
#pragma once

#include <array>
#include <span>
#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "wal/group.h"
#include "wal/owners.h"
#include "wal/segments.h"

namespace vnetfs::wal {

// A batch of records, or a control record (truncate or drop).
struct Request {
  RecordType type = RecordType::data;
  // For data:
  std::span<const Record> batch;
  bool from_reserve = false;  // may use the space that is reserved for truncation
  // For control records:
  OwnerId owner = 0;
  Lsn before;
};

class CompletionList;

// Receives the outcome of a submitted batch: durable, or the error. Destroying it earlier withdraws a batch that still
// waits for space; otherwise only the notification is lost. finished() runs on the loop thread and may submit again or
// destroy the completion.
class Completion {
 public:
  Completion() = default;
  virtual ~Completion() { unlink(); }
  Completion(const Completion&) = delete;
  Completion& operator=(const Completion&) = delete;

  virtual void finished(const Status& status) = 0;
  // Position of the batch. Valid after finished() reported success.
  const BatchPosition& appended() const { return appended_; }

 private:
  friend class Committer;
  friend class CompletionList;
  void unlink();
  Request request_;
  BatchPosition appended_;
  CompletionList* list_ = nullptr;
  Completion* before_ = nullptr;
  Completion* after_ = nullptr;
};

// An intrusive list: adding and removing allocate nothing.
class CompletionList {
 public:
  CompletionList() { sentinel_.before_ = sentinel_.after_ = &sentinel_; }
  bool empty() const { return size_ == 0; }
  std::size_t size() const { return size_; }
  Completion& front() { return *sentinel_.after_; }
  // Removes it from its current list first.
  void push_back(Completion& completion);
  void take_all(CompletionList& from);
  // Notifies all completions that are in the list now; those added meanwhile are kept.
  void finish(const Status& status);

 private:
  friend class Completion;
  struct Sentinel final : Completion {
    void finished(const Status&) override {}
  };
  Sentinel sentinel_;
  std::size_t size_ = 0;
};

// The end of the log as recovery found it.
struct LogEnd {
  std::uint64_t log_id = 0;
  Lsn position;                // of the next group; offset 0 opens a new segment
  std::uint64_t sequence = 0;  // of the last group
  std::uint64_t checksum = 0;  // of the last group
  // An unfinished group lies at `position`, possibly with a valid header. The next group must overwrite it, or later
  // recoveries would read both.
  bool unfinished_group = false;
};

class Committer {
 public:
  Committer(Env& env, Segments& segments, Owners& owners, const Options& options);

  void begin(const LogEnd& end);
  // Writes groups until cancelled, failed or closed.
  Task<void> run();

  // Queues the batch. It becomes durable as a whole or not at all, after all batches submitted before it. While the log
  // has no space the batch waits, and the caller must keep the records unchanged until then. If an error is returned,
  // nothing was queued and the completion is not notified.
  Status submit(const Request& request, Completion& completion);
  bool withdraw(Completion& completion);
  // The same for coroutines.
  Task<Result<BatchPosition>> append(Request request);
  // True while batches wait for space.
  bool congested() const { return !queue_.empty(); }

  // Position after the last durable group.
  const LogEnd& end() const { return end_; }
  const Status& state() const { return state_; }
  // Requests a group even if there are no records for it. Writing a group records that all earlier ones are durable,
  // and which segment is the oldest.
  void request_empty_group();
  // See Log::confirm(). Does nothing while batches wait, or space is short.
  void confirm();
  // Accepts no more batches. run() ends after the pending ones and a final empty group.
  void close();
  // Fails all pending and future calls with `error`.
  void fail(const Error& error);
  // A spare segment has become available, or could not be created.
  void spares_changed();

 private:
  struct Effect {
    RecordType type = RecordType::data;
    Owner* owner = nullptr;
    std::uint64_t sequence_before = 0;
    Lsn at;  // the last data record, the truncation point, or the drop record
  };
  struct PendingGroup {
    explicit PendingGroup(const Options& options) : group(options.group_bytes, options.cipher) {}
    Group group;
    std::vector<Effect> effects;
    CompletionList waiting;
    std::uint64_t number = 0;  // unique for each attempt to write a group
  };
  struct Waiter;

  Status check_batch(std::span<const Record> batch) const;
  // Returns `busy` while there is no space.
  Status stage(const Request& request, Completion& completion);
  Status stage_batch(const Request& request, BatchPosition& appended);
  Status stage_control(const Request& request, BatchPosition& appended);
  bool too_many_owners(std::span<const Record> batch) const;

  // Decides how much of the last segment may be used when no further one can be created.
  enum class Use { data, from_reserve, truncation, empty_group };
  CompletionList& queue_of(const Request& request);
  Status ensure_space(std::size_t bytes, std::size_t new_owners, Use use);
  std::uint64_t limit_of(SegmentId segment, Use use);
  Status next_segment(Use use);
  std::size_t table_bytes(std::size_t new_owners) const;
  void restart(PendingGroup& filling, Lsn position);
  Effect& effect_of(Owner& owner, RecordType type);
  Lsn add(const Record& record, bool last);

  Task<Status> write_group();
  void publish(PendingGroup& group, const GroupHeader& header);
  // Admits waiting batches as far as there is space.
  void admit();
  void fail_waiting(const Error& error);
  void apply(PendingGroup& group);
  void undo(PendingGroup& group);
  void failed_write(const Error& error);

  Env& env_;
  Segments& segments_;
  Owners& owners_;
  const Options options_;
  std::array<PendingGroup, 2> buffers_;
  PendingGroup* filling_ = &buffers_[0];
  PendingGroup* writing_ = &buffers_[1];
  LogEnd end_;  // after the last durable group
  std::uint64_t attempts_ = 0;
  bool empty_group_requested_ = false;
  bool closing_ = false;
  bool last_had_records_ = false;
  bool confirmed_ = false;  // no owner has written since the last confirm()
  bool blocked_on_spare_ = false;
  Status state_;
  CompletionList queue_;          // data, waiting for space in order of arrival
  CompletionList control_queue_;  // control records: they free space, so they wait for no data
  CompletionList reserve_queue_;  // data from the reserve; goes before other data
  WaitPoint idle_;

  Counter& groups_total_;
  Counter& batches_total_;
  Counter& records_total_;
  Counter& bytes_total_;
  Gauge& live_segments_;
  Histogram& write_seconds_;
};

}  // namespace vnetfs::wal
