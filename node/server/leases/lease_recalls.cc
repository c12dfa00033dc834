#include "node/server/leases/lease_recalls.h"

#include <algorithm>

#include "base/log.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kRecallsMax = 4096;
constexpr Duration kRecallTimeout = seconds(5);
// How often the record of the lease is read, and how often the recall is repeated.
constexpr Duration kRecallPollMin = milliseconds(1), kRecallPollMax = milliseconds(50);
constexpr Duration kRecallAgain = milliseconds(250);
// If a round takes longer, this member was suspended or had no majority. The holder may have suffered the same.
constexpr Duration kRecallRoundMax = seconds(1);

bool is_interrupted_recall(const Status& ended) {
  return !ended.ok() && (code_info(ended.error().code()).retry_may_help || ended.is(Code::outcome_unknown));
}

}  // namespace

LeaseRecalls::LeaseRecalls(Env& env, dht::Records& records, Notify notify)
    : env_(env),
      records_(records),
      sessions_(env, records),
      notify_(std::move(notify)),
      recalled_(
          env.metrics().counter("vortex_write_leases_recalled_total", "Write leases that this node has recalled")),
      revoked_(env.metrics().counter("vortex_write_leases_revoked_total", "Recalled leases that were not returned")),
      tasks_(env.loop()) {}

std::shared_ptr<LeaseRecalls::Recall> LeaseRecalls::begin(const FoundLease& found) {
  const std::pair<dht::Key, Id> name(found.record, found.lease.hold);
  if (auto running = recalls_.find(name); running != recalls_.end()) return running->second;
  if (recalls_.size() >= kRecallsMax || tasks_.cancelled()) return nullptr;
  auto recall = std::make_shared<Recall>(env_.loop(), found.lease);
  recalls_.emplace(name, recall);
  recalled_.add(1);
  tasks_.spawn(run(found, recall));
  return recall;
}

bool LeaseRecalls::is_silent(const WriteLease& holder) const {
  return std::ranges::any_of(recalls_, [&holder](const auto& running) {
    return running.second->has_holder_of(holder) && running.second->silent >= kWriteLeaseSilent;
  });
}

void LeaseRecalls::note_silence(Recall& recall, Duration round) {
  const Duration before = std::exchange(recall.silent, recall.silent + round);
  if (before >= kWriteLeaseSilent || recall.silent < kWriteLeaseSilent) return;
  for (const auto& [name, other] : recalls_)
    if (other->has_holder_of(recall.lease)) other->changed.notify_all();
}

Task<void> LeaseRecalls::notify(FoundLease found, std::shared_ptr<Recall> recall) {
  const bool heard = co_await notify_(std::move(found));
  if (heard) recall->silent = Duration(0);
}

Task<Status> LeaseRecalls::await(FoundLease found, Instant until, LeaseWait wait) {
  const std::shared_ptr<Recall> recall = begin(found);
  if (!recall) co_return file_is_leased();
  const TimerId timer = env_.clock().call_at(until, [recall] { recall->changed.notify_all(); });
  auto is_passed = [&] { return wait == LeaseWait::silent && is_silent(recall->lease); };
  bool woken = true;
  while (woken && !recall->ended.has_value() && !is_passed() && env_.now() < until)
    woken = co_await recall->changed.wait();
  env_.clock().cancel(timer);
  if (!woken) co_return Code::cancelled;
  if (!recall->ended.value_or(false) && !is_passed()) co_return file_is_leased();
  co_return Status();
}

Task<void> LeaseRecalls::run(FoundLease found, std::shared_ptr<Recall> recall) {
  Status ended = co_await end(found, recall);
  while (is_interrupted_recall(ended) && !tasks_.cancelled()) {
    ended = co_await sleep_for(env_, kRecallAgain);
    if (ended.ok()) ended = co_await end(found, recall);
  }
  recalls_.erase(std::pair(found.record, found.lease.hold));
  recall->ended = ended.ok();
  recall->changed.notify_all();
}

Task<Status> LeaseRecalls::end(FoundLease found, std::shared_ptr<Recall> recall) {
  const WriteLease& lease = found.lease;
  Duration& waited = recall->waited;
  Duration notify_after(0), pause = kRecallPollMin;
  while (!recall->marked || waited < kWriteLeaseRevoked) {
    const Instant begun = env_.now();
    if (waited >= notify_after) {
      notify_after = waited + kRecallAgain;
      tasks_.spawn(notify(found, recall));
      CO_ASSIGN_OR_RETURN(const bool alive, co_await sessions_.exists(lease.session, kRecallTimeout));
      if (!alive) co_return co_await revoke(found, "its session has ended");
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause));
    pause = std::min(pause * 3 / 2, kRecallPollMax);
    CO_ASSIGN_OR_RETURN(const auto now, co_await read_lease(records_, found.record, kRecallTimeout));
    if (!now || !now->lease.is(lease)) co_return Status();
    const Duration round = std::min<Duration>(env_.now() - begun, kRecallRoundMax);
    waited += round;
    note_silence(*recall, round);
    if (waited < kWriteLeaseMarked || recall->marked) continue;
    CO_RETURN_IF_ERROR(
        co_await update_lease(records_, found.record, lease.session, lease.hold, LeaseUpdate::mark, kRecallTimeout));
    waited = kWriteLeaseMarked;
    recall->marked = true;
  }
  co_return co_await revoke(found, "it was not returned in time");
}

Task<Status> LeaseRecalls::revoke(FoundLease found, const char* why) {
  const WriteLease& lease = found.lease;
  CO_RETURN_IF_ERROR(
      co_await update_lease(records_, found.record, lease.session, lease.hold, LeaseUpdate::end, kRecallTimeout));
  revoked_.add(1);
  env_.log().info("sessions", "revoked a write lease", Field("inode", found.file), Field("session", lease.session),
                  Field("why", why));
  co_return Status();
}

}  // namespace vnetfs::node
