#include "node/managers/replication/manager_settings.h"

#include "base/hash.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/record_codec.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kSettingsTries = 20;
constexpr Duration kAnyway = std::chrono::hours(1);

dht::Key settings_key() { return {sha256(as_bytes("vortex managers")), to_vector(as_bytes("orders"))}; }

struct Versioned {
  ManagerSettings settings;
  dht::Version version = 0;
};

Task<Result<Versioned>> look_up(dht::Records& records, Duration timeout) {
  Versioned known;
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> found, co_await records.get(settings_key(), timeout));
  if (found) {
    CO_ASSIGN_OR_RETURN(known.settings, decode_record<ManagerSettings>(found->value));
    known.version = found->version;
  }
  co_return known;
}

void apply(ManagerSettings& settings, net::ManagerCommand what, std::uint64_t rate_bytes, FileTime now) {
  switch (what) {
    case net::ManagerCommand::pause_repair:
      settings.repair_paused = true;
      settings.anyway_until = 0;
      break;
    case net::ManagerCommand::resume_repair:
      settings.repair_paused = false;
      break;
    case net::ManagerCommand::resume_repair_anyway:
      settings.repair_paused = false;
      settings.anyway_until = now + FileTime(Duration(kAnyway).count());
      break;
    case net::ManagerCommand::pause_rebalance:
      settings.rebalance_paused = true;
      break;
    case net::ManagerCommand::resume_rebalance:
      settings.rebalance_paused = false;
      break;
    case net::ManagerCommand::set_rate:
      settings.rate_bytes = rate_bytes;
      break;
    case net::ManagerCommand::start_scrub:
    case net::ManagerCommand::reset_peaks:
      break;
  }
}

}  // namespace

Task<Result<ManagerSettings>> read_settings(dht::Records& records, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Versioned known, co_await look_up(records, timeout));
  co_return known.settings;
}

Task<Status> change_settings(Env& env, dht::Records& records, net::ManagerCommand what, std::uint64_t rate_bytes,
                             Duration timeout) {
  for (unsigned tries = 0; tries < kSettingsTries; ++tries) {
    CO_ASSIGN_OR_RETURN(Versioned known, co_await look_up(records, timeout));
    const ByteVector before = encode(known.settings);
    apply(known.settings, what, rate_bytes, env.clock().wall_now().time_since_epoch().count());
    if (encode(known.settings) == before) co_return Status();
    BatchPlan plan;
    plan.require_version(settings_key(), known.version);
    plan.write(settings_key(), encode_record(known.settings));
    CO_ASSIGN_OR_RETURN(dht::Commit done, co_await records.commit(plan.take(), timeout));
    if (done.done) co_return Status();
  }
  co_return Code::busy;
}

}  // namespace vnetfs::node
