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
  // The state and the configuration must be as of the same index.
  bool well = true;
  bool ready = !group->gone && raft.applied_index() == raft.commit() && raft.commit() >= base.index;
  if (ready) {
    bool moved = raft.applied_index() > base.index;
    base.index = raft.applied_index();
    // If no entry was applied since, the existing file stays valid. After a late snapshot it may belong to another
    // instance.
    if (moved) {
      base.term = *raft.log().term_at(base.index);
      base.configuration = raft.committed_configuration();
      base.instance = group->instance()->number;
    }
    Status saved = co_await save(group, base, moved);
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
  Base before = group->base();
  std::shared_ptr<Instance> instance = group->instance();
  if (file_needed) {
    ++base.checkpoint;
    CO_RETURN_IF_ERROR(co_await save_state(instance, base.checkpoint));
  }
  while (group->base_writing) CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, kStatePollPeriod));
  // A snapshot was installed in the meantime.
  if (group->gone || group->instance() != instance || group->base().index > base.index) co_return Code::superseded;
  base.discard = false;
  CO_ASSIGN_OR_RETURN(wal::Lsn lsn, co_await bases_.write(group, base));
  group->checkpointed(base, lsn);
  if (file_needed) instance->machine->checkpointed();
  co_await bases_.clean_up(group, before);
  co_return Status();
}

Task<Status> Checkpointer::save_state(std::shared_ptr<Instance> instance, std::uint64_t number) {
  std::unique_ptr<FrozenState> frozen = instance->machine->freeze();
  std::string name = "state-" + std::to_string(number);
  CO_ASSIGN_OR_RETURN(auto writer,
                      co_await wal::CheckpointWriter::create(context_.env, instance->directory, name,
                                                             instance->machine->format(), context_.options.wal.cipher));
  Status saved = co_await frozen->save(*writer);
  if (saved.ok()) saved = co_await writer->finish();
  if (saved.is(Code::cancelled)) co_return saved;
  if (!saved.ok()) {
    // On a full disk, everything else needs the space.
    co_await writer->abandon();
    co_await instance->machine->checkpoint_failed();
    co_return saved;
  }
  context_.metrics.checkpoints.add();
  context_.metrics.checkpoint_bytes.add(writer->bytes());
  co_return Status();
}

}  // namespace vnetfs::dht::groups
