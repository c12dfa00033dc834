// How far the changes of one file are stored. Changes are counted, and stored in batches, one at a time:
//
//   paused <-- pause() --- idle --- begin() --> storing
//          --- resume() ->      <-- end() -----
//
// While it is storing, the batch succeeds or fails. One that has failed is sent again unchanged, with the same
// operation id, since it may have taken effect; unless discard() gives up all changes.
#pragma once

#include <optional>

#include "base/random.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

class WriteBackState {
 public:
  struct Batch {
    OperationId operation{};
    std::uint64_t last_change = 0;
    bool is_retry = false;
  };

  bool idle() const { return phase_ == Phase::idle; }
  bool dirty() const { return stored_ != changes_; }
  std::uint64_t changes() const { return changes_; }
  // Changes that were discarded count as stored.
  std::uint64_t stored() const { return stored_; }
  const std::optional<Batch>& batch() const { return batch_; }
  // Whether the last attempt has failed; how many have; the last error.
  bool failing() const { return failing_; }
  std::uint64_t failures() const { return failures_; }
  const Error& failure() const { return failure_; }

  void add_change() { ++changes_; }
  // While the name or the lease of the file changes.
  void pause() { enter(Phase::idle, Phase::paused); }
  void resume() { enter(Phase::paused, Phase::idle); }
  void begin() { enter(Phase::idle, Phase::storing); }
  void end() { enter(Phase::storing, Phase::idle); }

  // Makes one batch of all changes so far.
  void make_batch(Random& random) {
    CHECK(phase_ == Phase::storing && !batch_);
    batch_ = Batch{{}, changes_, false};
    random.fill(batch_->operation);
  }

  // The batch may have taken effect.
  void doubt() {
    CHECK(phase_ == Phase::storing && batch_);
    batch_->is_retry = true;
  }

  void succeed() {
    CHECK(phase_ == Phase::storing && batch_ && stored_ <= batch_->last_change);
    stored_ = batch_->last_change;
    batch_.reset();
    failing_ = false;
  }

  void fail(Error error) {
    doubt();
    failing_ = true;
    ++failures_;
    failure_ = std::move(error);
  }

  void discard() {
    stored_ = changes_;
    batch_.reset();
  }

 private:
  enum class Phase : std::uint8_t { idle, storing, paused };
  void enter(Phase from, Phase to) {
    CHECK(phase_ == from);
    phase_ = to;
  }

  Phase phase_ = Phase::idle;
  std::optional<Batch> batch_;
  std::uint64_t changes_ = 0, stored_ = 0;  // stored_ <= batch_->last_change <= changes_
  bool failing_ = false;
  std::uint64_t failures_ = 0;
  Error failure_{Code::internal};
};

}  // namespace vnetfs::node
