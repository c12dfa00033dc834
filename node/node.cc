#include "node/node.h"

#include <algorithm>
#include <list>

#include "base/deadline.h"
#include "base/log.h"
#include "base/loop_scheduler.h"
#include "net/basic_service.h"
#include "node/join_setting.h"
#include "node/managers/mirror/mirror_service.h"
#include "node/managers/tenants/leftovers.h"
#include "node/model/schema/departure.h"
#include "node/model/schema/summary.h"
#include "node/node_parts.h"
#include "node/server/admin/machine_tokens.h"
#include "node/server/admin/provider_users.h"
#include "node/server/service/handlers.h"
#include "node/server/tenants/offered_tiers.h"
#include "wal/device/binding.h"

namespace vnetfs::node {

namespace {

constexpr Duration kHandOverTimeout = seconds(3);
// Segments of the chunk store: at least this many fit its capacity, unless they would be smaller than the least size.
constexpr std::uint64_t kSegmentsMin = 64, kSegmentBytesMin = 4 * kMiB;
// The timeout of operations on behalf of programs that embed the node.
constexpr Duration kLookupTimeout = seconds(10);

// Files of the data directory.
constexpr const char* kLock = "LOCK";
constexpr const char* kProbe = "probe";         // in chunks/, and in a separate metadata directory
constexpr const char* kMetaLock = "meta.lock";  // in the metadata directory, which may be a separate one

// Adds the next step to an error from opening the metadata.
Error with_way_to_start(const Error& error, const NodeOptions& options) {
  if (error.code() != Code::io_error && error.code() != Code::damaged) return error;
  const char* step =
      error.code() == Code::io_error && !options.accept_old_data
          ? ". Check the disk. If a sector stays unreadable, start the node once with --accept-old-data, "
            "which may lose its last changes"
          : ". If other nodes have the data, evict this one and replace its disk. Otherwise 'vortex "
            "salvage' extracts the files";
  return Error(error.code(), std::string(error.message()) + step);
}

}  // namespace

Task<Status> Node::Parts::open_directory() {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories(options.data));
  CO_ASSIGN_OR_RETURN(lock, co_await env.disk().lock(path(kLock)));
  CO_ASSIGN_OR_RETURN(cipher,
                      co_await open_node_cipher(env, options.data, options.metadata_path(), options.encryption));
  env.metrics().gauge("vortex_node_encrypted", "1 if this node encrypts its disk").set(cipher ? 1 : 0);
  data_disk = std::make_unique<DiskMonitor>(env, options.data, "chunks/STORE");
  data_disk->stored = [this] { return (chunks ? chunks->stats().live_bytes : 0) + metadata_bytes(); };
  co_return co_await data_disk->open();
}

