#include "dht/groups/waiting_callers.h"

#include <algorithm>
#include <utility>

namespace vnetfs::dht::groups {

void WaitingCallers::add(Index index, Proposal& proposal) {
  proposal.term = raft_.term();
  proposals_.emplace(index, &proposal);
}

void WaitingCallers::withdraw(Index index, const Proposal& proposal) {
  auto [from, to] = proposals_.equal_range(index);
  auto at = std::find_if(from, to, [&proposal](const auto& entry) { return entry.second == &proposal; });
  if (at != to) proposals_.erase(at);
}

void WaitingCallers::complete(Proposal& proposal, Result<ByteVector> result) {
  proposal.result.emplace(std::move(result));
  proposal.wait_point.wake();
}

// A command proposed for this index in the entry's term was executed, one proposed in another term was not.
void WaitingCallers::applied(Index index, raft::Term term, ByteVector answer, Instant now) {
  while (!proposals_.empty() && proposals_.begin()->first <= index) {
    auto [at, proposal] = *proposals_.begin();
    proposals_.erase(proposals_.begin());
    if (at < index) {
      // A snapshot included this index.
      complete(*proposal, Code::outcome_unknown);
    } else if (proposal->term == term) {
      context_.metrics.commit_time.record(now - proposal->begun);
      complete(*proposal, std::move(answer));
    } else {
      complete(*proposal, Error(Code::not_leader, "the command was replaced by another leader"));
    }
  }
}

void WaitingCallers::check(Instant now) {
  check_readers(now);
  check_proposals(now);
}

void WaitingCallers::check_proposals(Instant now) {
  if (proposals_.empty() || now < check_at_) return;
  check_at_ = now + kWaitersPeriod;
  bool abandoned = !raft_.is_leader() && now >= lost_at_ + kLostLeaderTimeout;
  for (auto at = proposals_.begin(); at != proposals_.end();) {
    Proposal& proposal = *at->second;
    if (!abandoned && now < proposal.deadline) {
      ++at;
      continue;
    }
    at = proposals_.erase(at);
    context_.metrics.unknown.add();
    complete(proposal, Error(Code::outcome_unknown, abandoned ? "leadership was lost" : "not committed in time"));
  }
}

void WaitingCallers::check_readers(Instant now) {
  for (std::size_t i = 0; i < readers_.size();) {
    Reader& reader = *readers_[i];
    std::optional<Status> result;
    if (!raft_.is_leader()) {
      result.emplace(Code::not_leader);
    } else if (reader.target == 0 && raft_.may_read(reader.since, now)) {
      reader.target = raft_.commit();
    }
    if (!result && reader.target != 0 && raft_.applied_index() >= reader.target) result.emplace();
    if (!result && now >= reader.deadline) result.emplace(Code::timed_out);
    if (!result) {
      ++i;
      continue;
    }
    readers_.erase(readers_.begin() + static_cast<std::ptrdiff_t>(i));
    reader.result = std::move(result);
    reader.wait_point.wake();
  }
}

void WaitingCallers::fail(const Error& error) {
  for (auto& [index, proposal] : std::exchange(proposals_, {}))
    complete(*proposal, error.is(Code::not_found) ? Error(Code::outcome_unknown, "the replica was removed") : error);
  for (Reader* reader : std::exchange(readers_, {})) {
    reader->result.emplace(error);
    reader->wait_point.wake();
  }
}

}  // namespace vnetfs::dht::groups
