#include "dht/records_client/transaction_resolver.h"

#include <algorithm>

#include "dht/partition/partition_machine.h"

namespace vnetfs::dht {

Task<void> TransactionResolver::stop() {
  workers_.cancel();
  co_await tasks_.stop();
  co_await workers_.stop();
}

void TransactionResolver::find_unfinished(PartitionNumber partition, std::set<Unfinished>& into) {
  auto view = host_.view(partition, groups::WithMembers::no);
  auto* machine = static_cast<PartitionMachine*>(host_.machine(partition));
  if (!view || !machine || view->role != raft::Role::leader) return;
  for (const auto& [operation, decision] : machine->state().transaction_records().all()) {
    if (into.size() >= kResolverSeenMax) return;
    // Decided and finished: the record only waits for its session.
    if (decision.state != TransactionState::pending && decision.participants.empty()) continue;
    into.insert(Unfinished{partition, TransactionId{partition, operation}});
  }
  for (const auto& [transaction, prepared] : machine->state().intents().prepared()) {
    if (into.size() >= kResolverSeenMax) return;
    if (transaction.home != partition) into.insert(Unfinished{partition, transaction});
  }
}

Task<void> TransactionResolver::run() {
  while (true) {
    Status slept = co_await routine_pause(env_, kResolvePeriod);
    if (!slept.ok()) co_return;
    std::set<Unfinished> found;
    for (groups::GroupId group : host_.groups()) find_unfinished(group, found);
    choose(found);
    const std::size_t workers = std::min(todo_.size(), kResolveConcurrentMax);
    for (std::size_t i = 0; i < workers; ++i) workers_.spawn(work());
    co_await workers_.join();
    todo_.clear();
    seen_ = std::move(found);
  }
}

// Selects those that were also found in the previous pass, continuing after the last one processed.
void TransactionResolver::choose(const std::set<Unfinished>& found) {
  auto at = found.upper_bound(last_);
  for (std::size_t i = 0; i < found.size() && todo_.size() < kResolveMax; ++i, ++at) {
    if (at == found.end()) at = found.begin();
    if (seen_.contains(*at)) todo_.push_back(*at);
  }
  if (!todo_.empty()) last_ = todo_.back();
}

// Several workers, since an unreachable home or participant delays only one of them.
Task<void> TransactionResolver::work() {
  while (!todo_.empty()) {
    Unfinished unfinished = todo_.front();
    todo_.pop_front();
    Status resolved = co_await resolve(unfinished);
    if (resolved.is(Code::cancelled)) co_return;
  }
}

Task<Status> TransactionResolver::resolve(Unfinished unfinished) {
  const Instant deadline = env_.now() + kResolvePeriod;
  if (unfinished.transaction.home != unfinished.partition) {
    Backoff backoff = operations_.backoff(deadline);
    std::vector<TransactionId> one(1, unfinished.transaction);
    co_return co_await operations_.resolve_blockers(unfinished.partition, std::move(one), backoff);
  }
  auto* machine = static_cast<PartitionMachine*>(host_.machine(unfinished.partition));
  const TransactionRecords::Record* decision =
      machine ? machine->state().transaction_records().find(unfinished.transaction.operation) : nullptr;
  if (!decision) co_return Status();
  std::vector<PartitionNumber> participants = decision->participants;
  // Has no effect on a decision already made.
  co_return co_await operations_.abort(unfinished.transaction, std::move(participants), deadline);
}

}  // namespace vnetfs::dht
