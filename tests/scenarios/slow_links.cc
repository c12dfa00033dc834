// A client, a mount and then a node work behind a line of 1, 10 or 50 Mbit/s with a round trip of 100 ms. Each transfer
// must fill the line and move nothing twice, while small requests succeed.
#include <algorithm>
#include <array>

#include "base/bounded_tasks.h"
#include "node/client/remote/client_parts.h"
#include "node/server/throttle/client_metrics.h"
#include "tests/scenarios/simulated_mount.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

class SlowLinks {
 public:
  explicit SlowLinks(Run& run) : run_(run), line_(kLines[run.seed() % kLines.size()]), world_(make_world()) {}
  void run();

 private:
  struct Line {
    std::uint64_t bytes_per_second;
    std::size_t file_size;
  };
  static constexpr std::array<Line, 3> kLines{{{6'250'000, 128 * kMiB}, {125'000, 16 * kMiB}, {1'250'000, 40 * kMiB}}};
  static constexpr Duration kDelay = milliseconds(50), kTimeout = seconds(30), kSmallRequestMax = seconds(3);
  static constexpr std::size_t kBlock = 128 * kKiB, kBatchFiles = 8, kBatchBytes = 384 * kKiB;
  using Step = Task<Status> (SlowLinks::*)(node::ClientParts&);
  using MountStep = Task<Status> (SlowLinks::*)(SimulatedMount&);

  World& make_world();
  void put_behind_line(Machine& machine, bool slow);
  bool succeeds(const std::string& what, const Status& status);
  void begin() { begun_ = world_.now(), up_.bytes = down_.bytes = 0; }
  void judge(const std::string& what, const Bottleneck& direction);
  bool as_client(const std::string& what, Step step);
  bool as_mount(const std::string& what, MountStep step);
  void repair();
  std::size_t batches_per_second() const { return 1 + line_.bytes_per_second / kBatchBytes; }
  Machine& machine_of(const net::Target& node) { return *world_.find_machine(node.address.host); }
  void delay_responses(Machine& node);

  Task<Status> with_client(Env& env, Step step);
  Task<Status> with_mount(Env& env, MountStep step);
  Task<void> keep_asking(Env& env, std::function<Task<Status>()> request);
  Task<Status> make_directories(node::ClientParts& client);
  Task<Status> store(node::ClientParts& client);
  Task<Status> fetch(node::ClientParts& client);
  Task<Status> store_batch(node::ClientParts& client);
  Task<Status> store_small_files(node::ClientParts& client);
  Task<Status> lose_way_to_gateway(node::ClientParts& client);
  Task<Status> lose_gateway_to_stranger(node::ClientParts& client);
  Task<Status> write(SimulatedMount& mount);
  Task<Status> edit(SimulatedMount& mount);
  Task<Status> read(SimulatedMount& mount);

  Run& run_;
  const Line line_;
  World& world_;
  ClusterPlan plan_;
  node::AccessKeyText key_;
  Machine* client_ = nullptr;
  Bottleneck up_{line_.bytes_per_second, kDelay}, down_ = up_;
  std::string path_, wasteful_;
  ByteVector content_ = ByteVector(line_.file_size);
  Duration begun_{0}, ended_{0}, slowest_request_{0};
  bool faults_ = false;
};

World& SlowLinks::make_world() {
  WorldOptions options;
  // The simulator has no congestion control. With this window, one connection fills the line.
  options.network.window = line_.bytes_per_second * 3 / 10;
  return run_.make_world(options);
}

void SlowLinks::put_behind_line(Machine& machine, bool slow) {
  for (std::size_t number = 1; number <= plan_.nodes; ++number) {
    world_.network().link(machine, world_.machine(number)).set_bottleneck(slow ? &up_ : nullptr);
    world_.network().link(world_.machine(number), machine).set_bottleneck(slow ? &down_ : nullptr);
  }
}

bool SlowLinks::succeeds(const std::string& what, const Status& status) {
  return run_.expect(status.ok(), FailureKind::liveness, status.ok() ? "" : what + ": " + status.error().to_string());
}

void SlowLinks::judge(const std::string& what, const Bottleneck& direction) {
  const auto possible = line_.bytes_per_second * static_cast<std::uint64_t>(to_ms(ended_ - begun_)) / 1000;
  const std::uint64_t use = 100 * content_.size() / possible, bytes = 100 * direction.bytes / content_.size();
  run_.measure(what + ": % of the line", use);
  run_.measure(what + ": % of the bytes", bytes);
  if (use < 80 || bytes >= 110) wasteful_ += ", " + what;
}

Task<void> SlowLinks::keep_asking(Env& env, std::function<Task<Status>()> request) {
  for (Status status; status.ok();) {
    const Instant asked = env.now();
    status = co_await request();
    if (status.is(Code::cancelled) || !succeeds("a small request", status)) break;
    if (!faults_) slowest_request_ = std::max<Duration>(slowest_request_, env.now() - asked);
    status = co_await sleep_for(env, seconds(1));
  }
}

Task<Status> SlowLinks::with_client(Env& env, Step step) {
  const auto client = std::make_unique<node::ClientParts>(env, session_options(plan_, key_), kTimeout);
  Status status = co_await client->session.connect(kTimeout);
  TaskGroup asking(env.loop());
  asking.spawn(keep_asking(env, [&client] { return node::without_response(client->names.stat("/", true, kTimeout)); }));
  begin();
  if (status.ok()) status = co_await std::invoke(step, *this, *client);
  ended_ = world_.now();
  co_await asking.stop();
  co_await client->session.stop();
  co_return status;
}

Task<Status> SlowLinks::with_mount(Env& env, MountStep step) {
  const auto mount = std::make_unique<SimulatedMount>(env, plan_, key_, node::MountOptions());
  Status status = co_await mount->start();
  node::Mount& names = mount->names();
  TaskGroup asking(env.loop());
  if (status.ok())
    asking.spawn(keep_asking(env, [&names] { return node::without_response(names.look_up(names.root(), "copies")); }));
  begin();
  if (status.ok()) status = co_await std::invoke(step, *this, *mount);
  ended_ = world_.now();
  co_await asking.stop();
  co_await mount->stop();
  co_return status;
}

bool SlowLinks::as_client(const std::string& what, Step step) {
  return world_.failure() == FailureKind::none &&
         succeeds(what, world_.run(*client_, [this, step](Env& env) { return with_client(env, step); }));
}

bool SlowLinks::as_mount(const std::string& what, MountStep step) {
  return world_.failure() == FailureKind::none &&
         succeeds(what, world_.run(*client_, [this, step](Env& env) { return with_mount(env, step); }));
}

Task<Status> SlowLinks::make_directories(node::ClientParts& client) {
  const node::Attributes usual;
  node::AttributeChange change;
  change.policy = node::FilePolicy{.replicas = 3, .replicas_min = 2};
  CO_RETURN_IF_ERROR(co_await client.names.make_directory("/copies", true, usual, kTimeout));
  CO_RETURN_IF_ERROR(co_await client.names.set("/copies", false, change, kTimeout));
  change.policy->chunks.code = {2, 1};
  CO_RETURN_IF_ERROR(co_await client.names.make_directory("/coded", true, usual, kTimeout));
  co_return co_await node::without_response(client.names.set("/coded", false, change, kTimeout));
}

Task<Status> SlowLinks::store(node::ClientParts& client) {
  client.env.random().fill(content_);
  node::MemorySource source(content_);
  node::Storer storer(client.env, client.files, client.holders);
  co_return co_await node::without_response(storer.store(path_, source, node::StoreOptions()));
}

Task<Status> SlowLinks::fetch(node::ClientParts& client) {
  node::MemorySink sink;
  node::Fetcher fetcher(client.env, client.files, client.holders);
  CO_RETURN_IF_ERROR(co_await fetcher.fetch(path_, sink, node::FetchOptions()));
  run_.expect(sink.take() == content_, FailureKind::safety, "the fetched file differs");
  co_return Status();
}

Task<Status> SlowLinks::store_batch(node::ClientParts& client) {
  std::vector<node::FileChange> batch;
  while (batch.size() < kBatchFiles) {
    node::op::Store file{ByteVector(kBatchBytes / kBatchFiles), {}, {}};
    client.env.random().fill(file.content);
    batch.emplace_back("/copies/" + client.env.random().id().hex(), std::move(file), client.names.change(kTimeout));
  }
  CO_ASSIGN_OR_RETURN(const auto results, co_await client.files.apply_batch(std::move(batch), kTimeout));
  for (const auto& result : results)
    if (!result.ok()) co_return result.error();
  co_return Status();
}

void SlowLinks::delay_responses(Machine& node) {
  world_.network().clog(node, *client_);
  world_.after(seconds(1), [this, &node] { world_.network().release(node, *client_); });
}

// The simulator has no congestion control. A real TCP loses seconds with each change of the connection.
Task<Status> SlowLinks::store_small_files(node::ClientParts& client) {
  const net::Target gateway = client.session.any_member();
  const Instant deadline = client.env.now() + kTimeout;
  const std::vector<net::Member> members = client.session.members().members;
  for (const net::Member& member : members) {
    const net::Target target = member.address == gateway.address ? gateway : client.session.target(member.id);
    (void)(co_await client.session.peers().channel(target, net::Purpose::control, deadline)).ok();
  }
  BoundedTasks batches(client.env.loop(), batches_per_second());
  for (std::size_t i = 0; i < 3 * batches_per_second(); ++i) {
    co_await batches.start(store_batch(client));
    const auto control = co_await client.session.peers().channel(gateway, net::Purpose::control, deadline);
    if (!control.ok() || (*control)->call_bytes() >= kBatchBytes)
      batches.fail(Error(Code::failed, "contents took the connection of small requests"));
  }
  // As if the gateway's response were lost twice in the queue of the line.
  delay_responses(machine_of(gateway));
  const Status refreshed = co_await client.session.refresh(kTimeout);
  const net::Target after = client.session.any_member();
  if (!refreshed.ok() || after.address != gateway.address || after.id != gateway.id)
    batches.fail(Error(Code::failed, "the client changed its gateway"));
  co_return co_await batches.join();
}

// The other nodes still reach the gateway, so they do not report it. The client must leave it before the timeout.
Task<Status> SlowLinks::lose_way_to_gateway(node::ClientParts& client) {
  CO_RETURN_IF_ERROR(co_await store_batch(client));
  Machine& gateway = machine_of(client.session.any_member());
  world_.network().cut(*client_, gateway);
  BoundedTasks batches(client.env.loop(), batches_per_second());
  for (std::size_t i = 0; i < batches_per_second(); ++i) co_await batches.start(store_batch(client));
  const Status stored = co_await batches.join();
  world_.network().heal(*client_, gateway);
  co_return stored;
}

void become_other_cluster(Machine& machine, std::uint16_t port) {
  node::NodeOptions options;
  options.data = "other";
  options.create = true;
  options.listen = Address{"0.0.0.0", port};
  options.advertise = machine.address(port);
  options.transport = net::Transport::plain;
  options.partitions = 1;
  machine.kill();
  machine.start([options](Env& env) { return std::make_unique<FullNode>(env, options, nullptr); });
}

// The client notices the end of its gateway when the new node already listens.
Task<Status> SlowLinks::lose_gateway_to_stranger(node::ClientParts& client) {
  Machine& gateway = machine_of(client.session.any_member());
  delay_responses(gateway);
  world_.after(Duration(0), [this, &gateway] { become_other_cluster(gateway, plan_.port); });
  co_return co_await store_batch(client);
}

Task<Status> SlowLinks::write(SimulatedMount& mount) {
  client_->env().random().fill(content_);
  const node::NewInode empty;
  CO_ASSIGN_OR_RETURN(auto created, co_await mount.names().create(mount.names().root(), "mounted", empty));
  for (node::OpenFiles::WritePosition at; at.offset < content_.size(); at.offset += kBlock) {
    ByteVector block = to_vector(ByteView(content_).subspan(at.offset, kBlock));
    CO_RETURN_IF_ERROR(co_await mount.write(*created.descriptor, at, std::move(block)));
    const bool recallable = seconds(mount.files().buffered() / line_.bytes_per_second) < node::kWriteLeaseRevoked;
    if (!recallable) co_return Error(Code::failed, "more is buffered than can be stored during a recall");
  }
  co_return co_await mount.files().sync(*created.descriptor);
}

Task<void> try_sync(SimulatedMount& mount, node::FileUse& file) { (void)(co_await mount.files().sync(file)).ok(); }

// Punches holes into bytes whose upload a sync has begun before their turn.
Task<Status> SlowLinks::edit(SimulatedMount& mount) {
  CO_ASSIGN_OR_RETURN(const auto entry, co_await mount.names().look_up(mount.names().root(), "mounted"));
  CO_ASSIGN_OR_RETURN(auto file, co_await mount.open(*entry.inode));
  for (node::OpenFiles::WritePosition at; at.offset < 6 * kMiB; at.offset += kMiB) {
    const MutableBytes block = MutableBytes(content_).subspan(at.offset, kMiB);
    client_->env().random().fill(block);
    CO_RETURN_IF_ERROR(co_await mount.write(*file, at, to_vector(block)));
    TaskGroup syncing(client_->env().loop());
    syncing.spawn(try_sync(mount, *file));
    mount.files().punch(*file, at.offset, kBlock);
    std::ranges::fill(block.first(kBlock), 0);
    co_await syncing.stop();
  }
  co_return co_await mount.files().sync(*file);
}

Task<Status> SlowLinks::read(SimulatedMount& mount) {
  CO_ASSIGN_OR_RETURN(const auto entry, co_await mount.names().look_up(mount.names().root(), "mounted"));
  CO_ASSIGN_OR_RETURN(auto file, co_await mount.open(*entry.inode));
  for (std::size_t at = 0; at < content_.size(); at += kBlock) {
    CO_ASSIGN_OR_RETURN(const auto parts, co_await mount.files().read(*file, at, kBlock));
    if (!equal(node::concatenate(parts).view(), ByteView(content_).subspan(at, kBlock))) co_return Code::damaged;
  }
  co_return Status();
}

// The last node is down. It misses a file, and returns behind the line.
void SlowLinks::repair() {
  put_behind_line(*client_, false);
  path_ = "/copies/missed";
  if (!as_client("store beside a dead node", &SlowLinks::store)) return;
  Machine& last = world_.machine(plan_.nodes);
  put_behind_line(last, true);
  restart_node(world_, plan_, plan_.nodes);
  // The managers take their time to begin.
  const Duration limit = world_.now() + std::chrono::minutes(20);
  do {
    begin();
    world_.run_for(seconds(1));
  } while (down_.bytes < line_.bytes_per_second * 3 / 4 && world_.now() < limit);
  while (node::copied_bytes(last.env().metrics()).value() < content_.size() && world_.now() < limit)
    world_.run_for(milliseconds(100));
  ended_ = world_.now();
  judge("repair", down_);
  run_.expect(ended_ - begun_ < 2 * seconds(content_.size() / line_.bytes_per_second) && ended_ < limit,
              FailureKind::liveness, "repair used less than half of the line");
}

void SlowLinks::run() {
  plan_.partitions = 4;
  key_ = start_cluster(world_, plan_);
  client_ = &world_.add_machine();
  world_.run_for(seconds(20));
  put_behind_line(*client_, true);
  as_client("making directories", &SlowLinks::make_directories);
  if (as_mount("write", &SlowLinks::write)) judge("write", up_);
  as_mount("edit", &SlowLinks::edit);
  if (as_mount("read", &SlowLinks::read)) judge("read", down_);
  for (const std::string kind : {"coded", "copies"}) {
    path_ = "/" + kind + "/file";
    if (as_client("store " + kind, &SlowLinks::store)) judge("store " + kind, up_);
    if (as_client("fetch " + kind, &SlowLinks::fetch)) judge("fetch " + kind, down_);
  }
  run_.measure("ms for a small request", static_cast<std::uint64_t>(to_ms(slowest_request_)));
  run_.expect(slowest_request_ < kSmallRequestMax, FailureKind::liveness, "a small request waited for a transfer");

  faults_ = true;
  const Duration undisturbed = ended_ - begun_;
  world_.after(seconds(3), [last = &world_.machine(plan_.nodes)] { last->power_cut(); });
  if (as_client("fetch while a holder fails", &SlowLinks::fetch))
    run_.expect(ended_ - begun_ < undisturbed + seconds(8), FailureKind::liveness, "the failover took too long");
  repair();
  put_behind_line(world_.machine(plan_.nodes), false);
  put_behind_line(*client_, true);
  as_client("store small files", &SlowLinks::store_small_files);
  as_client("store while the gateway is cut off", &SlowLinks::lose_way_to_gateway);
  as_client("store while another cluster takes the gateway's address", &SlowLinks::lose_gateway_to_stranger);
  put_behind_line(*client_, false);
  run_.expect(wasteful_.empty(), FailureKind::liveness, "below 80% of the line or above 110% of the bytes" + wasteful_);
}

const Registration slow_links_registration("slow-links", "transfers fill a slow link, and move nothing twice",
                                           [](Run& run) { SlowLinks(run).run(); });

}  // namespace

}  // namespace vnetfs::sim
