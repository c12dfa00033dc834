#include "node/managers/trash/retention.h"

namespace vnetfs::node {

Retention::Retention(Env& env, net::Dispatcher& dispatcher, Metadata& metadata, FilesStack& files, Managers& managers)
    : records_(metadata.host()),
      service_(files.service()),
      expiry_(env, records_, files.tree(), managers.free_space(), managers.events()),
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
