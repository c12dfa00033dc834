#include "dht/records_client/transaction.h"

#include <algorithm>

namespace vnetfs::dht {

namespace {

// Later the intents are resolved by the operations that they block.
constexpr Duration kCleanupTimeout = seconds(20);

Task<void> finish_committed(Operations& operations, TransactionId id, std::vector<PartitionNumber> participants) {
  const Instant deadline = operations.env().now() + kCleanupTimeout;
  (void)(co_await operations.finish(id, true, std::move(participants), deadline)).ok();
}

// While the ticket is held, the session keeps the transaction's record. If cleanup fails, releasing the ticket aborts a
// pending transaction.
Task<void> abort_undecided(Operations& operations, TransactionId id, std::vector<PartitionNumber> participants,
                           Operations::Ticket home) {
  const Instant deadline = operations.env().now() + kCleanupTimeout;
  (void)(co_await operations.abort(id, std::move(participants), deadline)).ok();
  home.release();
}

}  // namespace

Task<Result<Commit>> Transaction::run(Instant deadline) {
  CHECK_MSG(parts_.size() >= 2 && std::ranges::is_sorted(parts_, {}, &BatchPart::partition),
            "transactions that prepare partitions in different orders could block each other");
  Backoff backoff = operations_.backoff(deadline);
  while (true) {
    CO_ASSIGN_OR_RETURN(std::optional<Commit> commit, co_await attempt(deadline));
    if (commit) co_return std::move(*commit);
    CO_RETURN_IF_ERROR(co_await backoff.wait());
    if (backoff.expired()) co_return Code::timed_out;
  }
}

Task<Result<std::optional<Commit>>> Transaction::attempt(Instant deadline) {
  Commit commit{.done = true, .versions = std::vector<Version>(writes_)};
  for (std::size_t part = 0; part < parts_.size(); ++part) {
    auto prepared = co_await prepare(part, deadline);
    if (!prepared.ok() || prepared->kind != OutcomeKind::done) {
      // The last participant may be prepared although no response arrived.
      co_await clean_up(false, part + 1);
      if (!prepared.ok()) co_return std::move(prepared).error();
      if (prepared->kind != OutcomeKind::condition_failed) co_return std::nullopt;
      co_return parts_[part].refusal(std::move(*prepared));
    }
    for (std::uint32_t write : parts_[part].writes) commit.versions[write] = prepared->version;
  }
  auto committed = co_await decide(deadline);
  co_await clean_up(committed.ok() && *committed, parts_.size());
  if (!committed.ok()) co_return std::move(committed).error();
  if (!*committed) co_return std::nullopt;
  co_return commit;
}

Task<Result<Outcome>> Transaction::prepare(std::size_t part, Instant deadline) {
  const PartitionNumber partition = parts_[part].partition;
  Command command{.kind = CommandKind::prepare, .batch = parts_[part].batch, .transaction = id_};
  Operations::Attempts attempts;
  if (part == 0) {
    CO_ASSIGN_OR_RETURN(attempts.ticket, co_await operations_.begin(partition, deadline));
    command.transaction = id_ = TransactionId{partition, attempts.ticket.id()};
    for (std::size_t other = 1; other < parts_.size(); ++other) command.participants.push_back(parts_[other].partition);
  }
  auto outcome = co_await operations_.run(partition, command, attempts, deadline);
  if (part == 0) home_ = std::move(attempts.ticket);
  // Only the decision takes effect, so unknown outcomes of preparations do not matter.
  if (outcome.is(Code::outcome_unknown)) co_return Error(Code::timed_out, outcome.error().to_string());
  if (outcome.ok() && (outcome->kind == OutcomeKind::invalid || outcome->kind == OutcomeKind::transaction_state))
    co_return Error(Code::internal, "partition returned an unexpected outcome for a prepare command");
  co_return outcome;
}

Task<Result<bool>> Transaction::decide(Instant deadline) {
  CHECK_MSG(id_.operation.session != 0, "only a prepared transaction is decided");
  Command command{.kind = CommandKind::decide, .transaction = id_, .commit = true};
  Operations::Attempts attempts;
  CO_ASSIGN_OR_RETURN(auto outcome, co_await operations_.run(id_.home, command, attempts, deadline));
  if (outcome.kind != OutcomeKind::transaction_state)
    co_return Error(Code::internal, "partition returned an unexpected outcome for a decide command");
  if (outcome.state == TransactionState::committed) co_return true;
  // An attempt without a response may have committed the transaction; others may have finished it and the session may
  // have been dropped since, which removed the record.
  if (outcome.state == TransactionState::absent && attempts.unknown)
    co_return Error(Code::outcome_unknown, "transaction record removed after an attempt without response");
  co_return false;
}

Task<void> Transaction::clean_up(bool commit, std::size_t prepared) {
  if (id_.operation.session == 0) co_return;
  std::vector<PartitionNumber> participants;
  for (std::size_t part = 1; part < prepared; ++part) participants.push_back(parts_[part].partition);
  if (commit) {
    home_.release();
    // If there are too many cleanup tasks, the caller waits: otherwise unfinished transactions would fill the
    // partitions.
    bool taken = operations_.run_in_background(finish_committed(operations_, id_, participants));
    if (!taken) co_await finish_committed(operations_, id_, std::move(participants));
  } else {
    // Aborts are rarer. If there are too many, operations that meet the intents resolve them.
    operations_.run_in_background(abort_undecided(operations_, id_, std::move(participants), std::move(home_)));
  }
  home_.release();
  id_ = TransactionId();
}

}  // namespace vnetfs::dht
