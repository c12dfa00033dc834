#include "dht/leases/lease_server.h"

#include <algorithm>
#include <set>

#include "base/endian.h"
#include "base/join_or_cancel.h"
#include "dht/leases/read_leases.h"

namespace vnetfs::dht {

namespace {

// A command that must wait longer is refused with `busy`, so that its sender knows that it was not executed.
constexpr Duration kAdmissionWait = milliseconds(500);
constexpr std::uint32_t kAdmissionRetryMs = 10;
constexpr Duration kRecallRetry = milliseconds(10);
constexpr Duration kMarkerTimeout = seconds(2);
constexpr Duration kSweepPeriod = seconds(1);
// The time in which a leadership is transferred, or the attempt is given up.
constexpr Duration kTransferTime = seconds(2);

constexpr std::string_view kMarkerPartitionKey = "vortex read leases";
constexpr std::string_view kMarkerName = "leases";
static_assert(kMarkerPartitionKey.size() + sizeof(std::uint32_t) <= kPartitionedBytes);

Id marker_partition_key(std::uint32_t number) {
  Id key;
  std::copy(kMarkerPartitionKey.begin(), kMarkerPartitionKey.end(), key.bytes.begin());
  store_le(key.bytes.data() + kPartitionedBytes - sizeof(number), number);
  return key;
}

Error not_admitted(const char* why) { return Error(Code::busy, why).with_retry_after(kAdmissionRetryMs); }

}  // namespace

// An admitted command: no leases are granted on its keys until it was proposed.
class LeaseServer::Writing final : public WriteAdmission::Admitted {
 public:
  Writing(LeaseServer& server, PartitionNumber partition, Leadership& leadership, const std::vector<Id>& keys)
      : server_(server), partition_(partition), leadership_(leadership.number), keys_(keys) {
    for (const Id& key : keys_) leadership.table.begin_write(key);
  }
  ~Writing() override { server_.end_write(partition_, leadership_, keys_); }

 private:
  LeaseServer& server_;
  const PartitionNumber partition_;
  const std::uint64_t leadership_;
  const std::vector<Id> keys_;
};

LeaseServer::LeaseServer(Env& env, groups::Host& host, RecordsServer& server, net::Peers& peers, Records& records,
                         AddressOf address_of, LeaseOptions options)
    : env_(env),
      host_(host),
      server_(server),
      peers_(peers),
      records_(records),
      address_of_(std::move(address_of)),
      options_(std::move(options)),
      granted_(env.metrics().counter("vortex_leases_granted_total", "Read leases granted or extended")),
      recalled_(env.metrics().counter("vortex_leases_recalled_total", "Read leases recalled before a change")),
      expired_(env.metrics().counter("vortex_leases_unreturned_total",
                                     "Recalled read leases that their holders did not return")),
      write_delay_(env.metrics().histogram("vortex_leases_write_delay_seconds",
                                           "Time that changes waited for read leases to be returned")),
      leases_gauge_(env.metrics().gauge("vortex_leases", "Read leases granted by this node")),
      tasks_(env.loop()) {}

void LeaseServer::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::AcquireLeases>([this](net::RequestContext& context, net::AcquireLeasesRequest& request) {
    return acquire(context.peer->id, request);
  });
}

LeaseServer::Leadership* LeaseServer::leadership(PartitionNumber partition) {
  const auto leading = host_.leading(partition);
  if (!leading) return nullptr;
  auto& entry = leaderships_[partition];
  if (!entry) entry = std::make_unique<Leadership>(env_.loop());
  if (entry->number != 0 && entry->term == leading->term && entry->since == leading->since) return entry.get();
  entry->number = ++last_leadership_;
  entry->term = leading->term;
  entry->since = leading->since;
  entry->begun = entry->marking = false;
  entry->marker = Marker::absent;
  entry->released_until = Instant();
  entry->table = LeaseTable(options_.pauses);
  entry->changed.notify_all();
  return entry.get();
}

// Finds out whether earlier leaders may have granted leases.
Task<Status> LeaseServer::begin(PartitionNumber partition, Instant deadline) {
  const Leadership* const before = leadership(partition);
  if (!before || before->begun) co_return Status();
  const std::uint64_t number = before->number;
  Status current = co_await host_.read_barrier(partition, deadline);
  Result<PackedRecordPtr> found = PackedRecordPtr();
  if (current.ok()) found = co_await read_marker(partition);
  if (current.is(Code::cancelled) || found.is(Code::cancelled)) co_return Code::cancelled;
  Leadership* now = leadership(partition);
  if (!now || now->number != number || now->begun) co_return Status();
  if (!current.ok()) co_return not_admitted("the leader does not know all earlier changes yet");
  now->begun = true;
  if (!found.ok() || *found) now->marker = Marker::possible;
  now->opens_at = now->marker == Marker::possible ? now->since + kLeaseEnd : now->since;
  now->last_lease = env_.now();
  co_return Status();
}

