#include "dht/groups/host.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/task_group.h"
#include "base/yield.h"
#include "dht/groups/base_writer.h"
#include "dht/groups/checkpointer.h"
#include "dht/groups/group_recovery.h"
#include "dht/groups/leaderships.h"
#include "dht/groups/log_scrub.h"
#include "dht/groups/log_space.h"
#include "dht/groups/member_changes.h"
#include "dht/groups/old_disk_recovery.h"
#include "dht/groups/removal_notices.h"
#include "dht/groups/replica_loader.h"
#include "dht/groups/replica_requests.h"
#include "dht/groups/snapshot_receiver.h"
#include "dht/groups/state_keeper.h"
#include "dht/groups/term_exchange.h"

namespace vnetfs::dht::groups {

namespace {
// Space in a batch besides one command: headers and a hard state.
constexpr std::size_t kBatchSpare = 4 * kKiB;
// How many rewrites of the largest state may run at once.
constexpr std::size_t kRewritesAtOnce = 2;
// While the work that is ready keeps adding proposals, a round waits up to so long to log and send them together.
constexpr Duration kRoundDelayMax = milliseconds(4);
constexpr Duration kHousekeepingPeriod = milliseconds(500);
// While writes wait for space in the log.
constexpr Duration kCongestedPeriod = milliseconds(50);
// Interval for saving the log positions of other nodes. A restored disk is usually much older.
constexpr Duration kMarksPeriod = seconds(5);
constexpr const char* kOutOfContact = "the leader was out of contact with the cluster, and is catching up";
constexpr std::uint32_t kOutOfContactRetryMs = 20;

// Sums over the intact replicas on a node, for limits and metrics.
struct ReplicaTotals {
  std::size_t leading = 0;     // led by this node
  std::size_t leaderless = 0;  // without a known leader
  std::size_t disk_full = 0;   // cannot write
  raft::Index lag = 0;         // of the slowest member of any group that this node leads
  std::size_t log_bytes = 0;   // in memory
  std::size_t state_bytes = 0;
  std::size_t unsaved_bytes = 0;    // written to the log since the last checkpoints
  std::size_t largest_rewrite = 0;  // of a saved state
  std::size_t damaged_states = 0;
};

ReplicaTotals count_replicas(const Replicas& replicas) {
  ReplicaTotals totals;
  for (const auto& [id, group] : replicas.all()) {
    totals.leading += group->raft().is_leader();
    totals.leaderless += !group->raft().leader().has_value();
    totals.disk_full += group->disk_full();
    totals.lag = std::max(totals.lag, group->lag());
    totals.log_bytes += group->raft().log().bytes();
    totals.state_bytes += group->machine().memory_bytes();
    totals.unsaved_bytes += group->unsaved_bytes();
    totals.largest_rewrite = std::max(totals.largest_rewrite, group->machine().rewrite_bytes());
    totals.damaged_states += group->machine().damage().has_value();
  }
  return totals;
}

// A new log would name no replica, so all their files would be deleted as leftovers.
Task<Status> require_log_for_replicas(Env& env, Instances& instances, std::string directory) {
  const auto files = co_await env.disk().list(directory);
  if (!files.is(Code::not_found)) CO_RETURN_IF_ERROR(files);
  auto is_segment = [](const DirectoryEntry& file) { return wal::slot_number(file.name) && file.size > 0; };
  if (files.ok() && std::ranges::any_of(*files, is_segment)) co_return Status();
  CO_ASSIGN_OR_RETURN(const std::vector<Instances::Found> found, co_await instances.list());
  if (found.empty()) co_return Status();
  co_return Error(Code::damaged, "the log in " + directory +
                                     " is missing, but the rest of the metadata is not. Put it back if you can");
}

// The log of a node without replicas may be a single block, and has nothing that the node needs.
Task<Result<std::unique_ptr<wal::Log>>> open_log(Env& env, Instances& instances, const HostOptions& options) {
  const std::string directory = options.directory + "/wal";
  CO_RETURN_IF_ERROR(co_await require_log_for_replicas(env, instances, directory));
  auto log = co_await wal::Log::open(env, directory, options.wal);
  if (!log.is(Code::damaged)) co_return std::move(log);
  CO_ASSIGN_OR_RETURN(const std::vector<Instances::Found> found, co_await instances.list());
  if (!found.empty()) co_return std::move(log);
  const std::string aside = directory + "-damaged-" + std::to_string(options.boot_epoch);
  env.log().error("raft", "replacing the damaged log of this node, which has no replicas", Field("kept_in", aside),
                  Field("why", log.error()));
  CO_RETURN_IF_ERROR(co_await env.disk().rename(directory, aside));
  co_return co_await wal::Log::open(env, directory, options.wal);
}

}  // namespace

// Composes the parts, and runs the loop in which the groups work.
class Host::Impl final : public GroupContext {
 public:
  Impl(Env& env, HostOptions options, StateMachineFactory& machines, const raft::NodeLiveness& liveness,
       net::Peers& peers, AddressOf address_of);

