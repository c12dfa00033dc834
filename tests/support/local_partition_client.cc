#include "tests/support/local_partition_client.h"

#include "tests/support/in_memory.h"

namespace vnetfs::dht {

namespace {

Record read_packed(const PackedRecord& packed) {
  Record record;
  record.key = packed.key().copy();
  record.version = packed.version();
  record.value = to_vector(packed.value());
  return record;
}

}  // namespace

Outcome LocalNetwork::apply(PartitionNumber partition, Command command) {
  return partitions_.apply(partition, std::move(command));
}

void LocalNetwork::apply_later(PartitionNumber partition, Command command, Duration delay) {
  auto arrive = [this, partition, late = std::move(command)] { (void)apply(partition, late); };
  after_(delay, std::move(arrive));
}

Duration LocalPartitionClient::draw(Duration max) {
  return Duration(env_.random().below(static_cast<std::uint64_t>(max.count()) + 1));
}

Task<Status> LocalPartitionClient::travel() {
  if (env_.random().chance(options_.refused)) co_return Code::unreachable;
  if (options_.delay_max > Duration(0)) CO_RETURN_IF_ERROR(co_await sleep_for(env_, draw(options_.delay_max)));
  co_return Status();
}

Task<Result<GetAnswer>> LocalPartitionClient::get(PartitionNumber partition, Key key, Instant) {
  CO_RETURN_IF_ERROR(co_await travel());
  ReadResult seen = *network_.partitions().partition(partition).get_cached(key);
  GetAnswer answer;
  if (seen.record) answer.record = read_packed(*seen.record);
  answer.writer = seen.writer;
  CO_RETURN_IF_ERROR(co_await travel());
  co_return answer;
}

Task<Result<ScanAnswer>> LocalPartitionClient::scan(PartitionNumber partition, Id partition_key, ByteVector from,
                                                    ByteVector end, ScanLimits limits, Instant) {
  CO_RETURN_IF_ERROR(co_await travel());
  ScanResult page = scan_now(network_.partitions().partition(partition), partition_key, from, end, limits);
  ScanAnswer answer;
  for (const PackedRecordPtr& record : page.records) answer.page.records.push_back(read_packed(*record));
  answer.page.next = std::move(page.next);
  answer.writers = std::move(page.writers);
  CO_RETURN_IF_ERROR(co_await travel());
  co_return answer;
}

Task<Result<Page>> LocalPartitionClient::scan_epoch(PartitionNumber partition, SnapshotEpoch epoch, Id partition_key,
                                                    ByteVector from, ByteVector end, ScanLimits limits, Instant) {
  CO_RETURN_IF_ERROR(co_await travel());
  const Partition& state = network_.partitions().partition(partition);
  const std::optional<Version> position = state.epochs().position_of(epoch);
  if (!position) co_return Error(Code::expired, "the records of this epoch are not kept any more");
  ScanResult seen = scan_now(state, partition_key, from, end, limits, *position);
  Page page;
  for (const PackedRecordPtr& record : seen.records) page.records.push_back(read_packed(*record));
  page.next = std::move(seen.next);
  co_return page;
}

Task<Result<Outcome>> LocalPartitionClient::apply(PartitionNumber partition, const Command& command, Instant) {
  ++commands_;
  CO_RETURN_IF_ERROR(co_await travel());
  Random& random = env_.random();
  if (random.chance(options_.late)) {
    network_.apply_later(partition, command, draw(options_.late_max));
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, options_.delay_max));
    co_return Code::outcome_unknown;
  }
  if (random.chance(options_.doubled)) network_.apply_later(partition, command, draw(options_.late_max));
  Outcome outcome = network_.apply(partition, command);
  if (options_.delay_max > Duration(0)) CO_RETURN_IF_ERROR(co_await sleep_for(env_, draw(options_.delay_max)));
  if (random.chance(options_.answer_lost)) co_return Code::outcome_unknown;
  co_return outcome;
}

Task<Result<TransactionState>> LocalPartitionClient::state_of(TransactionId transaction, Instant) {
  CO_RETURN_IF_ERROR(co_await travel());
  if (options_.state_error) co_return Error(*options_.state_error);
  TransactionState state = network_.partitions().partition(transaction.home).state_of(transaction);
  CO_RETURN_IF_ERROR(co_await travel());
  co_return state;
}

}  // namespace vnetfs::dht
