#include "dht/groups/full_disk.h"

#include <algorithm>

#include "net/channel.h"

namespace vnetfs::dht::groups {

void FullDisk::wrote(bool successful) {
  if (successful == !refused_since_) return;
  refused_since_.reset();
  if (!successful) refused_since_ = context_.env.now();
  proof_ = 0;
}

Status FullDisk::may_propose() const {
  if (!refused_since_) return Status();
  const bool alone = raft_.configuration().voters.size() == 1;
  if (!alone && raft_.commit() == raft_.log().last_index()) return Status();
  if (alone || context_.env.now() >= std::max(*refused_since_, progressed_at_) + kHeadroomTimeout)
    return Error(Code::no_space, "the log has no space left");
  return Error(Code::busy, "this node has no log space; another one may take over").with_retry_after(net::kBusyRetryMs);
}

void FullDisk::proposed(Index index) {
  if (refused_since_ && proof_ == 0 && context_.env.now() >= *refused_since_ + kProofAfter) proof_ = index;
}

std::optional<raft::Replica> FullDisk::successor() const {
  if (proof_ == 0 || !raft_.decides() || raft_.transferring()) return std::nullopt;
  const Index last = raft_.log().last_index();
  const raft::Replica& self = raft_.options().self;
  if (last < proof_ || raft_.commit() < last || raft_.match_of(self) >= last) return std::nullopt;
  for (const raft::Replica& voter : raft_.configuration().voters)
    if (voter != self && raft_.match_of(voter) == last) return voter;
  return std::nullopt;
}

}  // namespace vnetfs::dht::groups