  Task<Status> open();
  void serve(net::Dispatcher& dispatcher);
  void start(GroupListener* to);
  Task<void> stop();
  Task<Result<ByteVector>> propose(GroupId id, ByteVector command, Instant deadline);
  Task<Status> read_barrier(GroupId id, Instant deadline);
  bool may_read_now(GroupId id);

  // GroupContext
  std::shared_ptr<Group> find(GroupId id) const override { return replicas.find(id); }
  void replica_missing(const NodeId& node, GroupId id, std::uint64_t generation) override {
    terms.replica_missing(node, id, generation);
  }
  void schedule(Group& group) override { scheduler.schedule(group); }
  void want_prepare(Group& group) override { states.prepare(group); }
  void want_checkpoint(Group& group) override { checkpointer.request(group); }
  void want_snapshot(Group& group, const raft::Replica& to) override { snapshot_sender.send(group, to); }
  raft::Index sending(const Group& group, const raft::Replica& to) const override {
    return snapshot_sender.sending(group, to);
  }
  void post(raft::Message message) override { transport.post(std::move(message)); }
  bool backlogged(const NodeId& node) const override { return transport.queued_bytes(node) >= backlog_bytes_; }
  void dismiss(Group& group, const raft::Replica& replica) override { removal_notices.send(group, replica); }

  // Each part refers only to those above it, and to this context.
  RaftTransport transport;
  GroupScheduler scheduler{env};
  Instances instances{env, machines, options.directory, options.wal.cipher};
  SnapshotSender snapshot_sender{*this, transport};
  DamagedReplicas damaged{*this, instances};
  Replicas replicas{*this, scheduler, instances, snapshot_sender, damaged};
  StateKeeper states{*this, replicas, transport};
  BaseWriter bases{*this};
  Checkpointer checkpointer{*this, bases};
  LogSpace log_space{*this, replicas, damaged};
  LogScrub log_scrub{*this, replicas};
  SnapshotReceiver snapshot_receiver{*this, transport, instances, bases};
  RemovalNotices removal_notices{*this, scheduler, transport, damaged};
  ReplicaRequests replica_requests{*this, scheduler, replicas, damaged};
  MemberChanges member_changes{*this, transport};
  Leaderships leaderships{*this, replicas};
  TermExchange terms{*this, replicas, leaderships};
  OldDiskRecovery old_disk{*this, scheduler, replicas};
  GroupRecovery recovery{*this, instances, replicas, damaged, replica_requests, transport};

 private:
  Task<void> run();
  Task<void> run_housekeeping();
  Task<void> keep_marks();
  void apply_limits(const ReplicaTotals& totals);
  Result<net::SendRaftMessagesResponse> receive(net::RequestContext& context,
                                                const net::SendRaftMessagesRequest& request);
  // Returns false if this node does not have the replica to which the message is addressed.
  bool deliver(const raft::Message& message);
  void on_response(const NodeId& node, const net::SendRaftMessagesResponse& response);
  Task<Result<net::ReadReplicaResponse>> read_replica(net::ReadReplicaRequest request);

