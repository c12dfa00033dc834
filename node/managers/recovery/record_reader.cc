#include "node/managers/recovery/record_reader.h"

#include "base/backoff.h"
#include "node/managers/recovery/call_leader.h"
#include "node/server/admin/read_records.h"

namespace vnetfs::node {

namespace {
constexpr Duration kRecordPageTimeout = seconds(30);
}  // namespace

ClusterRecordReader::ClusterRecordReader(Env& env, dht::Membership& membership, Metadata& metadata,
                                         std::vector<RecordKind> kinds, dht::SnapshotEpoch epoch)
    : env_(env), membership_(membership), metadata_(metadata) {
  for (std::uint32_t partition = 0; partition < membership.settings().partitions; ++partition)
    for (const RecordKind kind : kinds) requests_.push_back({partition, Id(), begin_of(kind), epoch, true});
}

Task<Result<std::vector<dht::Record>>> ClusterRecordReader::next() {
  std::vector<dht::Record> records;
  while (records.empty() && !requests_.empty()) {
    CO_ASSIGN_OR_RETURN(net::ReadRecordsResponse page, co_await read(requests_.front()));
    for (net::ReadRecord& record : page.records)
      records.push_back({.key = {record.partition_key, std::move(record.name)}, .value = std::move(record.value)});
    requests_.front().partition_key = page.next_partition_key;
    requests_.front().name = std::move(page.next_name);
    if (!page.more) requests_.pop_front();
  }
  co_return records;
}

Task<Result<net::ReadRecordsResponse>> ClusterRecordReader::read(net::ReadRecordsRequest request) {
  const Instant deadline = env_.now() + kRecordPageTimeout;
  auto here = [this, deadline](net::ReadRecordsRequest own) {
    return read_led_records(env_, metadata_, std::move(own), deadline);
  };
  for (Backoff backoff(env_, deadline, milliseconds(50), seconds(1));;) {
    auto page = co_await call_leader<net::ReadRecords>(env_, membership_, metadata_, request, here, kRecordPageTimeout);
    if (page.ok()) co_return page;
    if (page.is(Code::damaged) || backoff.expired())
      co_return std::move(page).error().with_context("cannot read partition " + std::to_string(request.partition));
    CO_RETURN_IF_ERROR(co_await backoff.pause());
  }
}

}  // namespace vnetfs::node
