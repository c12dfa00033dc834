#include "dht/records_client/operations.h"

#include <algorithm>

#include "base/decrease.h"
#include "dht/partition/limits.h"

namespace vnetfs::dht {

namespace {

constexpr Duration kCleanupPollPeriod = milliseconds(5);

Error too_late(const Operations::Attempts& attempts, const Error& last) {
  Code code = attempts.unknown ? Code::outcome_unknown : Code::timed_out;
  return Error(code, "last attempt: " + last.to_string());
}

}  // namespace

Operations::Ticket::Ticket(PartitionNumber partition, std::shared_ptr<Session> session)
    : partition_(partition), session_(std::move(session)) {
  CHECK_MSG(session_->id != 0, "an operation outside a session could be executed twice");
  id_.session = session_->id;
  id_.sequence = session_->next++;
  session_->outstanding.insert(id_.sequence);
}

Operations::Ticket& Operations::Ticket::operator=(Ticket&& other) noexcept {
  std::swap(partition_, other.partition_);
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

Operations::~Operations() = default;

Task<Status> Operations::open(PartitionNumber partition, std::shared_ptr<Session> session, Instant deadline) {
  Command command;
  command.kind = CommandKind::open_session;
  // If an attempt opens a session without a response, the unused session does no harm.
  Attempts attempts;
  auto opened = co_await run(partition, command, attempts, deadline);
  if (opened.ok() && opened->kind == OutcomeKind::done) session->id = opened->version;
  sessions_opened_.add(session->id != 0);
  session->failed = session->id == 0;
  session->changed.notify_all();
  if (session->failed) {
    auto at = sessions_.find(partition);
    if (at != sessions_.end() && at->second == session) sessions_.erase(at);
    if (!opened.ok() && !opened.is(Code::outcome_unknown)) co_return opened.error();
    co_return Code::timed_out;
  }
  co_return Status();
}

Task<Result<std::shared_ptr<Operations::Session>>> Operations::session_of(PartitionNumber partition, Instant deadline) {
  while (env_.now() < deadline) {
    std::shared_ptr<Session>& entry = sessions_[partition];
    if (!entry) {
      entry = std::make_shared<Session>(env_.loop());
      std::shared_ptr<Session> session = entry;
      CO_RETURN_IF_ERROR(co_await open(partition, session, deadline));
      co_return session;
    }
    std::shared_ptr<Session> session = entry;
    if (session->id != 0 && session->next - session->acknowledged() < kSessionWindow) co_return session;
    // Another operation is opening it, or the oldest operation blocks the window.
    TimerId timer =
        env_.clock().call_at(deadline, UniqueFunction<void()>([session] { session->changed.notify_all(); }));
    bool woken = co_await session->changed.wait();
    env_.clock().cancel(timer);
    if (!woken) co_return Code::cancelled;
  }
  co_return Error(Code::timed_out, "too many operations in progress");
}

Task<Result<Operations::Ticket>> Operations::begin(PartitionNumber partition, Instant deadline) {
  CO_ASSIGN_OR_RETURN(std::shared_ptr<Session> session, co_await session_of(partition, deadline));
  co_return Ticket(partition, std::move(session));
}

void Operations::forget_session(const Ticket& ticket) {
  sessions_forgotten_.add();
  auto at = sessions_.find(ticket.partition());
  if (at != sessions_.end() && at->second->id == ticket.id().session) sessions_.erase(at);
}

Task<Result<Outcome>> Operations::run(PartitionNumber partition, const Command& command, Attempts& attempts,
                                      Instant deadline) {
  Backoff waits = backoff(deadline);
  while (true) {
    auto outcome = co_await client_.apply(partition, command, deadline);
    if (outcome.ok() && outcome->kind != OutcomeKind::busy) co_return outcome;
    Error last(Code::busy);
    if (!outcome.ok()) last = std::move(outcome).error();
    if (last.is(Code::cancelled)) co_return last;
    if (!was_not_executed(last.code())) attempts.unknown = true;
    if (!may_retry(last.code())) {
      if (!attempts.unknown) co_return last;
      unknown_.add();
      co_return Error(Code::outcome_unknown, last.to_string());
    }
    Status waited = co_await waits.wait(last.retry_after_ms());
    if (waited.is(Code::cancelled)) co_return Code::cancelled;
    if (!waited.ok() || env_.now() >= deadline) {
      if (attempts.unknown) unknown_.add();
      co_return too_late(attempts, last);
    }
    retries_.add();
  }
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
    Command decide;
    decide.kind = CommandKind::decide;
    decide.transaction = transaction;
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
  if (transaction.home == partition) co_return true;
  // At home, the decision has already resolved it.
  Command command;
  command.kind = CommandKind::resolve;
  command.transaction = transaction;
  command.commit = state == TransactionState::committed;
  CO_ASSIGN_OR_RETURN(Outcome resolved, co_await client_.apply(partition, command, deadline));
  co_return resolved.kind == OutcomeKind::done;
}

Task<Status> Operations::resolve_blockers(PartitionNumber partition, std::vector<TransactionId> transactions,
                                          Backoff& backoff, Instant deadline) {
  bool moved = false;
  blocked_.add();
  for (const TransactionId& transaction : transactions) {
    auto pushed = co_await resolve_blocker(partition, transaction, deadline);
    if (pushed.ok()) moved |= *pushed;
    if (!pushed.ok() && !may_retry(pushed.error().code())) co_return pushed.error();
  }
  if (moved) {
    backoff.reset();
    co_return Status();
  }
  co_return co_await backoff.wait();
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
  Command decide;
  decide.kind = CommandKind::decide;
  decide.transaction = transaction;
  Attempts attempts;
  CO_ASSIGN_OR_RETURN(Outcome outcome, co_await run(transaction.home, decide, attempts, deadline));
  auto resolved = co_await resolve(partition, transaction, outcome.state, deadline);
  if (!resolved.ok()) co_return resolved.error();
  co_return Status();
}

Task<Status> Operations::finish(TransactionId transaction, bool commit, std::vector<PartitionNumber> participants,
                                Instant deadline) {
  Command command;
  command.kind = CommandKind::resolve;
  command.transaction = transaction;
  command.commit = commit;
  for (PartitionNumber participant : participants) {
    Attempts attempts;
    CO_RETURN_IF_ERROR(co_await run(participant, command, attempts, deadline));
  }
  command.kind = CommandKind::finish;
  Attempts attempts;
  CO_RETURN_IF_ERROR(co_await run(transaction.home, command, attempts, deadline));
  co_return Status();
}

Task<Status> Operations::abort(TransactionId transaction, std::vector<PartitionNumber> participants, Instant deadline) {
  Command command;
  command.kind = CommandKind::decide;
  command.transaction = transaction;
  Attempts attempts;
  CO_ASSIGN_OR_RETURN(Outcome outcome, co_await run(transaction.home, command, attempts, deadline));
  const bool committed = outcome.state == TransactionState::committed;
  co_return co_await finish(transaction, committed, std::move(participants), deadline);
}

bool Operations::run_in_background(Task<void> task) {
  if (cleaners_.size() >= options_.cleaners_max) return false;
  cleaners_.spawn(std::move(task));
  return true;
}

Task<void> Operations::close(PartitionNumber partition, std::shared_ptr<Session> session, Instant deadline,
                             Closing& closing) {
  Command command;
  command.kind = CommandKind::close_session;
  command.operation.session = session->id;
  Attempts attempts;
  (void)(co_await run(partition, command, attempts, deadline)).ok();
  if (decrease(closing.left) == 0) closing.done.wake();
}

Task<void> Operations::stop(Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  // Cleanup tasks hold sessions open.
  while (cleaners_.size() > 0 && env_.now() < deadline) {
    Status slept = co_await sleep_for(env_, kCleanupPollPeriod);
    if (!slept.ok()) break;
  }
  co_await cleaners_.stop();
  Closing closing(env_.loop());
  TaskGroup group(env_.loop());
  for (const auto& [partition, session] : sessions_)
    if (session->id != 0 && session->outstanding.empty()) ++closing.left;
  for (const auto& [partition, session] : sessions_)
    if (session->id != 0 && session->outstanding.empty()) group.spawn(close(partition, session, deadline, closing));
  sessions_.clear();
  if (closing.left > 0) {
    bool woken = co_await closing.done.wait();
    if (!woken) group.cancel();
  }
  co_await group.join();
}

}  // namespace vnetfs::dht
