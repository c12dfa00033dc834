#include "node/managers/trash/trash_stack.h"

namespace vnetfs::node {

TrashStack::TrashStack(Env& env, net::Dispatcher& dispatcher, Metadata& metadata, FilesStack& files, Managers& managers)
    : records_(metadata.host()),
      service_(files.service()),
      expiry_(env, records_, files.tree(), managers.free_space(), managers.events()),
      schedule_(env, records_, files.tree(), files.snapshots(), managers.events()) {
  service_.serve(dispatcher);
}

void TrashStack::start(JobScheduler& jobs) {
  expiry_.start(jobs);
  schedule_.start(jobs);
}

}  // namespace vnetfs::node
