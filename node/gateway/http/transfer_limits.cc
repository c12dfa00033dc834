#include "node/gateway/http/transfer_limits.h"

#include "base/deadline.h"
#include "base/decrease.h"
#include "node/client/remote/client_parts.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kUploadMemory = 1 * kGiB, kLargeDownloadsMax = 64, kTextMemory = 64 * kMiB;
constexpr std::size_t kWatchersMax = 64;
// Each one needs half a MiB.
constexpr std::size_t kCompressionsMax = 64;
constexpr Duration kAcquireTimeout = seconds(10);

ShareHolder share_holder(const node::ClientParts& client) {
  return {client.tenant, client.tenant.empty() ? &client : nullptr};
}

}  // namespace

TransferLimits::TransferLimits(Loop& loop)
    : uploads(loop, kUploadMemory),
      downloads(loop, kLargeDownloadsMax),
      compressions(loop, kCompressionsMax),
      texts(loop, kTextMemory),
      watchers(loop, kWatchersMax) {}

KeyPermit::KeyPermit(SharedLimit& limit, const node::ClientParts& client, std::size_t units)
    : limit_(&limit), client_(share_holder(client)), units_(units) {
  limit.used_ += units_;
  limit.keys_[client_].used += units_;
}

KeyPermit& KeyPermit::operator=(KeyPermit&& other) noexcept {
  release();
  limit_ = std::exchange(other.limit_, nullptr);
  client_ = std::move(other.client_);
  units_ = other.units_;
  return *this;
}

void KeyPermit::release() {
  if (!limit_) return;
  decrease(limit_->used_, units_);
  decrease(limit_->keys_[client_].used, units_);
  std::exchange(limit_, nullptr)->note_change(client_);
}

void SharedLimit::note_change(const ShareHolder& client) {
  const OfKey& key = keys_[client];
  if (key.used == 0 && key.waiting.empty()) keys_.erase(client);
  changed_.notify_all();
}

Task<Result<KeyPermit>> SharedLimit::acquire(node::ClientParts& client, std::size_t units) {
  const OfKey& key = keys_[share_holder(client)];
  if (key.waiting.empty() && fits_share(limit_, used_, key.used, units, client.administrator))
    co_return KeyPermit(*this, client, units);
  auto permit = co_await with_timeout(client.env, kAcquireTimeout, wait_for_units(client, units));
  if (permit.is(Code::timed_out)) co_return Error(Code::busy, "too many requests are in progress; try again");
  co_return permit;
}

Task<Result<KeyPermit>> SharedLimit::wait_for_units(node::ClientParts& client, std::size_t units) {
  OfKey& key = keys_[share_holder(client)];
  const auto turn = key.waiting.insert(key.waiting.end(), units);
  bool woken = true;
  while (woken && (turn != key.waiting.begin() || !fits_share(limit_, used_, key.used, units, client.administrator)))
    woken = co_await changed_.wait();
  KeyPermit permit;
  if (woken) permit = KeyPermit(*this, client, units);
  key.waiting.erase(turn);
  note_change(share_holder(client));
  if (!woken) co_return Code::cancelled;
  co_return permit;
}

}  // namespace vnetfs::gateway
