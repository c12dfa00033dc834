#include "dht/records_client/epoch_records.h"

namespace vnetfs::dht {

Task<Result<std::optional<Record>>> EpochRecords::get(Key key, Duration timeout) {
  ScanLimits one{.records = 1};
  // The least greater name.
  ByteVector end = key.name;
  end.push_back(0);
  CO_ASSIGN_OR_RETURN(Page page, co_await scan(key.partition_key, std::move(key.name), std::move(end), one, timeout));
  if (page.records.empty()) co_return std::nullopt;
  co_return std::move(page.records.front());
}

Task<Result<Page>> EpochRecords::scan(Id partition_key, ByteVector from, ByteVector end, ScanLimits limits,
                                      Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  if (client_.partitions() == 0) CO_RETURN_IF_ERROR(co_await client_.find_partitions(deadline));
  const PartitionNumber partition = partition_of(partition_key, client_.partitions());
  Backoff backoff(env_, deadline, options_.backoff_min, options_.backoff_max);
  while (true) {
    auto page = co_await client_.scan_epoch(partition, epoch_, partition_key, from, end, limits, deadline);
    if (page.ok()) {
      if (!page->records.empty() || page->next.empty()) co_return page;
      from = std::move(page->next);
      continue;
    }
    CO_RETURN_IF_ERROR(co_await pause_before_retry(backoff, page.error()));
  }
}

Task<Result<Commit>> EpochRecords::commit(Batch, Duration) {
  co_return Error(Code::unsupported, "snapshots cannot be changed");
}

}  // namespace vnetfs::dht
