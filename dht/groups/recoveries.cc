#include "dht/groups/recoveries.h"

#include <utility>

#include "base/checked_file.h"
#include "base/hash.h"
#include "base/log.h"

namespace vnetfs::dht::groups {

namespace {

constexpr FileFrame kRecoveriesFrame = {"recoveries", 0x43525856, 1, FileFrame::Layout::sized, 0};  // "VXRC"
// Enough for one recovery of each partition of the largest cluster.
constexpr std::size_t kRecoveriesBytesMax = 16 * kMiB;

std::uint64_t digest_of_recovery(const net::Recovery& recovery) {
  ByteVector bytes;
  Encoder encoder(bytes);
  encoder(recovery.partition, recovery.epoch, recovery.rollback, recovery.stage);
  return xxh3(bytes);
}

}  // namespace

ByteVector encode_recoveries(const std::vector<net::Recovery>& recoveries, const Cipher* cipher) {
  return add_frame(kRecoveriesFrame, encode(recoveries), cipher);
}

Result<std::vector<net::Recovery>> decode_recoveries(ByteView file, const Cipher* cipher) {
  ASSIGN_OR_RETURN(const ByteVector body, open_frame(kRecoveriesFrame, file, cipher));
  auto recoveries = decode<std::vector<net::Recovery>>(body);
  if (!recoveries.ok()) return Error(Code::damaged, "invalid fields");
  return recoveries;
}

Task<Status> Recoveries::load() {
  auto file = co_await read_file(env_.disk(), path_, kRecoveriesBytesMax);
  if (file.is(Code::not_found)) co_return Status();
  if (!file.is(Code::io_error)) CO_RETURN_IF_ERROR(file);
  auto read = file.ok() ? decode_recoveries(*file, cipher_) : Result<std::vector<net::Recovery>>(file.error());
  if (read.is(Code::unsupported_version)) co_return std::move(read).error().with_context(path_);
  if (!read.ok()) {
    env_.log().warn("raft", "cannot read the list of recoveries", Field("error", read.error()));
    co_return Status();
  }
  for (const net::Recovery& recovery : *read) merge(recovery);
  saved_digest_ = digest_;
  co_return Status();
}

bool Recoveries::merge(const net::Recovery& recovery) {
  if (auto known = known_.find(recovery.partition); known != known_.end()) {
    const net::Recovery& before = known->second;
    if (recovery.rank() <= before.rank()) return false;
    digest_ -= digest_of_recovery(before);
    if (before.stage != net::RecoveryStage::checked) --unchecked_;
  }
  known_[recovery.partition] = recovery;
  digest_ += digest_of_recovery(recovery);
  if (recovery.stage != net::RecoveryStage::checked) ++unchecked_;
  return true;
}

Task<Status> Recoveries::save() {
  if (saved()) co_return Status();
  CO_ASSIGN_OR_RETURN(Permit lock, co_await saving_.acquire(1));
  if (saved()) co_return Status();
  const std::uint64_t digest = digest_;
  std::vector<net::Recovery> list;
  for (const auto& [group, recovery] : known_) list.push_back(recovery);
  CO_RETURN_IF_ERROR(co_await replace_file(env_.disk(), path_, encode_recoveries(list, cipher_)));
  saved_digest_ = digest;
  co_return Status();
}

std::uint32_t Recoveries::epoch_of(raft::GroupId group) const {
  auto known = known_.find(group);
  return known == known_.end() ? 0 : known->second.epoch;
}

}  // namespace vnetfs::dht::groups
