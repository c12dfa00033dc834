#include "dht/records_client/operations.h"

#include <algorithm>

#include "base/join_or_cancel.h"
#include "dht/partition/limits.h"

namespace vnetfs::dht {

namespace {

constexpr Duration kCleanupPollPeriod = milliseconds(5);

// Has no effect on a transaction that is decided already.
Command abort_command(const TransactionId& transaction) {
  return {.kind = CommandKind::decide, .transaction = transaction, .commit = false};
}

}  // namespace

Operations::Ticket::Ticket(std::shared_ptr<Session> session) : session_(std::move(session)) {
  CHECK_MSG(session_->id != 0, "an operation outside a session could be executed twice");
  id_.session = session_->id;
  id_.sequence = session_->next++;
  session_->outstanding.insert(id_.sequence);
}

Operations::Ticket& Operations::Ticket::operator=(Ticket&& other) noexcept {
  std::swap(id_, other.id_);
  std::swap(session_, other.session_);
  return *this;
}

void Operations::Ticket::release() {
  if (!session_) return;
  const std::size_t erased = session_->outstanding.erase(id_.sequence);
  CHECK(erased == 1);
  session_->changed.notify_all();
  session_.reset();
}

void Operations::Ticket::stamp(Command& command) const {
  command.operation = id_;
  command.acknowledged = session_->acknowledged();
}

Operations::Operations(Env& env, PartitionClient& client, RecordsClientOptions options)
    : env_(env),
      client_(client),
      options_(options),
      retries_(env.metrics().counter("vortex_records_client_retries_total", "Commands that were sent again")),
      unknown_(
          env.metrics().counter("vortex_records_client_outcomes_unknown_total", "Commands with an unknown outcome")),
      sessions_opened_(
          env.metrics().counter("vortex_records_client_sessions_opened_total", "Sessions opened by this node")),
      sessions_forgotten_(env.metrics().counter("vortex_records_client_sessions_expired_total",
                                                "Sessions of this node that have expired")),
      blocked_(env.metrics().counter("vortex_records_client_conflicts_total",
                                     "Operations delayed by a transaction of another client")),
      aborted_(env.metrics().counter("vortex_records_client_transactions_resolved_total",
                                     "Abandoned transactions of other clients that this node has finished")),
      cleaners_(env.loop()) {}

Task<Status> Operations::open(PartitionNumber partition, std::shared_ptr<Session> session, Instant deadline) {
  const Command command{.kind = CommandKind::open_session};
  // If an attempt opens a session without a response, the unused session does no harm.
  auto opened = co_await run(partition, command, deadline);
  if (opened.ok() && opened->kind == OutcomeKind::done) session->id = opened->version;
  sessions_opened_.add(session->id != 0);
  session->changed.notify_all();
  if (session->id != 0) co_return Status();
  auto at = sessions_.find(partition);
  if (at != sessions_.end() && at->second == session) sessions_.erase(at);
  if (!opened.ok() && !opened.is(Code::outcome_unknown)) co_return opened.error();
  co_return Code::timed_out;
}

Task<Result<Operations::Ticket>> Operations::begin(PartitionNumber partition, Instant deadline) {
  while (env_.now() < deadline) {
    std::shared_ptr<Session> session = sessions_[partition];
    if (!session) {
      session = sessions_[partition] = std::make_shared<Session>(env_.loop());
      CO_RETURN_IF_ERROR(co_await open(partition, session, deadline));
      co_return Ticket(std::move(session));
    }
    if (session->id != 0 && session->next - session->acknowledged() < kSessionWindow) co_return Ticket(session);
    // Another operation is opening it, or the oldest operation blocks the window.
    TimerId timer = env_.clock().call_at(deadline, [session] { session->changed.notify_all(); });
    bool woken = co_await session->changed.wait();
    env_.clock().cancel(timer);
    if (!woken) co_return Code::cancelled;
  }
  co_return Error(Code::timed_out, "too many operations in progress");
}

void Operations::forget_session(PartitionNumber partition, std::uint64_t session) {
  sessions_forgotten_.add();
  auto at = sessions_.find(partition);
  if (at != sessions_.end() && at->second->id == session) sessions_.erase(at);
}

Task<Result<Outcome>> Operations::run(PartitionNumber partition, Command& command, Attempts& attempts,
                                      Instant deadline) {
  Backoff pauses = backoff(deadline);
  Status retry;
  while (retry.ok()) {
    if (has_batch(command.kind) && !attempts.ticket) {
      CO_ASSIGN_OR_RETURN(attempts.ticket, co_await begin(partition, deadline));
    }
    if (attempts.ticket) attempts.ticket.stamp(command);
    // A refusal would leave the outcome unknown.
    if (attempts.unknown) command.batch.gives_way = false;
    auto outcome = co_await client_.apply(partition, command, deadline);
    if (outcome.ok() && outcome->kind == OutcomeKind::busy) outcome = Code::busy;
    if (!outcome.ok()) {
      if (!was_not_executed(outcome.error().code())) attempts.unknown = true;
      retry = co_await pause_before_retry(pauses, outcome.error());
      retries_.add(retry.ok());
    } else if (outcome->kind == OutcomeKind::blocked && has_batch(command.kind)) {
      retry = co_await resolve_blockers(partition, std::move(outcome->transactions), pauses);
      if (retry.is(Code::timed_out) || (retry.ok() && pauses.expired()))
        retry = Error(Code::timed_out, "blocked by another transaction");
    } else {
      const bool dropped = outcome->kind == OutcomeKind::unknown_session;
      if (dropped) forget_session(partition, command.operation.session);
      // Only a batch can go on under a new number. A transaction must begin again.
      const bool needs_number = dropped || outcome->kind == OutcomeKind::without_effect;
      if (!needs_number || command.kind != CommandKind::batch) co_return outcome;
      if (dropped && attempts.unknown)
        co_return Error(Code::outcome_unknown, "the partition dropped the session of an attempt without response");
      // Nothing was changed under this number, and nothing will be.
      attempts.unknown = false;
      attempts.ticket.release();
    }
  }
  if (retry.is(Code::cancelled) || !attempts.unknown) co_return retry.error();
  // An attempt without a response may still be executed.
  unknown_.add();
  co_return Error(Code::outcome_unknown, retry.error().to_string());
}

Task<Result<Outcome>> Operations::run(PartitionNumber partition, Command command, Instant deadline) {
  Attempts attempts;
  co_return co_await run(partition, command, attempts, deadline);
}

bool Operations::has_timed_out(const TransactionId& transaction) {
  const Instant* since = met_.find(transaction);
  if (!since) since = &met_.put(transaction, env_.now());
  return env_.now() - *since >= options_.abort_after;
}

Task<Result<bool>> Operations::resolve_blocker(PartitionNumber partition, TransactionId transaction, Instant deadline) {
  CO_ASSIGN_OR_RETURN(TransactionState state, co_await client_.state_of(transaction, deadline));
  if (state == TransactionState::pending) {
    if (!has_timed_out(transaction)) co_return false;
    const Command decide = abort_command(transaction);
    CO_ASSIGN_OR_RETURN(Outcome outcome, co_await client_.apply(transaction.home, decide, deadline));
    if (outcome.kind != OutcomeKind::transaction_state) co_return false;
    state = outcome.state;
    aborted_.add(state == TransactionState::aborted);
  }
  co_return co_await resolve(partition, transaction, state, deadline);
}

Task<Result<bool>> Operations::resolve(PartitionNumber partition, TransactionId transaction, TransactionState state,
                                       Instant deadline) {
  met_.erase(transaction);
  if (transaction.home == partition) co_return true;  // the decision has resolved it
  Command command{
      .kind = CommandKind::resolve, .transaction = transaction, .commit = state == TransactionState::committed};
  CO_ASSIGN_OR_RETURN(Outcome resolved, co_await client_.apply(partition, command, deadline));
  co_return resolved.kind == OutcomeKind::done;
}

Task<Status> Operations::resolve_blockers(PartitionNumber partition, std::vector<TransactionId> transactions,
                                          Backoff& backoff) {
  bool moved = false;
  blocked_.add();
  for (const TransactionId& transaction : transactions) {
    auto pushed = co_await resolve_blocker(partition, transaction, backoff.deadline());
    if (pushed.ok()) moved |= *pushed;
    if (!pushed.ok() && !may_retry(pushed.error().code())) co_return pushed.error();
  }
  if (!moved) co_return co_await backoff.wait();
  backoff.reset();
  co_return Status();
}

Task<Result<bool>> Operations::resolve_decided(PartitionNumber partition, std::vector<TransactionId> writers,
                                               Instant deadline) {
  bool decided = false;
  for (const TransactionId& writer : writers) {
    // The state matters only if it is read after the partition was read.
    CO_ASSIGN_OR_RETURN(TransactionState state, co_await client_.state_of(writer, deadline));
    if (state == TransactionState::pending) continue;
    decided = true;
    CO_RETURN_IF_ERROR(co_await resolve(partition, writer, state, deadline));
  }
  co_return decided;
}

Task<Status> Operations::force_outcome(PartitionNumber partition, TransactionId transaction, Instant deadline) {
  const Command decide = abort_command(transaction);
  CO_ASSIGN_OR_RETURN(Outcome outcome, co_await run(transaction.home, decide, deadline));
  CO_RETURN_IF_ERROR(co_await resolve(partition, transaction, outcome.state, deadline));
  co_return Status();
}

Task<Status> Operations::finish(TransactionId transaction, bool commit, std::vector<PartitionNumber> participants,
                                Instant deadline) {
  Command command{.kind = CommandKind::resolve, .transaction = transaction, .commit = commit};
  for (PartitionNumber participant : participants) CO_RETURN_IF_ERROR(co_await run(participant, command, deadline));
  command.kind = CommandKind::finish;
  CO_RETURN_IF_ERROR(co_await run(transaction.home, command, deadline));
  co_return Status();
}

Task<Status> Operations::abort(TransactionId transaction, std::vector<PartitionNumber> participants, Instant deadline) {
  const Command decide = abort_command(transaction);
  CO_ASSIGN_OR_RETURN(Outcome outcome, co_await run(transaction.home, decide, deadline));
  const bool committed = outcome.state == TransactionState::committed;
  co_return co_await finish(transaction, committed, std::move(participants), deadline);
}

bool Operations::run_in_background(Task<void> task) {
  if (cleaners_.size() >= options_.cleaners_max) return false;
  cleaners_.spawn(std::move(task));
  return true;
}

Task<void> Operations::close(PartitionNumber partition, std::uint64_t session, Instant deadline) {
  const Command command{.kind = CommandKind::close_session, .operation = {.session = session}};
  (void)(co_await run(partition, command, deadline)).ok();
}

Task<void> Operations::stop(Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  // Cleanup tasks hold sessions open.
  while (cleaners_.size() > 0 && env_.now() < deadline) {
    Status slept = co_await sleep_for(env_, kCleanupPollPeriod);
    if (!slept.ok()) break;
  }
  co_await cleaners_.stop();
  TaskGroup closing(env_.loop());
  for (const auto& [partition, session] : sessions_)
    if (session->id != 0 && session->outstanding.empty()) closing.spawn(close(partition, session->id, deadline));
  sessions_.clear();
  co_await join_or_cancel(closing);
}

}  // namespace vnetfs::dht
