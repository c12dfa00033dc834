// How a node whose disks are open creates, joins or resumes its cluster.
#include <algorithm>

#include "base/log.h"
#include "node/join_setting.h"
#include "node/model/access/access_key.h"
#include "node/node_parts.h"
#include "node/server/admin/founding.h"
#include "node/server/admin/machine_keys.h"

namespace vnetfs::node {

namespace {

// Timeout for each of the first records of a new cluster.
constexpr Duration kFoundingTimeout = seconds(30);
constexpr std::size_t kTokenFileMax = 16 * kKiB;
constexpr std::uint32_t kFirstTokenUses = 10;
constexpr Duration kFirstTokenLife = std::chrono::hours(1);

// Files of the data directory.
constexpr const char* kFounding = "founding";  // exists until a new cluster has its first records
constexpr const char* kRootKey = "root.key";
constexpr const char* kRecoveryKey = "recovery.key";
constexpr const char* kFirstToken = "join.token";

// Returns the key for root.key. A machine that keeps a key of its own does not write that of the S3 clients there.
Task<Result<net::Secret>> add_first_keys(AccessRegistry& keys, const Founding& plan, const NodeOptions& options,
                                         NodeId founder) {
  if (!options.keeps_root_key()) {
    CO_RETURN_IF_ERROR(co_await keys.add_root_key(plan.root_secret, plan.root_login, founder, kFoundingTimeout));
    co_return plan.root_secret;
  }
  if (!plan.root_login.name.empty())
    CO_RETURN_IF_ERROR(co_await keys.add_root_key(plan.root_secret, plan.root_login, std::nullopt, kFoundingTimeout));
  co_return co_await keys.create_machine_key(founder, machine_key_label(options.location.machine), kFoundingTimeout);
}

}  // namespace

Task<Status> Node::Parts::begin() {
  if (membership->has_cluster()) {
    // If a join token is given, it must be for the cluster of the data directory.
    auto meant = co_await read_join_token(env, options);
    bool elsewhere = !options.join.empty() && meant.ok() && meant->cluster != membership->cluster();
    if (elsewhere)
      co_return Error(Code::wrong_cluster, options.data + " belongs to another cluster than the join token");
    CO_RETURN_IF_ERROR(co_await membership->resume());
    metadata->start();
  } else if (options.create) {
    CO_RETURN_IF_ERROR(co_await create());
  } else if (bootstrap && !options.peers.list.empty() && options.join.empty()) {
    const bool has_partitions = !metadata->host().groups().empty();
    CO_RETURN_IF_ERROR(co_await bootstrap->find_cluster(has_partitions));
    if (membership->has_cluster()) metadata->start();
    if (!membership->has_cluster()) CO_RETURN_IF_ERROR(co_await create());
  } else {
    CO_ASSIGN_OR_RETURN(net::JoinToken join_token, co_await read_join_token(env, options));
    CO_RETURN_IF_ERROR(co_await membership->join(std::move(join_token), kJoinTimeout));
    metadata->start();
  }
  membership->when_taking_part([this] { recovery->start(jobs); });
  // This also completes the creation of a cluster that was interrupted by a crash.
  CO_ASSIGN_OR_RETURN(founding, co_await is_there(kFounding));
  if (founding) CO_RETURN_IF_ERROR(co_await found());
  membership->when_taking_part([this] {
    auto report_offset = [this](const std::string& error) {
      managers->events().add("clock", "the clock of the machine " + options.location.machine + " is " + error);
    };
    providing.spawn(clock->watch(report_offset, status->problems_of("clock")));
    providing.spawn(checks->run());
    start_jobs();
    env.loop().rest().allow(env.now());
  });
  if (bootstrap) bootstrap->admit_peers();
  maintain_machine_keys();
  accounts->monitor().start();
  history->start();
  // A node must be able to start on a full disk.
  Status provided = co_await provide_recovery_key();
  if (provided.is(Code::cancelled)) co_return provided;
  if (!provided.ok()) env.log().warn("node", "cannot write the recovery key", Field("error", provided.error()));
  if (!options.new_root_key || founding) co_return Status();
  Status created = co_await create_root_key();
  if (!created.ok())
    co_return std::move(created).error().with_context("cannot create a new root key (are the other nodes running?)");
  env.log().info("node", "created a new access key with all rights", Field("file", credential_path(kRootKey)));
  co_return Status();
}

void Node::Parts::start_jobs() {
  managers->start(jobs);
  notifier->start(jobs, membership->settings().partitions);
  trash->start(jobs);
  journals->start(jobs);
  mirrors->start(jobs);
  ledger->start(jobs);
}

// Creates a cluster with this node as its only member. Its partitions exist before the membership is recorded, so that
// an interrupted creation is repeated.
Task<Status> Node::Parts::create() {
  if (!options.contact.empty())
    co_return Error(
        Code::bad_config,
        "setting \"contact\": names nodes of an existing cluster, so no other one is created. Use --join FILE "
        "to join it, or remove the setting");
  if (chunks->stats().values > 0)
    co_return Error(Code::bad_config, options.data +
                                          " contains file data of another cluster: create a new cluster in an "
                                          "empty directory");
  CO_RETURN_IF_ERROR(co_await metadata->create(options.partitions));
  CO_RETURN_IF_ERROR(co_await save_founding(env, path(kFounding), cipher.get(), options.root_login, options.buckets));
  net::ClusterSettings settings{.topology = options.topology,
                                .heartbeat_ms = static_cast<std::uint32_t>(to_ms(options.heartbeat)),
                                .metadata_replicas = options.replicas,
                                .partitions = options.partitions,
                                .replicas = options.replicas};
  CO_RETURN_IF_ERROR(co_await membership->create(settings));
  metadata->start();
  co_return Status();
}

// Writes the first records of a cluster, its root access key and a join token. Can be repeated.
Task<Status> Node::Parts::found() {
  const Attributes attributes{.mode = 0755};
  FilePolicy policy{.replicas = static_cast<std::uint8_t>(options.replicas),
                    .replicas_min = static_cast<std::uint8_t>(options.min_replicas),
                    .inline_max = static_cast<std::uint32_t>(options.inline_max)};
  CO_RETURN_IF_ERROR(co_await files->tree().create_root(attributes, policy, kFoundingTimeout));
  CO_RETURN_IF_ERROR(co_await membership->initialize(kFoundingTimeout));
  CO_ASSIGN_OR_RETURN(const Founding plan, co_await load_founding(env, path(kFounding), cipher.get()));
  CO_RETURN_IF_ERROR(co_await create_first_buckets(plan, files->service().names(), kFoundingTimeout));
  AccessKeyText root{.cluster = membership->cluster()};
  CO_ASSIGN_OR_RETURN(root.secret, co_await add_first_keys(registry->access(), plan, options, membership->id()));
  CO_RETURN_IF_ERROR(co_await write_credential(kRootKey, root.to_text() + "\n"));
  dht::TokenLimits limits;
  limits.uses = kFirstTokenUses;
  limits.lifetime = kFirstTokenLife;
  CO_ASSIGN_OR_RETURN(net::JoinToken first, co_await membership->create_token(limits, kFoundingTimeout));
  CO_RETURN_IF_ERROR(co_await write_credential(kFirstToken, first.to_text() + "\n"));
  CO_RETURN_IF_ERROR(co_await env.disk().remove(path(kFounding)));
  co_return co_await env.disk().sync_directory(options.data);
}

// Creates an access key with all rights and writes it to the data directory, which only the node's user can read.
Task<Status> Node::Parts::create_root_key() {
  AccessKeyText root{.cluster = membership->cluster()};
  CO_ASSIGN_OR_RETURN(
      root.secret, co_await registry->access().create_machine_key(membership->id(), kRootKeyLabel, kFoundingTimeout));
  co_return co_await write_credential(kRootKey, root.to_text() + "\n");
}

void Node::Parts::maintain_machine_keys() {
  auto in_charge = [this] { return metadata->duty() != dht::DecisionDuty::none; };
  revoke_keys_of_former_members(env, jobs, *membership, registry->access(), in_charge, status->problems_of("keys"));
  if (!options.keeps_root_key() || options.new_root_key) return;
  const MachineKeyFile file{[this] { return read_credential(kRootKey); },
                            [this](std::string text) { return write_credential(kRootKey, std::move(text)); }};
  jobs.start(keep_machine_key(env, *membership, *registry, options.location.machine, file));
}

// An administrator of this machine can use `vortex recover` through this node, even if all access keys are lost.
Task<Status> Node::Parts::provide_recovery_key() {
  auto text = co_await read_credential(kRecoveryKey);
  Result<AccessKeyText> key = Code::not_found;
  if (text.ok()) key = AccessKeyText::parse(*text);
  if (!key.ok() || key->cluster != membership->cluster()) {
    key = AccessKeyText{.cluster = membership->cluster(), .secret = net::Secret::random(env.random())};
    CO_RETURN_IF_ERROR(co_await write_credential(kRecoveryKey, key->to_text() + "\n"));
  }
  registry->set_recovery_key(key->secret);
  co_return Status();
}

Task<Status> Node::Parts::write_credential(std::string name, std::string text) {
  ByteVector bytes = to_vector(as_bytes(text));
  if (cipher) bytes = add_frame(kCredentialFrame, bytes, cipher.get());
  co_return co_await replace_file(env.disk(), credential_path(name), std::move(bytes));
}

Task<Result<std::string>> Node::Parts::read_credential(std::string name) {
  auto bytes = co_await read_file(env.disk(), credential_path(name), kTokenFileMax);
  if (bytes.ok() && cipher) bytes = open_frame(kCredentialFrame, *bytes, cipher.get());
  if (!bytes.ok()) co_return std::move(bytes).error();
  co_return std::string(as_text(*bytes));
}

Task<Result<bool>> Node::Parts::is_there(std::string name) {
  CO_ASSIGN_OR_RETURN(std::vector<DirectoryEntry> entries, co_await env.disk().list(options.data));
  co_return std::ranges::any_of(entries, [&name](const DirectoryEntry& entry) { return entry.name == name; });
}

}  // namespace vnetfs::node
