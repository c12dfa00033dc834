#include "tests/scenarios/full_node.h"

#include "tests/sim/world.h"
#include "tests/support/simulated_device.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kSecretFileMax = 64 * kKiB;
constexpr std::uint64_t kRawDeviceBytes = 10 * kGiB;

UserKeys simulated_keys() { return {*UserKey::from_key_file(ByteVector(SecretKey::kSize, 7))}; }

node::NodeOptions options_of(const ClusterPlan& plan, std::size_t number) {
  node::NodeOptions options;
  options.data = "data";
  if (plan.raw_devices.contains(number)) options.device = "device";
  if (plan.formats.contains(number)) options.formats = plan.formats.at(number);
  if (plan.encrypted) options.encryption.keys = simulated_keys();
  options.listen.host = "0.0.0.0";
  options.listen.port = plan.port;
  options.advertise.host = "m" + std::to_string(number);
  options.advertise.port = plan.port;
  options.topology = plan.topology;
  options.transport = plan.transport;
  options.partitions = plan.partitions;
  options.reclaim_grace = plan.reclaim_grace;
  options.backends = plan.backends;
  options.trash = plan.trash;
  options.metadata_memory = plan.metadata_memory;
  options.part_entries = plan.part_entries;
  options.ledger_backlog = plan.ledger_backlog;
  options.capacity = plan.capacity;
  options.accept_old_data = plan.accept_old_data;
  options.new_root_key = plan.new_root_key;
  options.rereplicate_after = plan.rereplicate_after;
  if (number <= plan.locations.size()) options.location = plan.locations[number - 1];
  return options;
}

void start_node(Machine& machine, node::NodeOptions options, const EnvWrap& wrap) {
  machine.keep_running(milliseconds(300));
  machine.start(
      [options, wrap](Env& env) -> std::unique_ptr<Program> { return std::make_unique<FullNode>(env, options, wrap); });
}

Task<Result<ByteVector>> read_credential_file(Env& env, std::string path, bool encrypted) {
  if (!encrypted) co_return co_await read_file(env.disk(), path, kSecretFileMax);
  std::vector<ByteVector> wrapped(1);
  CO_ASSIGN_OR_RETURN(wrapped[0], co_await read_file(env.disk(), "data/data-key", kSecretFileMax));
  CO_ASSIGN_OR_RETURN(const SecretKey data_key, unwrap_data_key(wrapped, simulated_keys(), "data"));
  CO_ASSIGN_OR_RETURN(const ByteVector sealed, co_await read_file(env.disk(), path + kSealedSuffix, kSecretFileMax));
  const Cipher cipher(data_key, env.random());
  co_return open_frame(kCredentialFrame, sealed, &cipher);
}

// A credential of a node; empty if it does not exist.
std::string text_of(World& world, const ClusterPlan& plan, std::size_t number, const std::string& path) {
  auto bytes = world.run(world.machine(number), read_credential_file, path, plan.encrypted);
  return bytes.ok() ? std::string(as_text(*bytes)) : std::string();
}

}  // namespace

Task<void> FullNode::run() {
  if (!options_.device.empty()) {
    const Status provided = co_await provide_device(env_, options_.device, kRawDeviceBytes);
    if (!provided.ok()) co_return;
  }
  auto started = co_await node::Node::start(env_, options_);
  if (!started.ok()) {
    bool ours = !started.is(Code::cancelled);
    if (ours) env_.log().warn("node", "the node failed to start", Field("why", started.error()));
    co_return;
  }
  node_ = std::move(*started);
  if (!stopping_) co_await ending_.wait();
  CHECK(env_.metrics().total("vortex_job_missed_wakeups_total") == 0);
  co_await node_->stop();
  node_.reset();
}

Task<void> FullNode::stop() {
  stopping_ = true;
  ending_.wake();
  co_return;
}

bool encrypts_nodes(const World& world) { return world.seed() % 7 == 4 || world.seed() % 7 == 2; }

bool is_ready(World& world, std::size_t number) {
  Machine& machine = world.machine(number);
  auto* program = dynamic_cast<FullNode*>(machine.program());
  return program != nullptr && program->node() != nullptr;
}

void cut_power_and_restart(World& world, const ClusterPlan& plan) {
  for (std::size_t number = 1; number <= plan.nodes; ++number) world.machine(number).power_cut();
  for (std::size_t number = 1; number <= plan.nodes; ++number)
    if (!world.machine(number).running()) world.machine(number).start();
  auto all_ready = [&] {
    for (std::size_t number = 1; number <= plan.nodes; ++number)
      if (!is_ready(world, number)) return false;
    return true;
  };
  world.run_until(all_ready, seconds(60));
}

bool takes_part(World& world, std::size_t number) {
  return is_ready(world, number) &&
         dynamic_cast<FullNode&>(*world.machine(number).program()).node()->waits_for().empty();
}

void add_node(World& world, const ClusterPlan& plan, std::string token) {
  Machine& machine = world.add_machine();
  node::NodeOptions options = options_of(plan, machine.number());
  options.join = std::move(token);
  start_node(machine, options, plan.wrap);
}

void restart_node(World& world, const ClusterPlan& plan, std::size_t number) {
  Machine& machine = world.machine(number);
  machine.kill();
  start_node(machine, options_of(plan, number), plan.wrap);
}

Machine& start_copy(World& world, const ClusterPlan& plan, const Backup& drive) {
  Machine& machine = world.add_machine();
  machine.drive().restore(drive);
  start_node(machine, options_of(plan, machine.number()), plan.wrap);
  return machine;
}

node::AccessKeyText start_cluster(World& world, const ClusterPlan& plan) {
  node::AccessKeyText key;
  Machine& founder = world.add_machine();
  const std::size_t first = founder.number();
  for (std::size_t number = first; number < first + plan.nodes; ++number) {
    if (number == first) {
      node::NodeOptions options = options_of(plan, number);
      options.create = true;
      start_node(founder, options, plan.wrap);
    } else {
      add_node(world, plan, text_of(world, plan, first, "data/join.token"));
    }
    auto in = [&world, number] { return is_ready(world, number); };
    if (!world.run_until(in, seconds(60)))
      world.violation(FailureKind::liveness, "node " + std::to_string(number) + " did not become ready");
  }
  auto parsed = node::AccessKeyText::parse(text_of(world, plan, first, "data/root.key"));
  if (parsed.ok()) key = *parsed;
  return key;
}

node::SessionOptions session_options(const ClusterPlan& plan, const node::AccessKeyText& key) {
  node::SessionOptions options;
  for (std::size_t number : plan.contacts) options.addresses.push_back(options_of(plan, number).advertise);
  for (std::size_t number = 1; plan.contacts.empty() && number <= plan.nodes; ++number)
    options.addresses.push_back(options_of(plan, number).advertise);
  options.key = key;
  options.transport = plan.transport;
  return options;
}

Task<Result<ChunkId>> chunk_of_file(node::MetadataClient& files, std::string path, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const node::OpenedFile file, co_await files.open(std::move(path), timeout));
  co_return only_chunk_of(file.inode.manifest.value()).value();
}

FullClient::FullClient(Env& environment, const ClusterPlan& plan, node::AccessKeyText key)
    : env(environment),
      session(env, session_options(plan, key)),
      files(env, session.peers(), session),
      holders(env, session.peers(), session),
      names(env, files),
      storer(env, files, holders),
      fetcher(env, files, holders) {}

}  // namespace vnetfs::sim