// Opens everything on disk. The node does not contact others yet.
Task<Status> Node::Parts::open() {
  CO_RETURN_IF_ERROR(co_await open_directory());
  CO_RETURN_IF_ERROR(co_await open_device());
  net::serve_basics(dispatcher);
  CO_RETURN_IF_ERROR(co_await open_membership());
  CO_RETURN_IF_ERROR(co_await open_chunks());
  CO_RETURN_IF_ERROR(co_await open_metadata());
  auto read_locally = [this](const dht::Key& key) { return metadata->read_locally(key); };
  registry = std::make_unique<AccessRegistryAdapter>(env, metadata->records(), read_locally);
  registry->access().set_uses_tls(options.transport == net::Transport::tls);
  registry->access().set_member_test([this](const NodeId& id) {
    const auto member = membership->directory().find(id);
    return member && dht::is_member(member->state);
  });
  clock = std::make_unique<ClusterClock>(env, dispatcher, *membership, ClockLeaps(env, path("clock"), cipher.get()));
  co_await clock->load();
  settings_watch = std::make_unique<SettingsWatch>(env, metadata->records());
  TreeOptions tree;
  tree.settings = settings_watch.get();
  tree.cluster_time = [this] { return clock->read(); };
  tree.doubts_clock = [this] { return clock->may_be_behind(); };
  tree.partitions_near = [this](const Id& partition_key) { return metadata->partitions_near(partition_key); };
  tree.parts_if_busy = [this](const Id& partition_key) { return metadata->parts_if_busy(partition_key); };
  tree.committed = [this](const Id& partition_key, dht::Version version) { metadata->note(partition_key, version); };
  tree.parts.entries_max = options.part_entries;
  tree.parts.count_one_in = static_cast<std::uint32_t>(options.part_entries / 8 + 1);
  tree.paths = &metadata->paths();
  tree.trash.partitions = [this] { return metadata->table().partitions(); };
  tree.trash.kept = options.trash;
  tree.trash.departed_kept = std::clamp<Duration>(options.reclaim_grace, kDepartedKept / 6, kDepartedKept);
  tree.quotas = open_quotas();
  write_leases = std::make_unique<WriteLeaseService>(
      env, metadata->records(), *membership, [this] { return has_space(); }, options.limit_scale);
  tree.leases = &write_leases->guard();
  auto durable_at = [this](const Id& partition_key) { return metadata->durable_at(partition_key); };
  files = std::make_unique<FilesStack>(env, dispatcher, *membership, metadata->records(), *chunks, std::move(tree),
                                       durable_at, metadata->partitions(), metadata->epochs());
  serve_leaders(dispatcher, files->service(), [this](const Id& key) { return leaders->leader_of(key); });
  membership->server().name_leaders_with(std::bind_front(&KnownLeaders::other_leader, leaders.get()));
  quota_service = std::make_unique<QuotaService>(*quotas, files->service());
  quota_service->serve(dispatcher);
  serve_sessions();
  ManagersOptions manager_options{.directory = options.data, .cipher = cipher.get(), .backends = options.backends};
  manager_options.disks.data = &chunk_disk();
  manager_options.disks.metadata = meta_disk ? meta_disk.get() : data_disk.get();
  manager_options.disks.capacity = options.capacity;
  manager_options.disks.location = options.location;
  manager_options.set_reclaim_grace(options.reclaim_grace);
  managers =
      std::make_unique<Managers>(env, dispatcher, *membership, *metadata, *chunks, *files, *sessions, manager_options);
  trash = std::make_unique<TrashStack>(env, dispatcher, *metadata, *files, *managers);
  metadata->on_old_disk = [this](const std::string& replicas) { managers->restored(replicas); };
  open_recovery();
  administration = std::make_unique<Administration>(env, *membership, *metadata, registry->access());
  administration->serve(dispatcher);
  serve_status();
  serve_accounts();
  open_ledger();
  open_feed();
  notifier = std::make_unique<Notifier>(dispatcher, files->service(), *feed, metadata->host(),
                                        status->problems_of("webhooks"));
  membership->set_decision_duty([this] { return metadata->duty(); });
  co_await managers->disk_reporter().find_devices(options.chunk_path(), options.metadata_path());
  watch_disks();
  open_checks();
  co_return Status();
}

Task<Status> Node::Parts::open_membership() {
  dht::MembershipOptions member_options{.directory = options.data,
                                        .listen = options.listen,
                                        .advertise = options.advertise,
                                        .transport = options.transport,
                                        .location = options.location};
  member_options.cipher = cipher.get();
  member_options.location.encrypted = cipher != nullptr;
  member_options.levels = options.formats.levels;
  member_options.capacity = capacity();
  member_options.rereplicate_after = options.rereplicate_after;
  CO_ASSIGN_OR_RETURN(member_options.seeds, contacts_of(options));
  member_options.connections = options.connections;
  member_options.load_scale = options.load_scale;
  member_options.accept_old_data = options.accept_old_data;
  member_options.peers_secret = options.peers.secret;
  CO_ASSIGN_OR_RETURN(membership, co_await dht::Membership::open(env, dispatcher, member_options));
  if (!options.peers.secret) co_return Status();
  dht::BootstrapOptions search{{}, *options.peers.secret, options.peers.may_have_cluster, options.peers.on_waiting};
  CO_ASSIGN_OR_RETURN(search.peers, peers_of(options));
  bootstrap = std::make_unique<dht::Bootstrap>(env, dispatcher, *membership, std::move(search));
  co_return Status();
}

