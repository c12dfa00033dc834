#include "dht/partition/transaction_records.h"

#include "dht/partition/limits.h"

namespace vnetfs::dht {

void TransactionRecords::begin(OperationId operation, std::vector<PartitionNumber> participants) {
  records_[operation].participants = std::move(participants);
}

TransactionState TransactionRecords::decide(OperationId operation, bool commit) {
  auto at = records_.find(operation);
  if (at == records_.end()) return TransactionState::absent;
  TransactionState& state = at->second.state;
  if (state == TransactionState::pending) state = commit ? TransactionState::committed : TransactionState::aborted;
  return state;
}

const TransactionRecords::Record* TransactionRecords::find(OperationId operation) const {
  auto at = records_.find(operation);
  return at == records_.end() ? nullptr : &at->second;
}

void TransactionRecords::finish(OperationId operation) {
  auto at = records_.find(operation);
  if (at != records_.end() && at->second.state != TransactionState::pending) at->second.participants.clear();
}

std::vector<OperationId> TransactionRecords::release(std::uint64_t session, std::uint64_t below) {
  std::vector<OperationId> aborted;
  auto at = records_.lower_bound(OperationId{session, 0});
  while (at != records_.end() && at->first.session == session && at->first.sequence < below) {
    const Record& record = at->second;
    if (record.state == TransactionState::pending) aborted.push_back(at->first);
    const bool needed = record.state == TransactionState::committed && !record.participants.empty();
    at = needed ? std::next(at) : records_.erase(at);
  }
  return aborted;
}

void TransactionRecords::encode(Encoder& out) const {
  out.put(static_cast<std::uint32_t>(records_.size()));
  for (const auto& [operation, record] : records_) out(operation, record);
}

bool TransactionRecords::decode(Decoder& in) {
  records_.clear();
  std::uint32_t count = 0;
  in.get(count);
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
    OperationId operation;
    Record record;
    in(operation, record);
    if (record.state == TransactionState::absent || record.participants.size() > kParticipantsMax) return false;
    records_.emplace(operation, std::move(record));
  }
  return in.ok();
}

}  // namespace vnetfs::dht
