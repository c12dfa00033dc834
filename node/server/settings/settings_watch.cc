#include "node/server/settings/settings_watch.h"

#include "base/hash.h"
#include "node/model/access/access_records.h"

namespace vnetfs::node {

namespace {
constexpr Duration kFollowedFor = seconds(30), kReadingTimeout = seconds(1);
}  // namespace

SettingsWatch::SettingsWatch(Env& env, dht::Records& records) : env_(env), records_(records) { tasks_.spawn(run()); }

const std::optional<SettingsWatch::Reading>& SettingsWatch::follow() {
  wanted_until_ = env_.now() + kFollowedFor;
  if (is_wanted()) wanted_.wake();
  return latest_;
}

bool SettingsWatch::is_wanted() const { return env_.now() < std::min(wanted_until_, env_.loop().rest().begins()); }

// Without readings, each cache reads its own records again.
Task<void> SettingsWatch::run() {
  while (!tasks_.cancelled()) {
    if (!is_wanted()) {
      co_await wanted_.wait();
      continue;
    }
    const Instant next = env_.now() + kReadEvery;
    (void)(co_await read()).ok();
    (void)(co_await sleep_for(env_, next - env_.now())).ok();
  }
}

Task<Status> SettingsWatch::read() {
  Reading reading{.asked = env_.now()};
  const AccessRange range = AccessRange::of_counter_and_recovery();
  const dht::ScanLimits limits;
  CO_ASSIGN_OR_RETURN(const dht::Page page, co_await records_.scan(range.from.partition_key, range.from.name, range.end,
                                                                   limits, kReadingTimeout));
  if (!page.next.empty()) co_return Code::too_large;
  const dht::Key counter = AccessRecords::key_of_counter();
  ByteVector versions;
  Encoder encoder(versions);
  for (const dht::Record& record : page.records) {
    if (record.key == counter) reading.access = record.version;
    if (record.key != counter) encoder(record.key.name, record.version);
  }
  reading.directories = xxh3(versions);
  latest_ = reading;
  co_return Status();
}

}  // namespace vnetfs::node
