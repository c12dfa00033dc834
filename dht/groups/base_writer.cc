#include "dht/groups/base_writer.h"

#include <utility>

#include "base/pending_result.h"

namespace vnetfs::dht::groups {

Task<Result<wal::Lsn>> BaseWriter::write(std::shared_ptr<Group> group, Base base) {
  CHECK(!group->base_writing);
  // Shared, because the write outlives a cancelled caller.
  auto done = std::make_shared<PendingResult<wal::Lsn>>(context_.env.loop());
  group->base_writing = true;
  group->write_base(std::move(base), [done](Result<wal::Lsn> lsn) { done->set(std::move(lsn)); });
  auto lsn = co_await done->wait();
  group->base_writing = false;
  co_return lsn;
}

Task<void> BaseWriter::clean_up(std::shared_ptr<Group> group, Base previous) {
  const Base now = group->base();
  wal::Lsn from = group->needed_from();
  if (from > wal::Lsn()) {
    Status cut = co_await context_.log->truncate(owner_of(group->id()), from);
    if (!cut.ok()) co_return;
  }
  if (previous.checkpoint == 0 || previous.checkpoint == now.checkpoint) co_return;
  const std::shared_ptr<Instance> instance = group->instance();
  co_await instance->remove_checkpoint(context_.env, previous.checkpoint);
}

}  // namespace vnetfs::dht::groups
