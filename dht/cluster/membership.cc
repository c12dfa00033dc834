#include "dht/cluster/membership.h"

#include "base/log.h"
#include "net/channel.h"

namespace vnetfs::dht {

namespace {
// How long a start waits for other nodes to respond.
constexpr Duration kConfirmWithin = seconds(2);

// The member directory decides which nodes are contacts.
KademliaOptions kademlia_options(const MemberDirectory& directory) {
  auto admissible = [&directory](const NodeId& id) { return is_member(directory.membership_state(id)); };
  return {.externally_maintained = true, .admissible = admissible};
}

void export_levels(Metrics& metrics, const net::NodeLevels& levels) {
  metrics.gauge("vortex_format_level", "Format level of the cluster").set(levels.current);
  metrics.gauge("vortex_format_level_stored", "Format level that the data directory requires").set(levels.stored);
  metrics.gauge("vortex_format_level_newest", "Newest format level of this program").set(levels.supported.newest);
}

}  // namespace

net::LocalEndpoint endpoint_of(const NodeState& state, const MembershipOptions& options, const Address& advertised) {
  net::LocalEndpoint endpoint{state.identity, state.boot_epoch, advertised, options.transport};
  endpoint.levels = options.levels;
  return endpoint;
}

Task<Result<std::unique_ptr<Membership>>> Membership::open(Env& env, net::Dispatcher& dispatcher,
                                                           MembershipOptions options) {
  NodeStore store(env, options.directory, options.cipher);
  CO_ASSIGN_OR_RETURN(NodeState state, co_await store.open(options.levels));
  co_return std::unique_ptr<Membership>(new Membership(env, dispatcher, std::move(options), std::move(state)));
}

Membership::Membership(Env& env, net::Dispatcher& dispatcher, MembershipOptions options, NodeState state)
    : env_(env),
      options_(std::move(options)),
      state_(std::move(state)),
      store_(env, options_.directory, options_.cipher),
      credentials_(state_, directory_, options_.peers_secret),
      handshaker_(env.random(),
                  endpoint_of(state_, options_, options_.advertise.host.empty() ? options_.listen : options_.advertise),
                  credentials_, net::PresentedCredential()),
      quiet_handshaker_(env.random(),
                        {.identity = state_.identity, .transport = options_.transport, .levels = options_.levels},
                        credentials_, net::PresentedCredential()),
      net_context_(env, dispatcher),
      server_(net_context_, handshaker_),
      peers_(net_context_, handshaker_),
      failure_detector_(env, peers_, dispatcher, directory_, {.self = state_.identity.id()}),
      kademlia_(env, peers_, Contact{state_.identity.id(), Address()}, kademlia_options(directory_)),
      start_check_(env, *this, net_context_, quiet_handshaker_, directory_,
                   {options_.directory, options_.seeds, options_.accept_old_data}),
      absences_(env.clock(), options_.rereplicate_after),
      tasks_(env.loop()) {
  export_levels(env.metrics(), levels());
  net_context_.limits = options_.connections;
  net_context_.load.set_scale(options_.load_scale);
  dispatcher.on<net::Join>(&Membership::serve_join, this);
  dispatcher.on<net::CatchUp>(&Membership::serve_catch_up, this);
  auto absent = [this](net::RequestContext&, net::ListAbsentMembersRequest&) -> Result<net::ListAbsentMembersResponse> {
    return absences_.list();
  };
  dispatcher.on<net::ListAbsentMembers>(absent);
  start_check_.serve(dispatcher);
  peers_.on_down([this](const NodeId& id, const Error& error) {
    failure_detector_.connection_down(id);
    if (error.is(Code::secret_replaced) || error.is(Code::unsupported_version)) catch_up_with(id);
    if (error.is(Code::permission_denied)) refused_by(id);
  });
  serve_kademlia(dispatcher, kademlia_);
  net_context_.on_proven([this](const net::PeerInfo& peer) { kademlia_.met(peer); });
  failure_detector_.on_outdated([this](const NodeId& id) { catch_up_with(id); });
}

Membership::~Membership() { CHECK(!started_); }

Address Membership::address() const {
  if (!options_.advertise.host.empty()) return options_.advertise;
  Address address = options_.listen;
  if (address.port == 0 && server_.listening()) address.port = server_.local().port;
  return address;
}

// This node with its current address and boot epoch.
Member Membership::self_member() const {
  Member self = state_.self;
  self.id = id();
  self.address = address();
  self.boot_epoch = state_.boot_epoch;
  self.incarnation = 0;
  self.health = Health::alive;
  return self;
}

Task<Status> Membership::create(net::ClusterSettings settings) {
  CHECK(!started_ && !has_cluster());
  state_.cluster = env_.random().id();
  state_.keys.push_back({.epoch = 1, .secret = net::Secret::random(env_.random())});
  state_.settings = settings;
  state_.settings.version = 1;
  state_.settings.format_level = options_.levels.newest;
  set_decision(state_.self, {1, MembershipState::active, options_.capacity, options_.location});
  Status saved = co_await save_state();
  if (!saved.ok()) {
    state_.cluster = ClusterId();
    state_.keys.clear();
    co_return saved;
  }
  contacted_member_ = true;
  CO_RETURN_IF_ERROR(co_await start_check_.announce());
  co_return begin(true);
}

Task<Status> Membership::resume() {
  CHECK(!started_ && has_cluster());
  if (state_.self.state == MembershipState::evicted)
    co_return Error(Code::permission_denied,
                    "this node was permanently evicted from its cluster; with an empty data directory it can join as a "
                    "new one");
  // If the configured location or capacity has changed, the decision about this node must be updated.
  attributes_changed_ = state_.self.location != options_.location || state_.self.capacity != options_.capacity;
  std::vector<Member> contacts = co_await store_.load_contacts();
  for (const Member& member : contacts) {
    auto merged = directory_.merge(member);
    if (!merged.ok())
      env_.log().warn("members", "ignoring an invalid entry of the saved member list", Field("error", merged.error()));
  }
  // Nodes that start at the same time can send requests to this one, but its address is not advertised yet.
  handshaker_.advertise(Address());
  CO_RETURN_IF_ERROR(listen());
  // Clients can list the members from now on. Nothing is gossiped before the start is confirmed.
  CO_RETURN_IF_ERROR(directory_.merge(self_member()));
  CO_ASSIGN_OR_RETURN(bool confirmed, co_await start_check_.confirm(env_.now() + kConfirmWithin));
  if (confirmed) CO_RETURN_IF_ERROR(co_await start_check_.announce());
  co_return begin(confirmed);
}

void Membership::when_taking_part(std::function<void()> begin) {
  if (!begin) {
    on_part_.clear();
  } else if (takes_part_) {
    begin();
  } else {
    on_part_.push_back(std::move(begin));
  }
}

void Membership::take_part() {
  takes_part_ = true;
  handshaker_.advertise(address());
  failure_detector_.start();
  for (const auto& begin : std::exchange(on_part_, {})) begin();
}

std::vector<Address> Membership::addresses_of(const NodeId& member) const {
  std::vector<Address> addresses;
  if (auto known = directory_.find(member)) addresses.push_back(std::move(known->address));
  if (auto contact = kademlia_.table().find(member)) addresses.push_back(contact->contact.address);
  return addresses;
}

Task<Status> Membership::raise_boot_epoch(std::uint64_t seen) {
  state_.boot_epoch = seen;
  CO_RETURN_IF_ERROR(co_await save_state());
  outdated_ = true;
  co_return Status();
}

// Starts all activities. Those that affect other nodes begin only when the start is confirmed.
Status Membership::begin(bool confirmed) {
  RETURN_IF_ERROR(listen());
  const Member self = self_member();
  handshaker_.present(net::PresentedCredential());
  RETURN_IF_ERROR(directory_.merge(self));
  kademlia_.set_self_address(self.address);
  kademlia_.set_all_to_all(state_.settings.topology == Topology::all_to_all);
  kademlia_.start();
  fill_routes();
  auto notice = [this](const Member& now, const MemberChange& change) { on_member_change(now, change); };
  observer_ = directory_.observe(notice);
  // Members that died before this node started can become lost, too.
  for (std::size_t index = 0; index < directory_.size(); ++index) absences_.note(directory_.at(index));
  started_ = true;
  configure_heartbeats();
  if (confirmed) take_part();
  tasks_.spawn(maintain());
  return Status();
}

// Called after every change of the member directory.
void Membership::on_member_change(const Member& now, const MemberChange& change) {
  absences_.note(now);
  update_route(now, change);
  if (now.id == id()) {
    if (change.decision) tasks_.spawn(save_own_decision(now));
    if (now.boot_epoch > state_.boot_epoch) env_.fail_stop("another process has started with this node's identity");
    return;
  }
  if (change.health && now.health == Health::dead) peers_.check_alive(now.id);
  if (!change.decision || is_member(now.state)) return;
  Error reason(Code::permission_denied, "no longer a member");
  peers_.close(now.id, reason);
  server_.close_channels(now.id, reason);
}

Task<void> Membership::stop() {
  if (started_) {
    directory_.unobserve(observer_);
    Status kept = co_await remember_contacts();
    if (!kept.ok() && !kept.is(Code::cancelled))
      env_.log().warn("members", "cannot save the member list", Field("error", kept.error()));
  }
  co_await tasks_.stop();
  co_await failure_detector_.stop();
  co_await kademlia_.stop();
  TaskGroup closing(env_.loop());
  closing.spawn(peers_.stop());
  closing.spawn(server_.stop());
  co_await closing.join();
  started_ = false;
}

// Concurrent callers share a write.
Task<Status> Membership::save_state() {
  std::uint64_t wanted = ++saves_;
  CO_ASSIGN_OR_RETURN(Permit lock, co_await saving_state_.acquire(1));
  if (saved_ >= wanted) co_return Status();
  const std::uint64_t covered = saves_;
  const net::NodeLevels written = levels();
  CO_RETURN_IF_ERROR(co_await store_.save(state_));
  saved_ = covered;
  export_levels(env_.metrics(), written);
  // The upgrade was finished without this disk: it was restored, or was no member then.
  if (written.current > written.supported.newest)
    env_.fail_stop(written.supported.check(written.current).error().message());
  co_return Status();
}

Task<Status> Membership::promise_level(net::FormatLevel level) {
  CO_RETURN_IF_ERROR(options_.levels.check(level));
  state_.promised_level = std::max(state_.promised_level, level);
  co_return co_await save_state();
}

// Saves a decision about this node, so that it survives restarts.
Task<void> Membership::save_own_decision(Member now) {
  set_decision(state_.self, decision_of(now));
  Status saved = co_await save_state();
  if (!saved.ok() && !saved.is(Code::cancelled))
    env_.log().error("members", "cannot save a decision about this node", Field("error", saved.error()));
  if (now.state == MembershipState::evicted && !saved.is(Code::cancelled))
    env_.fail_stop("this node was evicted from the cluster");
}

void Membership::configure_heartbeats() {
  failure_detector_.set_topology(state_.settings.topology);
  failure_detector_.set_interval(milliseconds(state_.settings.heartbeat_ms));
  failure_detector_.set_versions(state_.settings.version, key_epoch());
}

Task<Status> Membership::adopt(net::ClusterSettings settings, std::vector<net::ClusterKey> keys) {
  const auto known = std::pair(state_.settings.version, key_epoch());
  if (settings.version > state_.settings.version) {
    // A recovery can lose the decision, but not what was written at its level.
    const net::FormatLevel level = std::max(state_.settings.format_level, settings.format_level);
    state_.settings = settings;
    state_.settings.format_level = level;
    bool all_to_all = settings.topology == Topology::all_to_all;
    if (all_to_all != (failure_detector_.topology() == Topology::all_to_all)) {
      kademlia_.set_all_to_all(all_to_all);
      fill_routes();
    }
    configure_heartbeats();
  }
  if (!keys.empty() && keys.size() <= net::kClusterKeysMax && keys.front().epoch > key_epoch()) {
    // The evictions must be saved before the new secret. A newer one may arrive meanwhile.
    CO_RETURN_IF_ERROR(co_await remember_contacts());
    if (keys.front().epoch > key_epoch()) state_.keys = std::move(keys);
    configure_heartbeats();
  }
  if (known == std::pair(state_.settings.version, key_epoch())) co_return Status();
  co_return co_await save_state();
}

}  // namespace vnetfs::dht
