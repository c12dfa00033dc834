// Turns the buffers of a replica into tables, merges and scrubs these in the background, and deletes unused files.
#pragma once

#include <functional>
#include <set>

#include "base/task_group.h"
#include "dht/tables/merge.h"
#include "dht/tables/merge_policy.h"
#include "dht/tables/record_tree.h"

namespace vnetfs::dht {

// What a checkpoint stores about a RecordTree.
struct TreeManifest {
  RecordTotals totals;
  Version complete_after = 0;
  std::uint64_t retained_bytes = 0;  // see Compactor::retained_bytes()
  std::vector<TableInfo> tables;     // the newest first
  VORTEX_FIELDS(totals, complete_after, retained_bytes, tables)
};

// A merge takes effect in memory at once, and on disk with the next checkpoint.
class Compactor {
 public:
  // `positions` returns those at which records can be read now. The references must outlive it.
  Compactor(ReplicaFiles& files, RecordTree& tree, std::function<Positions()> positions);
  Task<void> stop() { return tasks_.stop(); }

  // Replaces the content of the tree. `damaged` if a file is missing.
  Status restore(const TreeManifest& manifest);

  // The records at the time of begin_flush(), in tables. Tables of later merges are not among them, since these may
  // lack versions that could still be read then.
  struct Flushed {
    TreeManifest manifest;
    std::vector<DataFilePtr> files;
    std::uint64_t obsolete_bytes = 0;
  };
  struct Flush {
    MergePlan plan;
    RecordTotals totals;
    std::uint64_t obsolete_bytes = 0, purged_bytes = 0;
  };
  // One at a time. Each must be followed by flush() or cancel_flush().
  Flush begin_flush();
  void cancel_flush(const Flush& begun);
  Task<Result<Flushed>> flush(Flush begun);
  // The next start will load this result of a flush.
  void checkpointed(Flushed flushed);
  // The size of files that only the last checkpoint needs; at least 1 if a merge has ended since.
  std::uint64_t obsolete_bytes() const { return obsolete_bytes_; }

  // To be called periodically. All replicas have the changes up to `horizon`. `eager`: see worth_merging_all().
  void maintain(Version horizon, bool eager);
  bool scrubbing() const { return scrub_at_ == Instant::max() || scrubs_asked_ != files_.store().scrubs_asked; }

  // These tables are damaged, so only newer ones can be merged.
  void exclude_from_merges(std::set<std::uint32_t> tables) { excluded_ = std::move(tables); }
  // Waits for running merges, and reserves all tables. end_repair() must follow; it replaces them, if there is a
  // result.
  Task<Result<MergePlan>> begin_repair();
  void end_repair(const MergePlan& plan, const Result<Merged>& repaired);

  const TableUsage& usage() const { return usage_; }
  // The size of versions that can be read only at earlier positions, as the last merge of all tables has found,
  // less what was purged since.
  std::uint64_t retained_bytes() const;

 private:
  struct Choice {
    std::size_t first = 0, count = 0;
  };
  // What is left besides the present records after a merge of all tables.
  struct Remainder {
    Positions positions;
    std::uint64_t retained_bytes = 0, late_bytes = 0;
    Version late_until = 0;
    std::uint64_t purged_bytes = 0;  // by the purges that the merge has seen
  };
  MergePlan claim(std::size_t first, std::size_t count);
  void release(const MergePlan& plan);
  // The sizes are those of the present records, and of what was purged, in the input and the older tables.
  Task<Result<Merged>> carry_out(const MergePlan& plan, std::uint64_t present_bytes, std::uint64_t purged_bytes);
  Version horizon() const;
  std::optional<Choice> choose(bool is_long) const;
  void start_tasks();
  Task<void> merge_tables(bool is_long);
  Task<void> scrub_tables();

  Env& env_;
  ReplicaFiles& files_;
  RecordTree& tree_;
  const std::function<Positions()> positions_;
  TableUsage usage_;                 // of the tables of the tree
  std::uint64_t present_bytes_ = 0;  // of the records that would be present without the buffers
  std::uint64_t purged_bytes_ = 0;   // RecordTree::purged_bytes() without the buffers
  Remainder remainder_;
  std::uint64_t obsolete_bytes_ = 0;
  std::set<std::uint32_t> claimed_;  // tables that are being merged
  std::set<std::uint32_t> excluded_;
  std::size_t plans_ = 0;  // of the flushes, merges and repairs in progress
  Version horizon_ = 0;
  bool eager_ = false;
  bool merging_[2] = {};              // short and long merges
  Instant merges_from_{}, scrub_at_;  // the latter is Instant::max() during a scrub
  std::uint64_t scrubs_asked_ = files_.store().scrubs_asked;
  TaskGroup tasks_;
};

}  // namespace vnetfs::dht
