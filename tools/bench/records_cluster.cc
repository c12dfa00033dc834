#include "tools/bench/records_cluster.h"

#include <algorithm>

#include "dht/groups/term_exchange.h"
#include "net/basic_service.h"
#include "tools/bench/bench.h"
#include "tools/bench/support.h"

namespace vnetfs::bench {

namespace {

constexpr Duration kStartTimeout = seconds(60);
constexpr Duration kBenchPollPeriod = milliseconds(5);

// A distinct value for each number.
class NumberedRandom final : public Random {
 public:
  explicit NumberedRandom(std::uint64_t number) : state_(number) {}
  std::uint64_t next() override { return state_ = state_ * 6364136223846793005u + 1442695040888963407u; }
  void fill(MutableBytes out) override {
    for (std::uint8_t& byte : out) byte = static_cast<std::uint8_t>(next() >> 56);
  }

 private:
  std::uint64_t state_;
};

constexpr std::uint64_t kUserNumber = 1000;
constexpr std::size_t kReplicas = 3;

ClusterId bench_cluster() {
  ClusterId id;
  id.bytes[0] = 2;
  return id;
}

}  // namespace

// --- endpoint ---

RecordsEndpoint::RecordsEndpoint(std::uint64_t number, std::uint64_t boot_epoch)
    : runner_(quiet()),
      credentials_(bench_cluster(), *net::Secret::from_bytes(ByteVector(net::Secret::kSize, 9))),
      handshaker_(env().random(), local_end(number, boot_epoch), credentials_, net::PresentedCredential()),
      net_context_(env(), dispatcher_),
      peers_(net_context_, handshaker_) {
  net::serve_basics(dispatcher_);
}

net::LocalEndpoint RecordsEndpoint::local_end(std::uint64_t number, std::uint64_t boot_epoch) {
  NumberedRandom random(number);
  net::LocalEndpoint local;
  local.identity = net::Identity::generate(random);
  local.transport = net::Transport::plain;
  local.boot_epoch = boot_epoch;
  id_ = local.identity->id();
  return local;
}

// --- node ---

RecordsNode::RecordsNode(std::uint64_t number, std::uint64_t boot_epoch, std::string directory,
                         std::uint32_t partitions)
    : RecordsEndpoint(number, boot_epoch),
      boot_epoch_(boot_epoch),
      directory_path_(std::move(directory)),
      partitions_(partitions),
      machines_(env()),
      table_(partitions),
      changed_(env().loop()) {}

Result<net::Target> RecordsNode::listen() {
  thread_ = std::thread([this] { runner_.run_without_signals(live()); });
  return listening_.get_future().get();
}

Result<double> RecordsNode::join(Targets all_nodes, bool creator) {
  asio::post(env().loop().context(), [this, all_nodes = std::move(all_nodes), creator]() mutable {
    all_nodes_ = std::move(all_nodes);
    creator_ = creator;
    joined_ = true;
    changed_.wake();
  });
  return ready_.get_future().get();
}

RecordsNode::~RecordsNode() {
  if (!thread_.joinable()) return;
  asio::post(env().loop().context(), [this] {
    leaving_ = true;
    changed_.wake();
  });
  thread_.join();
}

Task<int> RecordsNode::live() {
  server_ = std::make_unique<net::Server>(net_context_, handshaker_);
  Address at{.host = "127.0.0.1"};
  dht::FailureDetectorOptions heartbeats{.self = id()};
  // Handlers must be registered before the node accepts calls.
  failure_detector_ = std::make_unique<dht::FailureDetector>(env(), peers_, dispatcher_, directory_, heartbeats);
  Stopwatch watch;
  Status opened = co_await open();
  opening_ = watch.seconds();
  if (opened.ok()) opened = server_->listen(at);
  if (!opened.ok()) {
    listening_.set_value(opened.error());
  } else {
    listening_.set_value(net::Target(id(), server_->local()));
  }
  while (!joined_ && !leaving_) co_await changed_.wait();
  if (joined_ && opened.ok()) {
    fill_directory();
    failure_detector_->set_piggyback(&host_->terms());
    host_->start(nullptr);
    failure_detector_->start();
    Status created;
    if (creator_) created = co_await create_partitions();
    Result<double> answer = opening_;
    if (!created.ok()) answer = created.error();
    ready_.set_value(std::move(answer));
    while (!leaving_) co_await changed_.wait();
  }
  co_await close();
  co_return 0;
}

Task<void> RecordsNode::close() {
  co_await server_->stop();
  failure_detector_->set_piggyback(nullptr);
  co_await failure_detector_->stop();
  co_await peers_.stop();
  if (host_) co_await host_->stop();
}

dht::AddressOf RecordsNode::addresses() const {
  return [this](const NodeId& node) -> std::optional<Address> {
    for (const net::Target& one : all_nodes_)
      if (one.id == node) return one.address;
    return std::nullopt;
  };
}

void RecordsNode::fill_directory() {
  std::vector<NodeId> partners;
  for (const net::Target& one : all_nodes_) {
    dht::Member member{.id = one.id,
                       .address = one.address,
                       .boot_epoch = boot_epoch_,
                       .decision_version = 1,
                       .state = dht::MembershipState::active,
                       .capacity = kGiB};
    CHECK(directory_.merge(member).ok());
    if (one.id != id()) partners.push_back(one.id);
  }
  failure_detector_->set_partners(std::move(partners));
}

Task<Status> RecordsNode::open() {
  dht::groups::HostOptions options{.self = id(), .boot_epoch = boot_epoch_, .directory = directory_path_};
  dht::AddressOf address_of = addresses();
  CO_RETURN_IF_ERROR(co_await env().disk().make_directories(directory_path_));
  CO_ASSIGN_OR_RETURN(host_, co_await dht::groups::Host::open(env(), options, machines_, failure_detector_->liveness(),
                                                              dispatcher_, peers_, address_of));
  records_ = std::make_unique<dht::RecordsServer>(env(), id(), *host_, table_, address_of);
  records_->serve_records(dispatcher_);
  co_return Status();
}

Task<Status> RecordsNode::create_partitions() {
  std::vector<dht::groups::GroupId> missing;
  for (std::uint32_t partition = 0; partition < partitions_; ++partition)
    if (!host_->view(partition)) missing.push_back(partition);
  if (!missing.empty()) CO_RETURN_IF_ERROR(co_await host_->create(std::move(missing)));
  const Instant deadline = env().now() + kStartTimeout;
  for (std::uint32_t partition = 0; partition < partitions_; ++partition) {
    Status grown = co_await grow(partition);
    while (!grown.ok() && env().now() < deadline) {
      CO_RETURN_IF_ERROR(co_await sleep_for(env(), kBenchPollPeriod));
      grown = co_await grow(partition);
    }
    CO_RETURN_IF_ERROR(std::move(grown));
  }
  co_return Status();
}

// The creator and two of the other nodes, in rotation.
Targets RecordsNode::members_of(std::uint32_t partition) const {
  Targets members(1, all_nodes_.front());
  const std::size_t others = all_nodes_.size() - 1;
  for (std::size_t i = 0; i < std::min(others, kReplicas - 1); ++i)
    members.push_back(all_nodes_[1 + (partition + i) % others]);
  return members;
}

Task<Status> RecordsNode::grow(std::uint32_t partition) {
  auto view = host_->view(partition);
  if (!view || view->role != dht::raft::Role::leader) co_return Code::not_leader;
  const Instant deadline = env().now() + kStartTimeout;
  const Targets wanted = members_of(partition);
  for (const net::Target& one : wanted) {
    bool member = false;
    for (const dht::raft::Replica& replica : view->configuration.members()) member |= replica.node == one.id;
    if (!member) CO_RETURN_IF_ERROR(co_await host_->add_learner(partition, one.id, deadline));
  }
  view = host_->view(partition);
  dht::raft::Configuration target{.voters = view->configuration.members()};
  if (target.voters.size() < wanted.size()) co_return Code::busy;
  if (view->configuration.voters.size() == target.voters.size()) co_return Status();
  co_return co_await host_->change(partition, target, deadline);
}

// --- client ---

BenchClient::BenchClient(Targets all_nodes)
    : RecordsEndpoint(kUserNumber),
      port_(
          env(), peers_, table_, [](const NodeId&) { return std::optional<Address>(); },
          [all_nodes] { return all_nodes; }),
      client_(env(), port_) {}

Task<Result<double>> BenchClient::body(const Work& work) {
  auto result = co_await work(env(), client_);
  co_await client_.stop();
  co_await peers_.stop();
  co_return result;
}

Result<double> BenchClient::run(const Work& work) { return run_task(runner_, body(work)); }

// --- cluster ---

Result<std::unique_ptr<RecordsCluster>> RecordsCluster::start(const RecordsClusterOptions& options, double* opening) {
  auto cluster = std::make_unique<RecordsCluster>();
  for (std::size_t number = 1; number <= options.nodes; ++number) {
    std::string directory = options.directory + "/node-" + std::to_string(number);
    cluster->nodes_.push_back(std::make_unique<RecordsNode>(number, options.boot_epoch, directory, options.partitions));
    ASSIGN_OR_RETURN(net::Target listening, cluster->nodes_.back()->listen());
    cluster->targets_.push_back(std::move(listening));
  }
  for (std::size_t i = options.nodes; i-- > 0;) {
    ASSIGN_OR_RETURN(double took, cluster->nodes_[i]->join(cluster->targets_, i == 0));
    if (opening != nullptr) *opening = std::max(*opening, took);
  }
  return cluster;
}

}  // namespace vnetfs::bench