  std::size_t backlog_bytes_ = kBacklogBytes;
  std::size_t new_proposals_ = 0;  // since run() has last looked
  TaskGroup tasks_{env.loop()};
};

Host::Impl::Impl(Env& e, HostOptions o, StateMachineFactory& m, const raft::NodeLiveness& h, net::Peers& peers,
                 AddressOf address_of)
    : GroupContext(e, std::move(o), m, h),
      transport(
          e, peers, std::move(address_of), starts,
          [this](const NodeId& node, const net::SendRaftMessagesResponse& response) { on_response(node, response); }) {}

Task<Status> Host::Impl::open() {
  CO_RETURN_IF_ERROR(co_await instances.open());
  CO_ASSIGN_OR_RETURN(log, co_await open_log(env, instances, options));
  CO_RETURN_IF_ERROR(co_await starts.begin(options.boot_epoch, log->recovery().end));
  CO_RETURN_IF_ERROR(co_await recoveries.load());
  ReplicaLoader loader(*this, instances, replicas, damaged);
  CO_RETURN_IF_ERROR(co_await loader.load());
  recovery.loaded();
  co_return Status();
}

void Host::Impl::start(GroupListener* to) {
  CHECK(!scheduler.started());
  scheduler.start();
  listener = to;
  tasks_.spawn(run());
  tasks_.spawn(run_housekeeping());
  tasks_.spawn(keep_marks());
  tasks_.spawn(log_scrub.run());
  for (const auto& [id, group] : replicas.all()) schedule(*group);
}

Task<void> Host::Impl::stop() {
  const bool ran = scheduler.started();
  scheduler.stop();
  for (const auto& [id, group] : replicas.all()) group->callers().fail(Error(Code::cancelled));
  co_await transport.stop();
  co_await tasks_.stop();
  co_await recovery.stop();
  co_await states.stop();
  co_await checkpointer.stop();
  co_await snapshot_receiver.stop();
  co_await removal_notices.stop();
  co_await replicas.stop();
  co_await damaged.stop();
  co_await snapshot_sender.stop();
  if (ran) (void)(co_await starts.save_marks()).ok();
  if (ran) log->confirm();
  if (ran) (void)(co_await log->close()).ok();
  if (log) co_await log->stop();
  co_await replicas.close();
}

Task<void> Host::Impl::run() {
  // The messages tell other nodes about this start.
  Status announced = co_await starts.announce();
  if (!announced.ok()) {
    if (!announced.is(Code::cancelled)) env.fail_stop("cannot record this start: " + announced.error().to_string());
    co_return;
  }
  while (!tasks_.cancelled()) {
    if (scheduler.idle()) {
      const bool woken = co_await scheduler.wait();
      if (!woken) break;
    }
    const Instant latest = env.now() + kRoundDelayMax;
    while (std::exchange(new_proposals_, 0) > 1 && env.now() < latest) co_await yield(env.loop());
    scheduler.run_round(env.now());
    transport.flush();
    scheduler.end_round();
    co_await yield(env.loop());
  }
}

Task<void> Host::Impl::run_housekeeping() {
  for (Instant looked_at{};;) {
    const Duration period = log->congested() ? kCongestedPeriod : kHousekeepingPeriod;
    const wal::Lsn log_end = log->end();
    Status slept = co_await routine_pause(env, period);
    if (!slept.ok()) break;
    if (log->end() == log_end) log->confirm();
    snapshot_sender.check(env.now());
    if (log->congested() || short_of_disk != disk_nearly_full()) idle_tracker.note_change(env.now());
    if (env.now() < idle_tracker.next_check(looked_at)) continue;
    looked_at = env.now();
    const ReplicaTotals totals = count_replicas(replicas);
    apply_limits(totals);
    states.maintain(env.now());
    metrics.groups.set(replicas.all().size());
    metrics.leading.set(totals.leading);
    metrics.leaderless.set(totals.leaderless);
    metrics.damaged.set(damaged.all().size() + totals.damaged_states);
    metrics.stopped.set(std::ranges::count_if(replicas.all(), [](const auto& it) { return it.second->stopped(); }));
    metrics.without_space.set(totals.disk_full);
    metrics.lag.set(totals.lag);
    metrics.log_bytes.set(totals.log_bytes);
    metrics.state_bytes.set(totals.state_bytes);
    log_space.release(totals.state_bytes);
  }
}

Task<void> Host::Impl::keep_marks() {
  while (true) {
    Status slept = co_await routine_pause(env, kMarksPeriod);
    if (!slept.ok()) break;
    Status saved = co_await starts.save_marks();
    if (!saved.ok() && !saved.is(Code::cancelled))
      env.log().debug("raft", "cannot save the log positions of other nodes", Field("error", saved.error()));
  }
}

// Divides memory and disk space among the groups.
void Host::Impl::apply_limits(const ReplicaTotals& totals) {
  checkpoint_needs = totals.unsaved_bytes + kRewritesAtOnce * totals.largest_rewrite;
  const std::size_t share =
      std::clamp(kLogTailsBytes / std::max<std::size_t>(replicas.all().size(), 1), kLogTailBytesMin, kLogTailBytesMax);
  const bool hardly = env.buggify("groups: hardly a tail of the log");
  const bool was_quiet = activity.quiet(), was_short = std::exchange(short_of_disk, disk_nearly_full());
  activity.check(env.now());
  log_tail_bytes = hardly || activity.quiet() ? kLogTailBytesQuiet : share;
  log_for_late_bytes = kLogForLateShares * (hardly ? kLogTailBytesQuiet : share);
  if (!hardly && totals.log_bytes < kLogsForLateBytes) log_for_late_bytes = kLogForLateBytes;
  backlog_bytes_ = hardly ? 0 : kBacklogBytes;
  leaderships.count_own(totals.leading, totals.disk_full > 0 || disk_nearly_full());
  // To release applied entries, and to write checkpoints.
  if ((activity.quiet() && !was_quiet) || (short_of_disk && !was_short))
    for (const auto& [id, group] : replicas.all()) schedule(*group);
}

Task<Result<ByteVector>> Host::Impl::propose(GroupId id, ByteVector command, Instant deadline) {
  if (command.size() > std::min(kCommandMax, options.wal.batch_bytes_max() - kBatchSpare)) co_return Code::too_large;
  auto group = find(id);
  if (!group) co_return Error(Code::not_found, "this node has no replica of the group");
  WaitingCallers::Proposal proposal(env.loop());
  proposal.begun = env.now();
  proposal.deadline = deadline;
  if (proposal.begun >= deadline) co_return Code::timed_out;
  if (group->raft().is_leader() && !recovery.may_serve(*group))
    co_return Error(Code::busy, kOutOfContact).with_retry_after(kOutOfContactRetryMs);
  CO_ASSIGN_OR_RETURN(Index index, group->propose(std::move(command), proposal));
  ++new_proposals_;
  if (!proposal.result) {
    bool woken = co_await proposal.wait_point.wait();
    if (!woken && !proposal.result) {
      group->callers().withdraw(index, proposal);
      co_return Code::cancelled;
    }
  }
  // The group may have been recovered while this node was suspended.
  if (proposal.result->ok() && !recovery.may_serve(*group)) co_return Error(Code::outcome_unknown, kOutOfContact);
  co_return std::move(*proposal.result);
}

bool Host::Impl::may_read_now(GroupId id) {
  auto at = replicas.all().find(id);
  if (at == replicas.all().end() || !at->second->may_read_now(env.now()) || !recovery.may_serve(*at->second))
    return false;
  metrics.lease_reads.add();
  return true;
}

Task<Status> Host::Impl::read_barrier(GroupId id, Instant deadline) {
  if (may_read_now(id)) co_return Status();
  auto group = find(id);
  if (!group) co_return Error(Code::not_found, "this node has no replica of the group");
  if (!group->raft().is_leader()) co_return Code::not_leader;
  if (!recovery.may_serve(*group)) co_return Error(Code::busy, kOutOfContact).with_retry_after(kOutOfContactRetryMs);
  WaitingCallers::Reader reader(env.loop());
  reader.since = env.now();
  reader.deadline = deadline;
  group->callers().add(reader);
  schedule(*group);
  metrics.quorum_reads.add();
  bool woken = co_await reader.wait_point.wait();
  if (!woken && !reader.result) {
    group->callers().withdraw(reader);
    co_return Code::cancelled;
  }
  if (reader.result->ok() && !recovery.may_serve(*group))
    co_return Error(Code::busy, kOutOfContact).with_retry_after(kOutOfContactRetryMs);
  co_return std::move(*reader.result);
}

Result<net::SendRaftMessagesResponse> Host::Impl::receive(net::RequestContext& context,
                                                          const net::SendRaftMessagesRequest& request) {
  net::SendRaftMessagesResponse response;
  if (!scheduler.started()) return Code::unreachable;
  const NodeId from = context.peer->id;
  if (context.peer->boot_epoch < liveness.boot_epoch(from))
    return Error(Code::superseded, "message from before the sender's latest start");
  starts.heard(from, {.boot_epoch = context.peer->boot_epoch, .start = request.start, .position = request.position});
  auto take = [&](const raft::Message& message) {
    if (message.from.node != from || message.to.node != options.self || deliver(message)) return;
    net::ReplicaId missing{.group = message.group, .generation = message.to.generation};
    auto same = [&missing](const net::ReplicaId& known) {
      return known.group == missing.group && known.generation == missing.generation;
    };
    if (std::ranges::none_of(response.unknown, same)) response.unknown.push_back(missing);
  };
  RETURN_IF_ERROR(unpack_messages(context.payload, request.messages, take));
  return response;
}

bool Host::Impl::deliver(const raft::Message& message) {
  metrics.received.add();
  if (removal_notices.answer(message)) return true;
  auto group = find(message.group);
  if (!group || group->base().self != message.to) {
    metrics.unknown_replicas.add();
    return false;
  }
  group->step(message, env.now());
  if (group->raft().diverged()) {
    replicas.set_aside(std::move(group));
  } else {
    schedule(*group);
  }
  return true;
}

void Host::Impl::on_response(const NodeId& node, const net::SendRaftMessagesResponse& response) {
  for (const net::ReplicaId& name : response.unknown) terms.replica_missing(node, name.group, name.generation);
}

Task<Result<net::ReadReplicaResponse>> Host::Impl::read_replica(net::ReadReplicaRequest request) {
  if (request.entry != 0 || !request.question.empty()) co_return co_await recovery.read(std::move(request));
  if (!scheduler.started() || !states.verify(request.group)) co_return Code::busy;
  co_return net::ReadReplicaResponse();
}

void Host::Impl::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::SendRaftMessages, net::SendUrgentRaftMessages>(&Impl::receive, this);
  dispatcher.on<net::CreateReplica>([this](net::RequestContext, net::CreateReplicaRequest request) {
    return replica_requests.create(std::move(request));
  });
  dispatcher.on<net::RemoveReplica>([this](net::RequestContext, net::RemoveReplicaRequest request) {
    return replica_requests.remove(std::move(request));
  });
  dispatcher.on<net::OfferSnapshot>([this](net::RequestContext& context, net::OfferSnapshotRequest& request) {
    return snapshot_receiver.on_offer(context.peer->id, std::move(request));
  });
  dispatcher.on<net::ReportDamagedReplica>([this](net::RequestContext& context, net::ReplicaId& replica) {
    states.on_damage(context.peer->id, replica);
    return Status();
  });
  dispatcher.on<net::ReadReplica>(
      [this](net::RequestContext, net::ReadReplicaRequest request) { return read_replica(std::move(request)); });
  dispatcher.on<net::FetchSnapshotPiece>([this](net::RequestContext, net::FetchSnapshotPieceRequest request) {
    return snapshot_sender.next_piece(std::move(request));
  });
}

