#include "node/managers/trash/retention.h"

#include <algorithm>

namespace vnetfs::node {

namespace {
std::function<std::uint32_t()> free_memory_of(const Metadata& metadata, std::uint64_t most) {
  return [&metadata, most] {
    return static_cast<std::uint32_t>((most - std::min<std::uint64_t>(metadata.memory(), most)) * 1000 / most);
  };
}
}  // namespace

Retention::Retention(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Metadata& metadata,
                     FilesStack& files, Managers& managers, std::uint64_t memory_max)
    : records_(metadata.host()),
      service_(files.service()),
      expiry_(env, membership, records_, files.tree(), managers.free_space(), managers.disk_reporter().free_memory(),
              free_memory_of(metadata, memory_max), managers.events()),
      schedule_(env, records_, files.tree().trash(), files.snapshots(), managers.events()) {
  service_.serve(dispatcher);
}

void Retention::start() {
  expiry_.start();
  schedule_.start();
}

Task<void> Retention::stop() {
  co_await schedule_.stop();
  co_await expiry_.stop();
}

}  // namespace vnetfs::node