// --- changes ---

bool LeaseServer::covers(const Key& key) const {
  if (as_text(key.name) == kMarkerName) return false;
  return !options_.covers || options_.covers(key);
}

std::vector<Id> LeaseServer::covered_keys(const Command& command) const {
  std::vector<Id> keys;
  for (const Write& write : command.batch.writes)
    if (covers(write.key)) keys.push_back(write.key.partition_key);
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  return keys;
}

// Other commands change no records, or only those that a `prepare` has announced: no leases are granted on these keys
// while the transaction has intents.
bool LeaseServer::admits(PartitionNumber partition, const Command& command) {
  if (!has_batch(command.kind)) return true;
  const Leadership* now = leadership(partition);
  if (!now) return true;  // the proposal will fail
  const bool open = now->begun && env_.now() >= now->opens_at;
  if (open && now->table.empty()) return true;
  return std::none_of(command.batch.writes.begin(), command.batch.writes.end(), [&](const Write& write) {
    return covers(write.key) && (!open || now->table.knows(write.key.partition_key));
  });
}

Task<Result<std::unique_ptr<WriteAdmission::Admitted>>> LeaseServer::admit(PartitionNumber partition,
                                                                           const Command& command, Instant deadline) {
  const std::vector<Id> keys = covered_keys(command);
  const Instant began = env_.now();
  const Instant give_up = std::min(deadline, began + kAdmissionWait);
  while (true) {
    Leadership* now = leadership(partition);
    if (!now) co_return std::unique_ptr<Admitted>();
    if (!now->begun) {
      CO_RETURN_IF_ERROR(co_await begin(partition, give_up));
      continue;
    }
    const std::uint64_t number = now->number;
    auto writing = std::make_unique<Writing>(*this, partition, *now, keys);
    recall(partition, *now, keys);
    while (now->number == number) {
      const std::optional<Instant> until = blocked_until(*now, keys);
      if (!until) break;
      if (env_.now() >= give_up) co_return not_admitted("clients still rely on the records");
      const bool woken = co_await wait(*now, std::min(*until, give_up));
      if (!woken) co_return Code::cancelled;
    }
    // This node may have lost the leadership meanwhile.
    if (leadership(partition) != now || now->number != number) continue;
    if (env_.now() > began) write_delay_.record(env_.now() - began);
    co_return std::unique_ptr<Admitted>(std::move(writing));
  }
}

std::optional<Instant> LeaseServer::blocked_until(Leadership& leadership, const std::vector<Id>& keys) {
  std::optional<Instant> until;
  if (env_.now() < leadership.opens_at) until = leadership.opens_at;
  for (const Id& key : keys)
    if (auto held = leadership.table.held_until(key, env_.now())) until = std::max(until.value_or(*held), *held);
  return until;
}

Task<bool> LeaseServer::wait(Leadership& leadership, Instant until) {
  Event& changed = leadership.changed;
  TimerId timer = env_.clock().call_at(until, [&changed] { changed.notify_all(); });
  const bool woken = co_await changed.wait();
  env_.clock().cancel(timer);
  co_return woken;
}

void LeaseServer::end_write(PartitionNumber partition, std::uint64_t number, const std::vector<Id>& keys) {
  auto at = leaderships_.find(partition);
  if (at == leaderships_.end() || at->second->number != number) return;
  const auto leading = host_.leading(partition);
  for (const Id& key : keys) at->second->table.end_write(key, leading ? leading->last : 0);
}

// --- recalls ---

void LeaseServer::recall(PartitionNumber partition, Leadership& leadership, const std::vector<Id>& keys) {
  std::vector<LeaseTable::Recall> recalls;
  for (const Id& key : keys) leadership.table.recall(key, env_.now(), recalls);
  recalled_.add(recalls.size());
  std::map<LeaseHolder, std::vector<LeaseTable::Recall>> by_holder;
  for (LeaseTable::Recall& one : recalls) by_holder[one.holder].push_back(std::move(one));
  for (auto& [holder, theirs] : by_holder)
    tasks_.spawn(recall_from(partition, leadership.number, holder, std::move(theirs)));
}