Task<Status> Node::Parts::open_device() {
  const auto access = wal::device::DeviceDisk::Access::read_write;
  CO_ASSIGN_OR_RETURN(device,
                      co_await wal::device::attach_to_store(storage_env, options.device, path("chunks"), access));
  if (!device) co_return Status();
  device_disk = std::make_unique<DiskMonitor>(device->env(), path("chunks"), "STORE");
  device_disk->open_device(device->table().space());
  co_return Status();
}

Task<Status> Node::Parts::open_chunks() {
  ChunkStoreOptions chunk_options;
  chunk_options.name = "chunks";
  chunk_options.cipher = cipher.get();
  chunk_options.epoch = membership->boot_epoch();
  chunk_options.capacity_bytes = options.capacity;
  chunk_options.capacity_used_by_others = [this] { return metadata_bytes(); };
  chunk_options.reserve_bytes = chunk_disk().margins().chunks;
  chunk_options.needed_by_others = [this] { return chunk_disk().needs(); };
  // Space is reclaimed by segment, so a small store needs small ones.
  std::uint64_t size = chunk_disk().space().total;
  if (options.capacity > 0) size = std::min(size, options.capacity);
  chunk_options.segment_bytes = std::clamp(size / kSegmentsMin, kSegmentBytesMin, chunk_options.segment_bytes);
  // A hard disk would seek between the chunks of a file if several writers or the file system scattered them.
  if (hard_disk()) {
    chunk_options.writers = 1;
    chunk_options.preallocates = true;
  }
  chunk_options.index_bytes_max = options.metadata_memory;
  chunk_options.matches_id = is_chunk;
  chunk_options.on_damage = [this](const wal::values::Damage& damage) {
    if (managers) managers->damaged(damage);
  };
  chunk_options.on_readable = [this](const Id& value) {
    if (managers) managers->readable(value);
  };
  Env& chunk_env = device ? device->env() : storage_env;
  CO_ASSIGN_OR_RETURN(chunks, co_await ChunkStore::open(chunk_env, path("chunks"), chunk_options));
  co_return Status();
}

Task<Status> Node::Parts::open_metadata() {
  std::string meta = options.metadata_path();
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories(meta));
  CO_ASSIGN_OR_RETURN(meta_lock, co_await env.disk().lock(meta + "/" + kMetaLock));
  if (!options.meta_dir.empty()) {
    meta_disk = std::make_unique<DiskMonitor>(env, meta, "starts");
    meta_disk->stored = data_disk->stored;
    CO_RETURN_IF_ERROR(co_await meta_disk->open());
  }
  DiskMonitor& disk = meta_disk ? *meta_disk : *data_disk;
  disk.capacity = options.capacity;
  dht::PartitionMachineFactory::Options tables;
  tables.memory = options.metadata_memory;
  tables.open_files_max = options.metadata_files_max;
  tables.cipher = cipher.get();
  tables.decoder = options.formats.decoder;
  tables.summarizer = kSummarizer;
  auto opened =
      co_await Metadata::open(storage_env, dispatcher, *membership, meta, disk, tables, options.accept_old_data);
  if (!opened.ok()) co_return with_way_to_start(opened.error(), options);
  metadata = std::move(*opened);
  metadata->wake_jobs_of(jobs);
  disk.needed = [this] { return metadata->host().checkpoint_needs(); };
  if (options.formats.extend) extension.spawn(options.formats.extend(env, dispatcher, *membership, *metadata));
  co_return Status();
}

void Node::Parts::open_recovery() {
  auto note = [this](std::string text) { managers->events().add("recovery", std::move(text)); };
  recovery = std::make_unique<Recovery>(env, dispatcher, *membership, *metadata, *registry, *files,
                                        managers->placement(), managers->copies(), note);
  recovery->on_checked = [this] {
    managers->inventory().schedule();
    managers->tiering().scrub(TierScrub::Depth::regular);
  };
}

