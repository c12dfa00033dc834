#include "node/client/mount/write_back_state.h"

namespace vnetfs::node {

void WriteBackState::enter(Phase from, Phase to) {
  CHECK(phase_ == from);
  phase_ = to;
}

void WriteBackState::make_batch(Random& random) {
  CHECK(phase_ == Phase::storing && !batch_);
  batch_ = Batch{{}, changes_, false};
  random.fill(batch_->operation);
}

void WriteBackState::doubt() {
  CHECK(phase_ == Phase::storing && batch_);
  batch_->is_retry = true;
}

void WriteBackState::succeed() {
  CHECK(phase_ == Phase::storing && batch_ && stored_ <= batch_->last_change);
  stored_ = batch_->last_change;
  batch_.reset();
  failing_ = false;
}

void WriteBackState::fail(Error error) {
  doubt();
  failing_ = true;
  ++failures_;
  failure_ = std::move(error);
}

void WriteBackState::discard() {
  stored_ = changes_;
  batch_.reset();
}

}  // namespace vnetfs::node
