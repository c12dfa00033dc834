#include "dht/records_client/records_client.h"

#include "dht/partition/limits.h"
#include "dht/records_client/transaction.h"

namespace vnetfs::dht {

Task<Status> RecordsClient::find_partitions(Instant deadline) {
  Backoff backoff = operations_.backoff(deadline);
  while (client_.partitions() == 0) {
    Status found = co_await client_.find_partitions(deadline);
    if (client_.partitions() != 0) break;
    if (!found.ok() && !may_retry(found.error().code())) co_return found.error();
    CO_RETURN_IF_ERROR(co_await backoff.wait());
    if (env_.now() >= deadline) co_return Error(Code::timed_out, "no node responded with the number of partitions");
  }
  co_return Status();
}

Task<Result<std::optional<Record>>> RecordsClient::get(Key key, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  if (client_.partitions() == 0) CO_RETURN_IF_ERROR(co_await find_partitions(deadline));
  const PartitionNumber partition = partition_of(key.partition_key, client_.partitions());
  Backoff backoff = operations_.backoff(deadline);
  while (true) {
    auto answer = co_await client_.get(partition, key, deadline);
    if (answer.ok()) {
      if (!answer->writer) co_return std::move(answer->record);
      std::vector<TransactionId> writers(1, *answer->writer);
      auto decided = co_await operations_.resolve_decided(partition, std::move(writers), deadline);
      if (decided.ok() && !*decided) co_return std::move(answer->record);
      if (!decided.ok()) answer = std::move(decided).error();
    }
    if (!answer.ok()) CO_RETURN_IF_ERROR(co_await pause_before_retry(backoff, answer.error()));
  }
}

Task<Result<Page>> RecordsClient::scan(Id partition_key, ByteVector from, ByteVector end, ScanLimits limits,
                                       Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  if (client_.partitions() == 0) CO_RETURN_IF_ERROR(co_await find_partitions(deadline));
  const PartitionNumber partition = partition_of(partition_key, client_.partitions());
  Backoff backoff = operations_.backoff(deadline);
  while (true) {
    auto answer = co_await client_.scan(partition, partition_key, from, end, limits, deadline);
    if (answer.ok()) {
      if (answer->writers.empty()) co_return std::move(answer->page);
      auto decided = co_await operations_.resolve_decided(partition, std::move(answer->writers), deadline);
      if (decided.ok() && !*decided) co_return std::move(answer->page);
      if (!decided.ok()) answer = std::move(decided).error();
    }
    if (!answer.ok()) CO_RETURN_IF_ERROR(co_await pause_before_retry(backoff, answer.error()));
  }
}

Task<Result<Commit>> RecordsClient::commit(Batch batch, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  CO_RETURN_IF_ERROR(validate(batch));
  if (client_.partitions() == 0) CO_RETURN_IF_ERROR(co_await find_partitions(deadline));
  const std::size_t writes = batch.writes.size();
  std::vector<BatchPart> parts = split(std::move(batch), client_.partitions());
  if (parts.empty()) co_return Commit{.done = true};
  if (parts.size() > kParticipantsMax) co_return Error(Code::too_large, "batch spans too many partitions");
  if (parts.size() > 1) {
    Transaction transaction(operations_, std::move(parts), writes);
    co_return co_await transaction.run(deadline);
  }
  Command command{.kind = CommandKind::batch, .batch = std::move(parts[0].batch)};
  CO_ASSIGN_OR_RETURN(Outcome outcome, co_await operations_.run(parts[0].partition, std::move(command), deadline));
  if (outcome.kind == OutcomeKind::condition_failed) co_return parts[0].refusal(std::move(outcome));
  if (outcome.kind != OutcomeKind::done)
    co_return Error(Code::internal, "partition returned an unexpected outcome for a batch");
  co_return Commit{.done = true, .versions = std::vector<Version>(writes, outcome.version)};
}

Task<void> RecordsClient::reserve(Key key, Reserve step, Duration timeout) {
  if (client_.partitions() == 0) co_return;
  const PartitionNumber partition = partition_of(key.partition_key, client_.partitions());
  co_await client_.reserve(partition, std::move(key), step, env_.now() + timeout);
}

}  // namespace vnetfs::dht
