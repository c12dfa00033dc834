#include "dht/records_client/records_client.h"

#include "dht/partition/limits.h"
#include "dht/records_client/transaction.h"

namespace vnetfs::dht {

Task<Result<std::uint32_t>> RecordsClient::partitions(Instant deadline) {
  Backoff backoff = operations_.backoff(deadline);
  while (client_.partitions() == 0) {
    Status found = co_await client_.find_partitions(deadline);
    if (client_.partitions() != 0) break;
    if (!found.ok() && !may_retry(found.error().code())) co_return found.error();
    CO_RETURN_IF_ERROR(co_await backoff.wait());
    if (env_.now() >= deadline) co_return Error(Code::timed_out, "no node responded with the number of partitions");
  }
  co_return client_.partitions();
}

Task<Result<std::optional<Record>>> RecordsClient::get(Key key, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  if (client_.partitions() == 0) CO_RETURN_IF_ERROR(co_await partitions(deadline));
  const PartitionNumber partition = partition_of(key.partition_key, client_.partitions());
  Backoff backoff = operations_.backoff(deadline);
  while (true) {
    auto answer = co_await client_.get(partition, key, deadline);
    Error last(Code::busy, "blocked by a transaction");
    if (answer.ok()) {
      if (!answer->writer) co_return std::move(answer->record);
      std::vector<TransactionId> writers(1, *answer->writer);
      auto decided = co_await operations_.resolve_decided(partition, std::move(writers), deadline);
      if (decided.ok() && !*decided) co_return std::move(answer->record);
      if (decided.ok()) continue;
      last = std::move(decided).error();
    } else {
      last = std::move(answer).error();
    }
    if (!may_retry(last.code())) co_return last;
    CO_RETURN_IF_ERROR(co_await backoff.wait(last.retry_after_ms()));
    if (env_.now() >= deadline) co_return Error(Code::timed_out, "last attempt: " + last.to_string());
  }
}

Task<Result<Page>> RecordsClient::scan(Id partition_key, ByteVector from, ByteVector end, ScanLimits limits,
                                       Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  if (client_.partitions() == 0) CO_RETURN_IF_ERROR(co_await partitions(deadline));
  const PartitionNumber partition = partition_of(partition_key, client_.partitions());
  Backoff backoff = operations_.backoff(deadline);
  while (true) {
    auto answer = co_await client_.scan(partition, partition_key, from, end, limits, deadline);
    Error last(Code::busy, "blocked by a transaction");
    if (answer.ok()) {
      if (answer->writers.empty()) co_return std::move(answer->page);
      auto decided = co_await operations_.resolve_decided(partition, std::move(answer->writers), deadline);
      if (decided.ok() && !*decided) co_return std::move(answer->page);
      if (decided.ok()) continue;
      last = std::move(decided).error();
    } else {
      last = std::move(answer).error();
    }
    if (!may_retry(last.code())) co_return last;
    CO_RETURN_IF_ERROR(co_await backoff.wait(last.retry_after_ms()));
    if (env_.now() >= deadline) co_return Error(Code::timed_out, "last attempt: " + last.to_string());
  }
}

Task<Result<Commit>> RecordsClient::commit(Batch batch, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  CO_RETURN_IF_ERROR(validate(batch));
  if (client_.partitions() == 0) CO_RETURN_IF_ERROR(co_await partitions(deadline));
  const std::size_t writes = batch.writes.size();
  std::vector<BatchPart> parts = split(std::move(batch), client_.partitions());
  if (parts.empty()) {
    Commit nothing;
    nothing.done = true;
    co_return nothing;
  }
  if (parts.size() == 1) co_return co_await commit_within(std::move(parts[0]), writes, deadline);
  if (parts.size() > kParticipantsMax) co_return Error(Code::too_large, "batch spans too many partitions");
  co_return co_await commit_across(std::move(parts), writes, deadline);
}

Task<Result<Commit>> RecordsClient::commit_across(std::vector<BatchPart> parts, std::size_t writes, Instant deadline) {
  Transaction transaction(operations_, std::move(parts), writes);
  co_return co_await transaction.run(deadline);
}

Task<Result<Commit>> RecordsClient::commit_within(BatchPart part, std::size_t writes, Instant deadline) {
  Backoff backoff = operations_.backoff(deadline);
  CO_ASSIGN_OR_RETURN(Operations::Ticket ticket, co_await operations_.begin(part.partition, deadline));
  Command command;
  command.kind = CommandKind::batch;
  command.batch = std::move(part.batch);
  Operations::Attempts attempts;
  while (true) {
    ticket.stamp(command);
    CO_ASSIGN_OR_RETURN(Outcome outcome, co_await operations_.run(part.partition, command, attempts, deadline));
    Commit commit;
    switch (outcome.kind) {
      case OutcomeKind::done:
        commit.done = true;
        commit.versions.assign(writes, outcome.version);
        co_return commit;
      case OutcomeKind::condition_failed:
        if (outcome.failed < part.conditions.size()) commit.failed = part.conditions[outcome.failed];
        commit.found = std::move(outcome.found);
        co_return commit;
      case OutcomeKind::blocked: {
        Status way =
            co_await operations_.resolve_blockers(part.partition, std::move(outcome.transactions), backoff, deadline);
        if (way.is(Code::cancelled)) co_return Code::cancelled;
        if (!way.ok() && !way.is(Code::timed_out)) {
          // An attempt without a response may still be executed.
          if (attempts.unknown) co_return Error(Code::outcome_unknown, way.error().to_string());
          co_return way.error();
        }
        if (!way.ok() || env_.now() >= deadline) {
          if (attempts.unknown) co_return Error(Code::outcome_unknown, "timed out after an attempt without response");
          co_return Error(Code::timed_out, "blocked by another transaction");
        }
        continue;
      }
      case OutcomeKind::unknown_session:
        operations_.forget_session(ticket);
        if (attempts.unknown)
          co_return Error(Code::outcome_unknown, "the partition dropped the session of an attempt without response");
        break;
      case OutcomeKind::without_effect:
        // An earlier attempt was refused and its response lost: nothing was changed under this number.
        attempts = Operations::Attempts();
        break;
      default:
        co_return Error(Code::internal, "partition returned an unexpected outcome for a batch");
    }
    CO_ASSIGN_OR_RETURN(ticket, co_await operations_.begin(part.partition, deadline));
  }
}

}  // namespace vnetfs::dht
