#include "dht/groups/remote_replicas.h"

namespace vnetfs::dht::groups {

namespace {
constexpr Duration kReadReplicaWithin = seconds(10);
}  // namespace

Task<Result<ByteVector>> RemoteReplicas::call(std::size_t which, Index entry, ByteVector question) {
  if (failed_.contains(which)) co_return Code::unreachable;
  net::ReadReplicaRequest request = request_;
  request.entry = entry;
  request.question = std::move(question);
  auto reply = co_await transport_.call<net::ReadReplica>(nodes_[which], std::move(request), kReadReplicaWithin);
  if (reply.ok()) co_return std::move(reply->response.answer);
  if (!reply.is(Code::not_found) && !reply.is(Code::damaged)) failed_.insert(which);
  co_return reply.error();
}

Task<Result<raft::Entry>> RemoteReplicas::find_entry(Index index, raft::Term term_min, raft::Term term_max) {
  for (std::size_t which = 0; which < count(); ++which) {
    const Result<ByteVector> answer = co_await call(which, index, ByteVector());
    if (answer.is(Code::cancelled)) co_return answer.error();
    if (!answer.ok()) continue;
    CO_ASSIGN_OR_RETURN(raft::Entry entry, decode<raft::Entry>(*answer));
    if (entry.index == index && entry.term >= term_min && entry.term <= term_max) co_return entry;
  }
  co_return Code::not_found;
}

Task<Status> RemoteReplicas::complete_log(ReplicaRemains& remains) {
  std::vector<raft::Entry> own = std::exchange(remains.entries, {});
  const raft::Entry end{.term = UINT64_MAX, .index = UINT64_MAX};
  own.push_back(end);
  raft::Entry last{.index = remains.index};
  for (const raft::Entry& next : own) {
    while (last.index + 1 < next.index) {
      const Result<raft::Entry> found = co_await find_entry(last.index + 1, last.term, next.term);
      if (found.is(Code::not_found)) break;
      CO_RETURN_IF_ERROR(found);
      last = remains.entries.emplace_back(*found);
    }
    if (next.index != end.index) last = remains.entries.emplace_back(next);
  }
  co_return Status();
}

}  // namespace vnetfs::dht::groups
