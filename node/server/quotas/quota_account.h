// What one node knows about the usage under one quota, and what it allows because of that. README.md has the rules.
#pragma once

#include <cstdint>

#include "base/time.h"
#include "node/server/quotas/usage_counter.h"

namespace vnetfs::node {

class QuotaAccount {
 public:
  // All nodes together add at most one in so many parts of a limit without counting again.
  static constexpr std::uint64_t kUncountedOneIn = 20;
  // A count is used for this long, or for five times its pause.
  static constexpr Duration kCountValid = seconds(5);
  // The pause after a count, for each record: several times what it took to read it.
  static constexpr Duration kPausePerRecord = std::chrono::microseconds(4);
  // With a longer pause, the tree is large: changes do not wait for a count unless they must.
  static constexpr Duration kLargeFrom = seconds(1);

  struct Request {
    TreeUsage added, limit;
    std::size_t nodes = 1;
    std::uint64_t arrived = 0;  // counts_begun() when it arrived
  };
  enum class Verdict { allow, refuse, wait_for_count };
  Verdict judge(const Request& request, Instant now) const;
  // True if a count should begin now, so that later changes need not wait for it.
  bool count_is_due(const Request& request, Instant now) const;

  // A change that was allowed, and its end, whether it was committed or not.
  void begin_change(const TreeUsage& added) { changing_ = changing_ + added; }
  void end_change(const TreeUsage& added);

  // One count at a time. One that fails is not ended.
  void begin_count();
  void end_count(const CountedUsage& counted, Instant now);
  std::uint64_t counts_begun() const { return counts_begun_; }
  // True if the last count that was ended began after counts_begun() had this value.
  bool counted_since(std::uint64_t arrived) const { return count_number_ > arrived; }
  bool is_valid(Instant now) const { return count_number_ > 0 && now < valid_until_; }
  // No count should begin before this time.
  Instant pause_until() const { return pause_until_; }
  const TreeUsage& usage() const { return last_; }
  // False if the last count met unreadable records, so that the usage is only an estimate.
  bool is_complete() const { return unreadable_ == 0; }
  // The lower of the last two counts.
  TreeUsage least_usage() const;

 private:
  bool within_share(const Request& request, std::uint64_t parts) const;

  TreeUsage last_, previous_;
  TreeUsage changing_;       // added by changes in progress
  TreeUsage changed_;        // by changes that ended since the last count began
  TreeUsage being_counted_;  // the part of `changed_` that the count in progress contains
  TreeUsage hidden_;         // the part of `last_` that vanished when records became unreadable
  std::uint64_t counts_begun_ = 0, count_number_ = 0, unreadable_ = 0;
  bool large_ = false;
  Instant valid_until_{}, pause_until_{};
};

}  // namespace vnetfs::node