void Node::Parts::serve_sessions() {
  sessions = std::make_unique<SessionService>(files->service(), metadata->records(),
                                              options.limit_scale * KeyLimit::kDefaultMax);
  sessions->serve(dispatcher);
  mount_reports = std::make_unique<MountReports>(env, options.limit_scale);
  mount_reports->serve(dispatcher, files->service());
  client_leases = std::make_unique<ClientLeases>(files->service(), metadata->leases(), options.limit_scale);
  client_leases->serve(dispatcher);
  write_leases->serve(dispatcher, files->service());
  files->snapshots().store_buffered = [this](Instant until) { return write_leases->recall_directories(until, false); };
  files->tree().store_buffered = [this](Instant until) { return write_leases->recall_directories(until, true); };
}

bool Node::Parts::has_space() const {
  if (data_disk->available_now() <= 2 * data_disk->margins().chunks) return false;
  if (meta_disk && meta_disk->available() <= 2 * meta_disk->margins().chunks) return false;
  if (options.capacity == 0) return true;
  const std::uint64_t margin = std::min(options.capacity / 4, 2 * data_disk->margins().chunks);
  return chunks->stats().stored_bytes + metadata_bytes() + margin < options.capacity;
}

Quotas* Node::Parts::open_quotas() {
  leaders = std::make_unique<KnownLeaders>(*membership, metadata->table());
  auto nodes = [this] { return membership->directory().member_count(); };
  quotas = std::make_unique<Quotas>(env, metadata->records(), leaders.get(), nodes);
  return quotas.get();
}

SpaceGuard& Node::Parts::open_space_guard() {
  auto abandoned = std::bind_front(&Inventory::abandoned, &managers->inventory());
  auto earlier = std::bind_front(&Inventory::abandon_earlier_copies, &managers->inventory());
  const UnrecordedChunks::Node self{env,       membership->id(), *chunks, files->chunk_records(), options.reclaim_grace,
                                    abandoned, earlier};
  footprints =
      std::make_unique<FootprintCounter>(dispatcher, *membership, metadata->host(), managers->free_space(), self);
  auto report = [this](std::string text) { managers->events().add("tenant", std::move(text)); };
  space_guard = std::make_unique<SpaceGuard>(files->service(), *footprints, report, status->problems_of("tenants"));
  files->tree().tenant_space = space_guard.get();
  files->chunk_records().tenant_space = space_guard.get();
  files->chunk_service().tenant_space = space_guard.get();
  registry->access().reserve_space = [this](const KeyIdentity& client, std::uint64_t bytes) {
    return space_guard->reserve_access_change(tenant_tag(client), client.user, bytes);
  };
  return *space_guard;
}

void Node::Parts::open_checks() {
  std::list<DiskProbe> disks;
  disks.emplace_back(device ? device->env() : env, path("chunks/") + kProbe, hard_disk());
  if (meta_disk) disks.emplace_back(env, options.metadata_path() + "/" + kProbe);
  checks = std::make_unique<PeerChecks>(env, dispatcher, *membership, std::move(disks), status->problems_of("disks"));
}

void Node::Parts::watch_disks() {
  storage_env.before_fail_stop = [this](std::string_view why) { managers->disk_reporter().announce_failure_now(why); };
  chunk_disk().hard_disk = hard_disk();
  data_disk->check = [this] { return chunks->state(); };
  for (DiskMonitor* disk : {data_disk.get(), meta_disk.get(), device_disk.get()}) {
    if (!disk) continue;
    disk->on_gone = [this](std::string why) { return managers->disk_reporter().announce_failure(std::move(why)); };
    disk->start();
  }
}

