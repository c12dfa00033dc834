#include "dht/groups/checkpointer.h"

#include <utility>

#include "base/log.h"

namespace vnetfs::dht::groups {

namespace {
constexpr Duration kRetryCheckpoint = seconds(1);
}  // namespace

void Checkpointer::request(Group& group) {
  CHECK(!group.checkpointing);
  group.checkpointing = true;
  waiting_.push_back(group.weak_from_this());
  if (running_ >= kCheckpointsAtOnce) return;
  ++running_;
  tasks_.spawn(work());
}

Task<void> Checkpointer::work() {
  while (!waiting_.empty() && !tasks_.cancelled()) {
    auto next = waiting_.front().lock();
    waiting_.pop_front();
    if (next) co_await checkpoint(std::move(next));
  }
  --running_;
}

Task<void> Checkpointer::checkpoint(std::shared_ptr<Group> group) {
  Base base = group->base();
  const raft::Raft& raft = group->raft();
  bool well = true;
  const bool ready = !group->gone && raft.applied_index() >= base.index;
  if (ready) {
    // If nothing has changed since, the existing file stays valid.
    const bool changed = raft.applied_index() > base.index || group->machine().wants_checkpoint();
    if (raft.applied_index() > base.index) {
      base.index = raft.applied_index();
      base.term = *raft.log().term_at(base.index);
      base.configuration = raft.configuration_at(base.index);
    }
    Status saved = co_await save(group, base, changed);
    well = saved.ok() || saved.is(Code::superseded);
    if (!well && !saved.is(Code::cancelled))
      context_.env.log().warn("raft", "cannot write a checkpoint", Field("group", group->id()),
                              Field("why", saved.error()));
  }
  Duration pause = well ? kStatePollPeriod : kRetryCheckpoint;
  if (!ready || !well) (void)(co_await sleep_for(context_.env, pause)).ok();
  group->checkpointing = false;
  context_.schedule(*group);
}

Task<Status> Checkpointer::save(std::shared_ptr<Group> group, Base base, bool file_needed) {
  const Base before = group->base();
  std::shared_ptr<Instance> instance = group->instance();
  if (file_needed) {
    base.checkpoint = group->next_checkpoint();
    CO_ASSIGN_OR_RETURN(const std::uint64_t bytes,
                        co_await instance->save(context_.env, base.checkpoint, context_.options.wal.cipher));
    context_.metrics.checkpoints.add();
    context_.metrics.checkpoint_bytes.add(bytes);
  }
  while (group->base_writing) CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, kStatePollPeriod));
  // A snapshot was saved in the meantime.
  if (group->gone || group->base().checkpoint != before.checkpoint) {
    if (file_needed && !group->gone) co_await instance->remove_checkpoint(context_.env, base.checkpoint);
    co_return Code::superseded;
  }
  base.discard = false;
  CO_ASSIGN_OR_RETURN(wal::Lsn lsn, co_await bases_.write(group, base));
  group->checkpointed(base, lsn);
  if (file_needed) instance->machine->checkpointed();
  co_await bases_.clean_up(group, before);
  co_return Status();
}

}  // namespace vnetfs::dht::groups
