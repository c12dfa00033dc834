#include "node/managers/replication/manager_settings.h"

#include "base/hash.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/record_codec.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kOrderTries = 20;
constexpr Duration kAnyway = std::chrono::hours(1);

dht::Key settings_key() {
  dht::Key key;
  key.partition_key = sha256(as_bytes("vortex managers"));
  key.name = to_vector(as_bytes("orders"));
  return key;
}

struct Versioned {
  ManagerSettings orders;
  dht::Version version = 0;
};

Task<Result<Versioned>> look_up(dht::Records& records, Duration timeout) {
  Versioned known;
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records.get(settings_key(), timeout));
  if (found) {
    CO_ASSIGN_OR_RETURN(known.orders, decode_record<ManagerSettings>(found->value));
    known.version = found->version;
  }
  co_return known;
}

void apply(ManagerSettings& orders, net::ManagerCommand what, std::uint64_t rate_bytes, FileTime now) {
  switch (what) {
    case net::ManagerCommand::pause_repair:
      orders.repair_paused = true;
      orders.anyway_until = 0;
      break;
    case net::ManagerCommand::resume_repair:
      orders.repair_paused = false;
      break;
    case net::ManagerCommand::resume_repair_anyway:
      orders.repair_paused = false;
      orders.anyway_until = now + FileTime(Duration(kAnyway).count());
      break;
    case net::ManagerCommand::pause_rebalance:
      orders.rebalance_paused = true;
      break;
    case net::ManagerCommand::resume_rebalance:
      orders.rebalance_paused = false;
      break;
    case net::ManagerCommand::set_rate:
      orders.rate_bytes = rate_bytes;
      break;
    case net::ManagerCommand::start_scrub:
    case net::ManagerCommand::reset_peaks:
      break;
  }
}

}  // namespace

Task<Result<ManagerSettings>> read_settings(dht::Records& records, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Versioned known, co_await look_up(records, timeout));
  co_return known.orders;
}

Task<Status> change_settings(Env& env, dht::Records& records, net::ManagerCommand what, std::uint64_t rate_bytes,
                             Duration timeout) {
  for (unsigned tries = 0; tries < kOrderTries; ++tries) {
    CO_ASSIGN_OR_RETURN(Versioned known, co_await look_up(records, timeout));
    apply(known.orders, what, rate_bytes, env.clock().wall_now().time_since_epoch().count());
    BatchPlan plan;
    plan.require_version(settings_key(), known.version);
    plan.write(settings_key(), encode_record(known.orders));
    CO_ASSIGN_OR_RETURN(dht::Commit done, co_await records.commit(plan.take(), timeout));
    if (done.done) co_return Status();
  }
  co_return Code::busy;
}

RepairSettings settings_at(const ManagerSettings& orders, FileTime now) {
  RepairSettings at;
  at.repair_paused = orders.repair_paused;
  at.rebalance_paused = orders.rebalance_paused;
  at.anyway = orders.anyway_until > now;
  return at;
}

}  // namespace vnetfs::node