// The configured capacity, or else the size of the disk. A file system may grow, but a raw device cannot.
std::uint64_t Node::Parts::capacity() const {
  const std::uint64_t size = std::max<std::uint64_t>(chunk_disk().space().total, 1);
  const bool given = options.capacity > 0 && (options.device.empty() || options.capacity < size);
  return given ? options.capacity : size;
}

void Node::Parts::serve_accounts() {
  decisions = std::make_unique<dht::DecisionStore>(env, metadata->records(), recording_joins(env));
  membership->use(*registry, *decisions);
  accounts = std::make_unique<AccessService>(env, *membership, metadata->records(), *registry,
                                             std::bind_front(check_no_leftovers, std::ref(files->tree())));
  accounts->serve(dispatcher);
  files->tree().offers_tier = std::bind_front(is_tier_offered, std::ref(registry->access()));
  tenants = std::make_unique<TenantScheduler>(env, dispatcher, *membership, files->tree(), open_space_guard());
  files->chunk_service().admit_relayed = std::bind_front(&TenantScheduler::admit_relayed, tenants.get());
  accounts->monitor().report_to(status->problems_of("policies"));
}

void Node::Parts::serve_status() {
  status = std::make_unique<StatusService>(env, dispatcher, *membership);
  reporter = std::make_unique<NodeReporter>(env, *membership, *metadata, *chunks, chunk_disk(), options.location,
                                            options.version);
  reporter->serve(dispatcher, *status);
  managers->report_to(*status);
  status->provide(net::status::kJobs, [this](auto& report) { report.jobs = jobs.reports(membership->id()); });
  status->provide(net::status::kMaintenance,
                  [this](auto& report) { std::ranges::copy(jobs.problems(), std::back_inserter(report.problems)); });
  status->provide(net::status::kTrash, [this](auto& report) { report.trash = trash->trash_totals(); });
  HistoryService::Sources sources{[this] { return reporter->report(); },
                                  [this] { return managers->scanner().counts().under; }};
  history = std::make_unique<HistoryService>(env, *status, std::move(sources));
}

void Node::Parts::open_ledger() {
  ledger =
      std::make_unique<LedgerKeeper>(files->tree(), *membership, metadata->host(), *leaders, options.ledger_backlog);
  serve_ledger(dispatcher, files->service(), *ledger);
  status->provide(net::status::kMaintenance, [this](auto& report) { report.ledger = ledger->report(); });
}

void Node::Parts::open_feed() {
  feed = std::make_unique<FeedService>(dispatcher, *membership, *metadata, files->service());
  journals =
      std::make_unique<JournalTrimmer>(std::make_unique<HostRecords>(metadata->host()), files->tree(), capacity());
  mirrors =
      std::make_unique<MirrorManager>(files->tree(), *membership, *metadata, *registry, *status, options.transport);
  serve_mirror_sources(dispatcher, files->service(), *membership, options.transport == net::Transport::plain);
  serve_mirror_targets(dispatcher, files->service());
}

// Stopping also works after a start that failed halfway.
Task<void> Node::Parts::stop() {
  if (data_disk) co_await data_disk->stop();
  if (device_disk) co_await device_disk->stop();
  if (meta_disk) co_await meta_disk->stop();
  if (membership) membership->when_taking_part(nullptr);
  co_await jobs.stop();
  co_await providing.stop();
  if (accounts) co_await accounts->monitor().stop();
  if (tenants) co_await tenants->stop();
  if (space_guard) co_await space_guard->stop();
  if (footprints) co_await footprints->stop();
  co_await extension.stop();
  if (history) co_await history->stop();
  if (mount_reports) co_await mount_reports->stop();
  if (client_leases) client_leases->stop();
  if (recovery) co_await recovery->retire();
  if (managers) co_await managers->stop();
  if (files) co_await files->stop();
  if (settings_watch) co_await settings_watch->stop();
  if (write_leases) co_await write_leases->stop();
  if (quotas) co_await quotas->stop();
  if (membership) membership->set_decision_duty(nullptr);
  if (metadata) co_await metadata->retire(kHandOverTimeout);
  if (recovery) co_await recovery->stop();
  if (membership) co_await membership->stop();
  if (metadata) co_await metadata->stop();
  if (!chunks) co_return;
  Status stopped = co_await chunks->stop();
  if (!stopped.ok()) env.log().warn("node", "the chunk store did not shut down cleanly", Field("why", stopped.error()));
}

