#include "dht/records_client/announcer.h"

#include <algorithm>

#include "net/channel.h"

namespace vnetfs::dht {

namespace {
constexpr Duration kAnnounceTimeout = seconds(2);
}  // namespace

Announcer::Announcer(Env& env, net::Peers& peers, const PartitionTable& table, ChooseRecipients audience)
    : env_(env),
      peers_(peers),
      table_(table),
      choose_recipients_(std::move(audience)),
      wake_(env.loop()),
      announced_(env.metrics().counter("vortex_partition_locations_announced_total",
                                       "Partition locations announced to other members")),
      tasks_(env.loop()),
      calls_(env.loop()) {}

Task<void> Announcer::stop() {
  co_await tasks_.stop();
  co_await calls_.stop();
}

void Announcer::changed(PartitionNumber partition) {
  pending_[partition] = kAnnounceRounds;
  wake_.wake();
}

Task<void> Announcer::run() {
  while (true) {
    if (pending_.empty()) {
      bool woken = co_await wake_.wait();
      if (!woken) co_return;
    }
    Status slept = co_await sleep_for(env_, kAnnouncePeriod);
    if (!slept.ok()) co_return;
    announce_round();
  }
}

void Announcer::announce_round() {
  std::vector<PartitionNumber> partitions;
  for (const auto& [partition, rounds] : pending_) partitions.push_back(partition);
  for (auto& [target, wanted] : choose_recipients_(std::move(partitions))) {
    for (std::size_t from = 0; from < wanted.size(); from += kAnnounceLocationsMax) {
      if (calls_.size() >= kAnnouncementsMax) return;
      std::vector<net::PartitionLocation> locations;
      for (std::size_t i = from; i < std::min(wanted.size(), from + kAnnounceLocationsMax); ++i)
        if (const net::PartitionLocation* location = table_.find(wanted[i])) locations.push_back(*location);
      announced_.add(locations.size());
      if (!locations.empty()) calls_.spawn(announce_to(target, std::move(locations)));
    }
  }
  for (auto& [partition, rounds] : pending_) --rounds;
  std::erase_if(pending_, [](const auto& entry) { return entry.second == 0; });
}

Task<void> Announcer::announce_to(net::Target target, std::vector<net::PartitionLocation> locations) {
  net::AnnouncePartitionsRequest request{.locations = std::move(locations)};
  const net::CallOptions options(kAnnounceTimeout);
  auto told = co_await peers_.call<net::AnnouncePartitions>(std::move(target), std::move(request), options);
  (void)told.ok();  // other members pass it on, or the recipient asks
}

}  // namespace vnetfs::dht