Host::Host(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Host::~Host() = default;

Task<Result<std::unique_ptr<Host>>> Host::open(Env& env, HostOptions options, StateMachineFactory& machines,
                                               const raft::NodeLiveness& liveness, net::Dispatcher& dispatcher,
                                               net::Peers& peers, AddressOf address_of) {
  auto impl = std::make_unique<Impl>(env, std::move(options), machines, liveness, peers, std::move(address_of));
  Status opened = co_await impl->open();
  if (!opened.ok()) {
    co_await impl->stop();
    co_return std::move(opened).error();
  }
  impl->serve(dispatcher);
  co_return std::unique_ptr<Host>(new Host(std::move(impl)));
}

OldDiskRecovery& Host::old_disk() { return impl_->old_disk; }
GroupRecovery& Host::recovery() { return impl_->recovery; }
TermExchange& Host::terms() { return impl_->terms; }
IdleTracker& Host::idle_tracker() { return impl_->idle_tracker; }

void Host::start(GroupListener* listener) { impl_->start(listener); }
Task<void> Host::hand_over(Duration timeout) { return impl_->leaderships.hand_over(timeout); }
Task<void> Host::stop() { return impl_->stop(); }
Task<Status> Host::create(std::vector<GroupId> groups) { return impl_->replicas.create(std::move(groups)); }

std::vector<GroupId> Host::groups() const {
  std::vector<GroupId> ids;
  for (const auto& [id, group] : impl_->replicas.all()) ids.push_back(id);
  for (const auto& [id, replica] : impl_->damaged.all()) ids.push_back(id);
  std::sort(ids.begin(), ids.end());
  return ids;
}

std::vector<GroupId> Host::led() const {
  std::vector<GroupId> ids;
  for (const auto& [id, group] : impl_->replicas.all())
    if (group->raft().is_leader()) ids.push_back(id);
  return ids;
}

std::optional<GroupView> Host::view(GroupId id, WithMembers members) const {
  if (auto group = impl_->find(id)) return group->view(members);
  const DamagedReplica* damaged = impl_->damaged.find(id);
  if (!damaged) return std::nullopt;
  return GroupView{.group = id, .group_epoch = damaged->group_epoch, .self = damaged->self, .damaged = true};
}

StateMachine* Host::machine(GroupId id) {
  auto at = impl_->replicas.all().find(id);
  return at == impl_->replicas.all().end() ? nullptr : &at->second->machine();
}

std::optional<Host::Leading> Host::leading(GroupId id) const {
  auto at = impl_->replicas.all().find(id);
  if (at == impl_->replicas.all().end() || !at->second->raft().is_leader()) return std::nullopt;
  const raft::Raft& raft = at->second->raft();
  return Leading{raft.term(), raft.leader_since(), raft.log().last_index(), raft.applied_index(),
                 raft.configuration().voters.size() == 1};
}

Task<Result<ByteVector>> Host::propose(GroupId group, ByteVector command, Instant deadline) {
  return impl_->propose(group, std::move(command), deadline);
}

Task<Status> Host::read_barrier(GroupId group, Instant deadline) { return impl_->read_barrier(group, deadline); }
bool Host::may_read_now(GroupId group) const { return impl_->may_read_now(group); }
Task<Status> Host::add_learner(GroupId group, NodeId node, Instant deadline) {
  return impl_->member_changes.add_learner(group, node, deadline);
}

Task<Status> Host::change(GroupId group, raft::Configuration target, Instant deadline) {
  return impl_->member_changes.change(group, std::move(target), deadline);
}

Task<Status> Host::transfer(GroupId group, NodeId to, Instant deadline) {
  return impl_->leaderships.transfer(group, to, deadline);
}

void Host::ask_for_dismissal(GroupId group, const NodeId& node) { impl_->removal_notices.ask(group, node); }

std::optional<std::uint64_t> Host::lag_of(GroupId id, const raft::Replica& replica) const {
  auto group = impl_->find(id);
  if (!group || !group->raft().is_leader()) return std::nullopt;
  auto match = group->raft().match_of(replica);
  if (!match) return std::nullopt;
  return group->raft().log().last_index() - std::min(*match, group->raft().log().last_index());
}

std::optional<std::size_t> Host::leads_of(const NodeId& node) const { return impl_->leaderships.of(node); }
void Host::avoid_leaderships(bool avoided) { impl_->leaderships.avoid(avoided); }
bool Host::has_space(GroupId group) const { return impl_->leaderships.has_space(group); }
std::uint64_t Host::checkpoint_needs() const { return impl_->checkpoint_needs; }
const std::vector<wal::Damage>& Host::new_damage() const { return impl_->log->recovery().new_damage; }
LogScrub& Host::log_scrub() { return impl_->log_scrub; }

std::vector<raft::Replica> Host::lost_members(GroupId id) const {
  auto group = impl_->find(id);
  return group ? group->lost_members : std::vector<raft::Replica>();
}

}  // namespace vnetfs::dht::groups