Node::Node(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Node::~Node() = default;

Task<Result<std::unique_ptr<Node>>> Node::start(Env& env, NodeOptions options) {
  CO_RETURN_IF_ERROR(validate(options));
  while (true) {
    auto parts = std::make_unique<Parts>(env, options);
    Status started = co_await parts->open();
    if (started.ok()) started = co_await parts->begin();
    if (started.ok()) co_return std::unique_ptr<Node>(new Node(std::move(parts)));
    const bool again = parts->membership && parts->membership->outdated();
    co_await parts->stop();
    if (!again) co_return std::move(started).error();
  }
}

Task<void> Node::stop() { return parts_->stop(); }
Env& Node::env() { return parts_->env; }
NodeId Node::id() const { return parts_->membership->id(); }
ClusterId Node::cluster() const { return parts_->membership->cluster(); }
bool Node::has_created_cluster() const { return parts_->founding; }
std::size_t Node::member_count() const { return parts_->membership->directory().member_count(); }
bool Node::is_encrypted() const { return parts_->cipher != nullptr; }
Task<Result<std::string>> Node::read_credential(std::string name) { return parts_->read_credential(std::move(name)); }
Address Node::address() const { return parts_->membership->address(); }
Task<Result<std::string>> Node::create_join_token() {
  return create_machine_token(*parts_->membership, parts_->registry->access(), 10 * Parts::kJoinTimeout);
}
Task<Result<std::string>> Node::provide_spare_token(std::string old) {
  return keep_or_replace_spare(*parts_->membership, parts_->registry->access(), std::move(old));
}
Result<std::string> Node::with_current_addresses(const std::string& token) const {
  return readdress_token(*parts_->membership, parts_->env.random(), token);
}
void Node::adopt(std::unique_ptr<Connection> connection) { parts_->membership->server().adopt(std::move(connection)); }
Task<Result<net::AccessKey>> Node::find_access_key(std::string id) {
  return parts_->registry->find_by_id_or_name(std::move(id));
}
Task<Result<std::shared_ptr<const BucketPolicies>>> Node::bucket_policies() {
  return parts_->registry->access().policies(kLookupTimeout);
}
std::optional<ConfirmedSettings> Node::confirm_settings() {
  const auto& reading = parts_->settings_watch->follow();
  if (!reading) return std::nullopt;
  return ConfirmedSettings{.directories = reading->directories ^ std::uint64_t(requires_encryption()),
                           .policies = parts_->registry->access().policies_at(reading->access),
                           .asked = reading->asked};
}
Task<Result<net::AccessKey>> Node::recall_access_key(std::string id) {
  const auto& reading = parts_->settings_watch->latest();
  AccessRegistry& access = parts_->registry->access();
  if (reading && parts_->env.now() - reading->asked < kSettingsKnownFor && access.policies_at(reading->access)) {
    Result<net::AccessKey> key = access.cached_key(parts_->registry->known_keys().id_for(id));
    const bool is_named = key.ok() && (key->login.name == id || AccessKeyText::id_of(key->secret) == id);
    if (is_named && !key->expired) co_return key;
  }
  co_return co_await find_access_key(std::move(id));
}
Task<Result<net::AccessKey>> Node::sign_in(ProviderUser person) {
  return sign_in_person(parts_->env, *parts_->accounts, parts_->files->service().names(), std::move(person));
}
Task<Status> Node::sign_out(std::string key, std::uint64_t session) {
  return parts_->registry->access().sign_out(std::move(key), session, kLookupTimeout);
}
net::ReportProblems Node::problems_of(const std::string& source) { return parts_->status->problems_of(source); }
void Node::add_event(std::string kind, std::string text) {
  parts_->managers->events().add(std::move(kind), std::move(text));
}
void Node::report_job(const net::JobReport& report) { parts_->jobs.add_report(report); }
bool Node::requires_encryption() const { return parts_->membership->settings().require_encryption; }
Task<Result<Inode>> Node::find_file(std::string path) {
  return parts_->files->service().names().stat(Caller::root(), std::move(path), FollowSymlinks::no, kLookupTimeout);
}
Task<Result<dht::Commit>> Node::commit_records(dht::Batch batch) {
  return parts_->files->service().names().tree().records().commit(std::move(batch), kLookupTimeout);
}
Task<Result<std::vector<std::string>>> Node::list_names(std::string path, std::string after) {
  constexpr std::size_t kPage = 1000;
  Namespace& names = parts_->files->service().names();
  CO_ASSIGN_OR_RETURN(Listing listing, co_await names.list(Caller::root(), path, after, kPage, kLookupTimeout));
  std::vector<std::string> found;
  for (Listed& listed : listing.entries) found.push_back(std::move(listed.name));
  co_return found;
}
Task<Result<net::EncodedChunk>> Node::encode_chunk(std::string key, net::EncodeChunkRequest request, Buffer stored,
                                                   Duration timeout) {
  parts_->env.stay_awake();
  const std::optional<net::PeerInfo> client = parts_->membership->server().client_with(key);
  auto rights = client ? client->rights : nullptr;
  if (!client) {
    CO_ASSIGN_OR_RETURN(const net::AccessKey found, co_await find_access_key(key));
    rights = found.rights;
  }
  const TenantTag tenant = tenant_tag(rights.get());
  if (tenant) parts_->space_guard->introduce(static_cast<const Rights&>(*rights).identity());
  CO_ASSIGN_OR_RETURN(const auto space,
                      co_await parts_->space_guard->reserve_stripe(tenant, request.chunk, stored.size()));
  parts_->files->chunk_service().throttle().clients().received.add(stored.size());
  co_return co_await parts_->files->holders().own.encode(std::move(request), std::move(stored), timeout);
}
Task<Result<net::PutChunkResponse>> Node::put_chunk(std::string key, net::PutChunkRequest request, Buffer stored,
                                                    Duration timeout) {
  parts_->env.stay_awake();
  const std::optional<net::PeerInfo> client = parts_->membership->server().client_with(key);
  if (!client) co_return Code::unreachable;
  if (!client->tenant().empty()) {
    const KeyIdentity identity = static_cast<const Rights&>(*client->rights).identity();
    // The limit for its bandwidth applies to connections.
    if (identity.bytes_per_s != 0) co_return Code::unreachable;
    parts_->space_guard->introduce(identity);
  }
  const LoopCharge charge(parts_->env.loop(), net::loop_client_of(client->rights.get(), client->credential));
  const net::RequestContext context(nullptr, &*client, parts_->env.now() + timeout, 0, std::move(stored));
  co_return co_await with_timeout(parts_->env, timeout, parts_->files->chunk_service().receive(context, request));
}
Task<Result<net::Reply<net::ReadChunk>>> Node::read_chunk(std::string key, net::ReadChunkRequest request,
                                                          Duration timeout) {
  parts_->env.stay_awake();
  // Revoking a key closes its connections.
  const std::optional<net::PeerInfo> client = parts_->membership->server().client_with(key);
  if (!client) co_return Code::unreachable;
  const net::RequestContext context(nullptr, &*client, parts_->env.now() + timeout, 0, Buffer());
  auto read = co_await with_timeout(parts_->env, timeout, parts_->files->chunk_service().read(context, request));
  if (read.ok()) parts_->tenants->count_sent(*client, read->payload.size());
  co_return read;
}
const std::string& Node::waits_for() const { return parts_->membership->start_check().reason(); }
std::string_view Node::impairment() const {
  const auto cause = parts_->membership->directory().impairment(id());
  return cause ? describe(*cause).cause : std::string_view();
}

}  // namespace vnetfs::node
