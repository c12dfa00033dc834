#include "tools/remote/temporary_snapshot.h"

#include <unistd.h>

#include <array>

#include "node/model/schema/session.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/temporary_snapshot.h"
#include "tools/remote/file_text.h"

namespace vnetfs::remote {

namespace {

constexpr unsigned kSnapshotAttempts = 5;
// A renewal that a node does not answer is repeated, through another one, long before the session ends.
constexpr Duration kRenewedWithin = seconds(3), kRenewEvery = seconds(1);
static_assert(3 * (kRenewedWithin + kRenewEvery) < node::kSessionSilent);
constexpr Duration kRemovedWithin = seconds(10);

}  // namespace

TemporarySnapshot::TemporarySnapshot(Remote& at, std::string directory, std::string program)
    : at_(at), directory_(std::move(directory)), renewing_(at.env.loop()) {
  std::array<char, 256> host{};
  if (::gethostname(host.data(), host.size() - 1) == 0) renewal_.host = host.data();
  renewal_.session = at.env.random().id();
  renewal_.program = std::move(program);
  renewal_.process = static_cast<std::uint64_t>(::getpid());
  renewal_.opened_ns = at.env.clock().wall_now().time_since_epoch().count();
  name_ = node::temporary_snapshot_name(node::session_id(at.session.key_id(), renewal_.session));
}

Task<Result<node::Inode>> TemporarySnapshot::create() {
  CO_RETURN_IF_ERROR(co_await renew(at_.timeout));
  renewing_.spawn(keep_renewed());
  Result<node::Inode> created = Code::busy;
  for (unsigned attempt = 0; created.is(Code::busy) && attempt < kSnapshotAttempts; ++attempt)
    created = co_await at_.names.create_snapshot(directory_, name_, at_.timeout);
  created_ = created.ok();
  co_return created;
}

std::string TemporarySnapshot::path() const {
  return below(directory_, std::string(node::kSnapshotsName) + "/" + name_);
}

Task<void> TemporarySnapshot::stop() {
  co_await renewing_.stop();
  TaskGroup removing(at_.env.loop());
  removing.spawn(remove());
  co_await removing.join();
}

Task<Status> TemporarySnapshot::renew(Duration timeout) {
  CO_RETURN_IF_ERROR(co_await at_.files.call<net::RenewSession>(renewal_, true, timeout));
  ++renewal_.renewals;
  co_return Status();
}

Task<void> TemporarySnapshot::keep_renewed() {
  while (true) {
    const Status slept = co_await sleep_for(at_.env, kRenewEvery);
    if (!slept.ok()) co_return;
    const Status renewed = co_await renew(kRenewedWithin);
    if (renewed.is(Code::expired)) co_return;
  }
}

Task<void> TemporarySnapshot::remove() {
  if (created_) (void)(co_await at_.names.delete_snapshot(directory_, name_, kRemovedWithin)).ok();
  if (renewal_.renewals == 0) co_return;
  net::EndSessionRequest request{.session = renewal_.session};
  (void)(co_await at_.files.call<net::EndSession>(std::move(request), true, kRenewedWithin)).ok();
}

}  // namespace vnetfs::remote
