#include "node/managers/ledger/ledger_records.h"

#include "base/endian.h"
#include "base/hash.h"
#include "net/identity.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

namespace {

// The number of consecutive entries that share a partition key. A short ledger is beside its head, and a long one in
// all partitions.
constexpr std::uint64_t kEntriesInGroup = 65'536;
constexpr std::size_t kLedgerSegmentBytes = 48 * kKiB;

// A segment is named by its last entry, so that a scan from any index finds the one that contains it.
dht::Key segment_key(const Id& ledger, std::uint64_t index) {
  std::array<std::uint8_t, Id::kSize + sizeof(index)> name;
  std::ranges::copy(ledger.bytes, name.begin());
  store_be64(name.data() + Id::kSize, index / kEntriesInGroup);
  const Id group = index < kEntriesInGroup ? ledger_home() : sha256(name);
  store_be64(name.data() + Id::kSize, index);
  return key_of(group, RecordKind::ledger_segment, name);
}

// A recovery has lost the entry `first`. The next segment, or else the head, has the tree that continues behind the
// gap.
Task<Result<net::ReadLedgerResponse>> skip_lost_entries(dht::Records& records, LedgerHead head, std::uint64_t first,
                                                        Duration timeout) {
  const dht::ScanLimits one{.records = 1};
  for (std::uint64_t index = first; index < head.tree.size; index += kEntriesInGroup - index % kEntriesInGroup) {
    const dht::Key from = segment_key(head.id, index), end = segment_key(head.id, head.tree.size);
    CO_ASSIGN_OR_RETURN(const dht::Page page,
                        co_await records.scan(from.partition_key, from.name, end.name, one, timeout));
    if (page.records.empty()) continue;
    CO_ASSIGN_OR_RETURN(LedgerSegment next, decode_record<LedgerSegment>(page.records.front().value));
    head.tree = std::move(next.before);
    break;
  }
  if (head.tree.size <= first) co_return Error(Code::damaged, "a segment of the ledger lacks entries");
  co_return net::ReadLedgerResponse{.peaks = std::move(head.tree.peaks), .lost = head.tree.size - first};
}

}  // namespace

dht::Key LedgerHead::key(const std::string& tenant) {
  return key_of(ledger_home(), RecordKind::ledger_head, as_bytes(tenant));
}

dht::Key AppendedEvents::key(const Id& outbox) {
  return key_of(ledger_home(), RecordKind::appended_events, outbox.bytes);
}

LedgerHead LedgerHead::create(Random& random) {
  const net::Identity signer = net::Identity::generate(random);
  return {signer.id(), signer.to_pem()};
}

void LedgerHead::append(const std::vector<std::string>& entries, BatchPlan& plan) {
  LedgerSegment segment{tree};
  std::size_t bytes = 0;
  for (const std::string& entry : entries) {
    segment.entries.push_back(entry);
    tree.append(leaf_hash(entry));
    bytes += entry.size();
    if (bytes < kLedgerSegmentBytes && tree.size % kEntriesInGroup != 0 && &entry != &entries.back()) continue;
    plan.write(segment_key(id, tree.size - 1), encode_record(segment));
    segment = LedgerSegment{tree};
    bytes = 0;
  }
  CHECK_MSG(segment.entries.empty(), "every entry of the tree must be in a stored segment");
}

Task<Result<net::ReadLedgerResponse>> read_entries(dht::Records& records, LedgerHead head, net::ReadLedgerRequest range,
                                                   Duration timeout) {
  if (range.first >= range.end || range.end > head.tree.size)
    co_return Error(Code::invalid_argument, "the ledger has " + std::to_string(head.tree.size) + " entries");
  const dht::Key from = segment_key(head.id, range.first), end = segment_key(head.id, UINT64_MAX);
  CO_ASSIGN_OR_RETURN(const dht::Page page,
                      co_await records.scan(from.partition_key, from.name, end.name, dht::ScanLimits(), timeout));
  net::ReadLedgerResponse response;
  std::uint64_t next = range.first;
  for (const dht::Record& record : page.records) {
    CO_ASSIGN_OR_RETURN(LedgerSegment segment, decode_record<LedgerSegment>(record.value));
    const bool first = response.entries.empty();
    if (first ? segment.before.size > next : segment.before.size != next) break;
    for (std::string& entry : segment.entries) {
      if (segment.before.size < range.first) {
        segment.before.append(leaf_hash(entry));
      } else if (next++ < range.end) {
        response.entries.push_back(std::move(entry));
      }
    }
    if (first) response.peaks = std::move(segment.before.peaks);
  }
  if (response.entries.empty()) co_return co_await skip_lost_entries(records, std::move(head), range.first, timeout);
  co_return response;
}

}  // namespace vnetfs::node