Task<void> LeaseServer::recall_from(PartitionNumber partition, std::uint64_t number, LeaseHolder holder,
                                    std::vector<LeaseTable::Recall> recalls) {
  net::RecallLeasesRequest request{.holder = holder.process};
  Instant until;
  for (const LeaseTable::Recall& recall : recalls) {
    request.partition_keys.push_back(recall.key);
    until = std::max(until, recall.until);
  }
  while (env_.now() < until) {
    Status returned = co_await ask_back(holder, request, until);
    if (returned.is(Code::cancelled)) co_return;
    if (returned.ok()) {
      Leadership& now = *leaderships_.at(partition);
      if (now.number != number) co_return;
      for (const LeaseTable::Recall& recall : recalls) now.table.returned(recall);
      now.changed.notify_all();
      co_return;
    }
    // An earlier process of the node held these leases. Its clients may still rely on them.
    if (returned.is(Code::forgotten)) break;
    Status slept = co_await sleep_for(env_, kRecallRetry);
    if (!slept.ok()) co_return;
  }
  expired_.add(recalls.size());
}

Task<Status> LeaseServer::ask_back(LeaseHolder holder, net::RecallLeasesRequest request, Instant until) {
  if (local_ && holder.node == self_) co_return co_await local_->recall(std::move(request));
  net::Target target(holder.node, address_of_(holder.node).value_or(Address()));
  const net::CallOptions options(until - env_.now());
  CO_RETURN_IF_ERROR(co_await peers_.call<net::RecallLeases>(std::move(target), std::move(request), options));
  co_return Status();
}

Task<Status> LeaseServer::release(PartitionNumber partition, Instant deadline) {
  const Leadership* const before = leadership(partition);
  if (!before || (before->begun && before->marker == Marker::absent)) co_return Status();
  CO_RETURN_IF_ERROR(co_await begin(partition, deadline));
  Leadership* now = leadership(partition);
  if (!now || !now->begun || now->marking || now->marker == Marker::absent) co_return Status();
  const std::uint64_t number = now->number;
  now->released_until = env_.now() + kTransferTime;
  recall(partition, *now, now->table.leased());
  while (now->number == number && env_.now() < deadline) {
    const std::optional<Instant> until = blocked_until(*now, now->table.leased());
    if (!until) break;
    const bool woken = co_await wait(*now, std::min(*until, deadline));
    if (!woken) co_return Code::cancelled;
  }
  if (leadership(partition) != now || now->number != number || now->marking) co_return Status();
  if (now->marker == Marker::absent || blocked_until(*now, now->table.leased())) co_return Status();
  now->marking = true;
  co_await unmark(partition, number);
  co_return Status();
}

Task<void> LeaseServer::release_one(PartitionNumber partition, Instant deadline) {
  (void)(co_await release(partition, deadline)).ok();
}

Task<void> LeaseServer::release_all(Duration timeout) {
  TaskGroup releasing(env_.loop());
  std::vector<PartitionNumber> partitions;
  for (const auto& [partition, entry] : leaderships_) partitions.push_back(partition);
  for (const PartitionNumber partition : partitions) releasing.spawn(release_one(partition, env_.now() + timeout));
  co_await join_or_cancel(releasing);
}

// --- grants ---

Result<net::AcquireLeasesResponse> LeaseServer::acquire(const NodeId& node, const net::AcquireLeasesRequest& request) {
  if (request.partition_keys.size() > kLeaseKeysMax) return Error(Code::too_large, "too many leases in one request");
  if (server_.partitions() == 0) return Code::busy;
  net::AcquireLeasesResponse response;
  LeaseHolder holder{.node = node, .process = request.holder};
  std::set<PartitionNumber> elsewhere;
  for (const Id& key : request.partition_keys) {
    const PartitionNumber partition = partition_of(key, server_.partitions());
    const LeaseAnswer answer = grant(partition, key, holder);
    response.answers.push_back(static_cast<std::uint8_t>(answer));
    if (answer != LeaseAnswer::elsewhere || !elsewhere.insert(partition).second) continue;
    if (auto location = server_.location_of(partition)) response.locations.push_back(std::move(*location));
  }
  return response;
}

LeaseAnswer LeaseServer::grant(PartitionNumber partition, const Id& key, const LeaseHolder& holder) {
  Leadership* now = leadership(partition);
  if (!now) return LeaseAnswer::elsewhere;
  if (tasks_.cancelled()) return LeaseAnswer::refused;
  // There is no other leader, and everything from before this term is applied.
  if (!host_.may_read_now(partition)) return LeaseAnswer::later;
  if (now->marking) return LeaseAnswer::later;
  if (env_.now() < now->released_until) return LeaseAnswer::refused;
  if (!now->begun || now->marker != Marker::written) {
    now->marking = true;
    tasks_.spawn(mark(partition, now->number));
    return LeaseAnswer::later;
  }
  if (being_changed(partition, key)) return LeaseAnswer::later;
  if (leases_ >= kLeasesGrantedMax) return LeaseAnswer::refused;
  const auto leading = host_.leading(partition);
  const std::size_t before = now->table.leases();
  const LeaseAnswer answer = now->table.grant(key, holder, leading->last, leading->applied, env_.now());
  leases_ += now->table.leases() - before;
  granted_.add(answer == LeaseAnswer::granted);
  return answer;
}

bool LeaseServer::being_changed(PartitionNumber partition, const Id& key) {
  const auto* machine = static_cast<const PartitionMachine*>(host_.machine(partition));
  std::vector<TransactionId> writers;
  machine->state().intents().writers(key, ByteVector(), ByteVector(), writers);
  return !writers.empty();
}

// --- the marker ---

Key LeaseServer::marker_key(PartitionNumber partition) {
  if (marker_numbers_.empty()) {
    constexpr std::uint32_t kNone = ~std::uint32_t(0);
    std::size_t missing = server_.partitions();
    marker_numbers_.assign(missing, kNone);
    for (std::uint32_t number = 0; missing > 0; ++number) {
      std::uint32_t& first = marker_numbers_[partition_of(marker_partition_key(number), server_.partitions())];
      if (first != kNone) continue;
      first = number;
      --missing;
    }
  }
  return Key{.partition_key = marker_partition_key(marker_numbers_.at(partition)),
             .name = to_vector(as_bytes(kMarkerName))};
}

Task<Result<PackedRecordPtr>> LeaseServer::read_marker(PartitionNumber partition) {
  const auto* machine = static_cast<const PartitionMachine*>(host_.machine(partition));
  if (!machine) co_return Code::not_leader;
  co_return co_await read_record(machine->state().records().view(), marker_key(partition));
}

// Each leader writes the marker anew: an earlier attempt to remove it may still take effect.
Task<void> LeaseServer::mark(PartitionNumber partition, std::uint64_t number) {
  Status begun = co_await begin(partition, env_.now() + kMarkerTimeout);
  Leadership& now = *leaderships_.at(partition);
  if (begun.ok() && now.number == number && now.begun) {
    now.marker = Marker::possible;
    Batch batch;
    batch.writes.push_back({.key = marker_key(partition), .value = encode(now.term)});
    auto written = co_await records_.commit(std::move(batch), kMarkerTimeout);
    if (now.number == number && written.ok()) now.marker = Marker::written;
  }
  if (now.number == number) now.marking = false;
}

// Only this version of the marker is removed, whenever that happens: a later one may be needed. The version must be
// read during this leadership.
Task<void> LeaseServer::unmark(PartitionNumber partition, std::uint64_t number) {
  Leadership& now = *leaderships_.at(partition);
  Result<PackedRecordPtr> found = Code::not_leader;
  if (leadership(partition) && now.number == number) found = co_await read_marker(partition);
  bool removed = found.ok() && !*found;
  if (found.ok() && *found) {
    if (now.number == number) now.marker = Marker::possible;
    Batch batch;
    batch.conditions.push_back(Condition{.key = marker_key(partition), .version = (*found)->version()});
    batch.writes.push_back(Write{.key = marker_key(partition)});
    const auto committed = co_await records_.commit(std::move(batch), kMarkerTimeout);
    removed = committed.ok() && committed->done;
  }
  if (now.number != number) co_return;
  if (removed) now.marker = Marker::absent;
  now.marking = false;
}

Task<void> LeaseServer::run() {
  while (true) {
    Status slept = co_await routine_pause(env_, kSweepPeriod);
    if (!slept.ok()) co_return;
    leases_ = 0;
    for (const auto& [partition, entry] : leaderships_) sweep(partition);
    leases_gauge_.set(leases_);
  }
}

void LeaseServer::sweep(PartitionNumber partition) {
  Leadership* now = leadership(partition);
  if (!now) {
    Leadership& past = *leaderships_.at(partition);
    past.number = 0;
    past.table = LeaseTable(options_.pauses);
    past.changed.notify_all();
    return;
  }
  now->table.sweep(env_.now());
  leases_ += now->table.leases();
  if (now->table.leases() > 0) now->last_lease = env_.now();
  const bool idle = env_.now() >= std::max(now->opens_at, now->last_lease + options_.marker_idle);
  if (!now->begun || now->marking || !idle || !host_.may_read_now(partition)) return;
  if (now->marker == Marker::absent) return;
  now->marking = true;
  tasks_.spawn(unmark(partition, now->number));
}

}  // namespace vnetfs::dht
