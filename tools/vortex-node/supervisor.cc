#include "tools/vortex-node/supervisor.h"

#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <ostream>

#include "base/real/real_clock.h"
#include "base/real/tcp.h"
#include "tools/vortex-node/credentials.h"
#include "tools/vortex-node/gateways.h"
#include "tools/vortex-node/huge_pages.h"
#include "tools/vortex-node/machine_disks.h"
#include "tools/vortex-node/node_process.h"
#include "tools/vortex-node/own_address.h"

namespace vnetfs {

namespace {

// The ready line waits this long for the other nodes after the first one serves.
constexpr Duration kSiblingsTimeout = seconds(30);
// After this time another node is asked for a token; a token that was not used in it is dropped.
constexpr Duration kTokenAnswerTimeout = seconds(10);
constexpr Duration kAbandonAfter = SupervisedNode::kStopTimeout + seconds(5);
constexpr const char* kSpareTokenFile = "/spare.token";

// The settings of one node among `nodes` on the machine.
Result<NodeSettings> settings_of_node(NodeSettings settings, const MachineDisk& disk, std::size_t part,
                                      std::size_t nodes) {
  node::NodeOptions& options = settings.node;
  const DiskLabel& label = disk.facts.label;
  const std::string suffix = part == 0 ? "" : "." + std::to_string(part + 1);
  settings.use_disk(disk.setting);
  options.data = disk.facts.node_directory(part);
  options.device = disk.facts.device;
  options.location.disk = disk.listed.name + suffix;
  // A replacement must not find the metadata of its predecessor.
  if (!options.meta_dir.empty() && !label.adopted) options.meta_dir += "/disk-" + std::to_string(label.id) + suffix;
  if (label.nodes > 1) {
    options.location.shared_disk = label.id;
    options.capacity = (options.capacity > 0 ? options.capacity : disk.facts.bytes) / label.nodes;
  }
  options.metadata_memory = std::max<std::uint64_t>(options.metadata_memory / nodes, 16 * kMiB);
  for (Address* address : {&options.listen, &options.advertise}) {
    const std::size_t port = address->port + disk.listed.ports[part];
    if (port > UINT16_MAX) return Error(Code::bad_config, "setting \"listen\": too few ports follow this one");
    if (address->port != 0) address->port = static_cast<std::uint16_t>(port);
  }
  return settings;
}

class Supervisor {
 public:
  Supervisor(NodeSettings settings, const std::vector<std::string>& arguments, LogFiles& logs, Log& log,
             std::ostream& out, std::ostream& err)
      : settings_(std::move(settings)),
        arguments_(arguments),
        logs_(logs),
        log_(log),
        out_(out),
        err_(err),
        disks_(settings_, log) {
    ::sigemptyset(&signals_);
    for (int number : {SIGINT, SIGTERM, SIGHUP, SIGCHLD}) ::sigaddset(&signals_, number);
    ::sigprocmask(SIG_BLOCK, &signals_, nullptr);
    ::signal(SIGCHLD, SIG_DFL);
    ::signal(SIGPIPE, SIG_IGN);
  }

  int run(Loop& loop) {
    Status going = open(loop);
    while (going.ok() && !fatal_) {
      going = disks_.advance();
      if (!going.ok()) break;
      if (!announced_) check_start();
      if (fatal_) break;
      start_nodes();
      report_status();
      if (const std::size_t nodes = serving().size(); http_ && nodes > 0)
        http_->listener.turns().processes = nodes * http_threads(settings_.http_threads, nodes);
      const int number = wait();
      if (number == SIGHUP) reload();
      if (number == SIGINT || number == SIGTERM) break;
    }
    if (!going.ok()) fatal_ = ServiceFailure::of(going.error());
    const int status = shut_down();
    // Shutting the socket down frees the port even if a node hangs in the kernel.
    if (http_) ::shutdown(http_->listener.socket, SHUT_RDWR);
    if (settings_.grpc_socket >= 0) ::shutdown(settings_.grpc_socket, SHUT_RDWR);
    if (fatal_) err_ << "vortex-node: " << fatal_->text << std::endl;
    return fatal_ ? fatal_->status : status;
  }

 private:
  Status open(Loop& loop) {
    create_ = settings_.node.create;
    new_root_key_ = settings_.node.new_root_key;
    if (!settings_.state_dir.empty()) {
      std::error_code error;
      std::filesystem::create_directories(settings_.state_dir, error);
      if (error) return Error(Code::bad_config, "cannot create " + settings_.state_dir + ": " + error.message());
      create_ = create_ || std::filesystem::exists(settings_.state_dir + kCreateRequestFile, error);
    }
    if (settings_.http.host.empty()) return Status();
    // All nodes accept from one socket. With SO_REUSEPORT, one that hangs would keep its share of the connections.
    auto listener = open_listening_socket(loop, settings_.http);
    if (!listener.ok()) return std::move(listener).error().with_context("cannot serve HTTP");
    http_ = std::make_unique<SharedHttp>();
    http_->listener.socket = *listener;
    return Status();
  }

  template <class Predicate>
  std::vector<SupervisedNode*> nodes_that(Predicate holds) {
    std::vector<SupervisedNode*> found;
    for (MachineDisk& disk : disks_.all())
      for (SupervisedNode& node : disk.nodes)
        if (std::invoke(holds, node)) found.push_back(&node);
    return found;
  }
  std::vector<SupervisedNode*> serving() { return nodes_that(&SupervisedNode::serves); }
  std::size_t node_count() {
    std::size_t count = 0;
    for (const MachineDisk& disk : disks_.all()) count += std::max<std::size_t>(disk.nodes.size(), 1);
    return count;
  }
  bool creating() const { return create_ && !disks_.has_cluster(); }

  // Returns the number of a signal, or -1 when it is time to poll.
  int wait() {
    const timespec pause{0, announced_ ? 250'000'000 : 20'000'000};
    return ::sigtimedwait(&signals_, nullptr, &pause);
  }

  // Prints the ready line when every node serves or has failed, and gives up if all have failed.
  void check_start() {
    std::optional<ServiceFailure> failure;
    bool pending = false;
    for (const MachineDisk& disk : disks_.all()) {
      if (!failure) failure = disk.failure;
      if (disk.failure) continue;
      pending = pending || disk.nodes.empty();
      for (const SupervisedNode& node : disk.nodes) {
        if (!failure) failure = node.failure;
        pending = pending || (!node.failure && !node.serves());
      }
    }
    const auto ready = serving();
    if (ready.empty()) {
      // A disk that cannot be read may belong to a cluster, so none is created without it.
      if (!pending || (disks_checked() && creating())) fatal_ = failure;
      return;
    }
    if (pending && SupervisorClock::now() < ready.front()->ready_at + kSiblingsTimeout) return;
    if (!settings_.state_dir.empty()) ::unlink((settings_.state_dir + kCreateRequestFile).c_str());
    const std::string& text = ready.front()->ready;
    const std::size_t line = std::min(text.find('\n'), text.size());
    out_ << text.substr(0, line) << " nodes=" << ready.size() << "/" << node_count() << text.substr(line) << std::endl;
    notify_service_manager("READY=1");
    announced_ = true;
    create_ = false;
  }

  bool disks_checked() {
    auto checked = [](const MachineDisk& disk) {
      return disk.usable || disk.failure ||
             std::ranges::any_of(disk.nodes, [](const SupervisedNode& node) { return node.failure.has_value(); });
    };
    return std::ranges::all_of(disks_.all(), checked);
  }

  // Members go first, so that new nodes get their tokens from them.
  void start_nodes() {
    for (const bool members : {true, false}) {
      for (MachineDisk& disk : disks_.all()) {
        for (std::size_t part = 0; part < disk.nodes.size() && disk.usable && !disk.removed; ++part) {
          SupervisedNode& node = disk.nodes[part];
          if (node.member != members || !node.may_start()) continue;
          if (node.failure && !announced_ && serving().empty()) continue;  // the others have their turn first
          const std::optional<std::string> join = members ? std::string() : next_token();
          if (!join) return;
          const Status started = start_node(disk, part, *join);
          if (!started.ok()) node.fail(log_, ServiceFailure::of(started.error()));
        }
      }
    }
  }

  // The setting "join" for a new node; none if it has to wait. The configured one is only for a node without siblings.
  std::optional<std::string> next_token() {
    const auto siblings = serving();
    if (siblings.empty()) {
      const bool alone = disks_checked() && std::ranges::none_of(disks_.all(), &MachineDisk::has_processes);
      return alone ? std::optional(settings_.node.join) : std::nullopt;
    }
    const auto now = SupervisorClock::now();
    for (SupervisedNode* sibling : siblings) {
      const auto token = std::exchange(sibling->token, std::nullopt);
      if (!token || now >= ask_at_) continue;
      ask_at_ = token->empty() ? now + seconds(1) : now;
      if (!token->empty()) return token;
    }
    if (now >= ask_at_) {
      siblings[asked_++ % siblings.size()]->process->signal(kTokenSignal);
      ask_at_ = now + kTokenAnswerTimeout;
    }
    return std::nullopt;
  }

  // The first node of the first disk keeps the spare token, if that would outlive the disk.
  std::string spare_file_of(const MachineDisk& disk, std::size_t part) const {
    if (part > 0 || disk.setting.path != settings_.disks.front().path || settings_.state_dir.empty()) return "";
    return is_within(normal_path(settings_.state_dir), disk.setting.path) ? "" : settings_.state_dir + kSpareTokenFile;
  }

  std::string spare_token_for(const SupervisedNode& node) {
    if (!settings_.node.peers.list.empty()) return "";
    if (node.member || !serving().empty() || !disks_.has_cluster() || settings_.state_dir.empty()) return "";
    return read_spare_token(settings_.state_dir + kSpareTokenFile, settings_.node.encryption.keys);
  }

  // If the only machine of a cluster has a new address, as containers do, no node knows where the others are.
  void add_sibling_contacts(node::NodeOptions& options) {
    for (const MachineDisk& disk : disks_.all()) {
      for (const std::size_t offset : disk.listed.ports) {
        Address sibling = local_address(settings_.node.listen);
        sibling.port = static_cast<std::uint16_t>(sibling.port + offset);
        if (options.listen.port != 0 && sibling.port != options.listen.port)
          options.contact += (options.contact.empty() ? "" : ",") + sibling.to_string();
      }
    }
  }

  Status start_node(MachineDisk& disk, std::size_t part, const std::string& join) {
    SupervisedNode& node = disk.nodes[part];
    node.name = disk.setting.path;
    ASSIGN_OR_RETURN(NodeSettings own, settings_of_node(settings_, disk, part, node_count()));
    node.name = own.node_name();
    if (settings_.standalone && node.member) add_sibling_contacts(own.node);
    own.node.create = creating();
    own.node.join = own.node.create ? "" : join;
    own.node.new_root_key = std::exchange(new_root_key_, false);
    auto is_unknown = [](const MachineDisk& other) { return other.failure.has_value(); };
    own.node.peers.may_have_cluster = disks_.has_cluster() || std::ranges::any_of(disks_.all(), is_unknown);
    own.node.first_of_machine = part == 0 && disk.setting.path == settings_.disks.front().path;
    const std::string spare = spare_token_for(node);
    if (create_ && !own.node.create && !node.member && join.empty() && spare.empty())
      return Error(Code::bad_config,
                   "this machine has belonged to a cluster: mount its disks, or use --join. To create "
                   "a new cluster, remove machine.json from the state directory and the disks");
    std::vector<int> keep = logs_.descriptors();
    if (http_) keep.push_back(http_->listener.socket);
    if (settings_.grpc_socket >= 0) keep.push_back(settings_.grpc_socket);
    auto body = [&](ProcessChannel channel) {
      drop_disk_capabilities();
      restart_allocator_thread();
      const auto label = read_disk_label(disk.facts.directory);
      if (!label.ok()) return channel.fail(label.error());
      if (label->id != disk.label_id) return channel.fail(Error(Code::io_error, disk.setting.path + " was removed"));
      const Supervision supervision{
          channel, http_.get(), disk.listed.ports[part], node_count(), spare_file_of(disk, part), spare};
      return run_node_process(own, logs_, &supervision, out_, err_);
    };
    ASSIGN_OR_RETURN(node.process, Subprocess::start(std::move(keep), body));
    return Status();
  }

  void report_status() {
    std::string status =
        "STATUS=" + std::to_string(serving().size()) + " of " + std::to_string(node_count()) + " nodes run";
    for (const MachineDisk& disk : disks_.all())
      if (disk.failure) status += "; waiting for " + disk.setting.path;
    if (std::exchange(status_, status) != status) notify_service_manager(status);
  }

  void reload() {
    logs_.reopen(log_);
    for (SupervisedNode* node : nodes_that(&SupervisedNode::process)) node->process->signal(SIGHUP);
    const auto fresh = read_node_settings(arguments_);
    if (!fresh.ok()) return log_.error("machine", "the old configuration stays in use", Field("error", fresh.error()));
    settings_.disks = fresh->disks;
    settings_.nodes_per_disk = fresh->nodes_per_disk;
    if (fresh->node.join != "-") settings_.node.join = fresh->node.join;
    disks_.configure();
    log_.info("machine", "reloaded the list of disks; other settings need a restart",
              Field("disks", fresh->disks.size()));
  }

  int shut_down() {
    notify_service_manager("STOPPING=1");
    settings_.disks.clear();
    disks_.configure();
    const auto deadline = SupervisorClock::now() + kAbandonAfter;
    while (disks_.advance().ok() && std::ranges::any_of(disks_.all(), &MachineDisk::has_processes)) {
      const int number = wait();
      if (number == SIGINT || number == SIGTERM) return 128 + number;
      if (SupervisorClock::now() < deadline) continue;
      for (SupervisedNode* node : nodes_that(&SupervisedNode::process))
        log_.error("machine", node->name + " cannot be killed; its disk may hang");
      return 1;
    }
    return 0;
  }

  NodeSettings settings_;
  const std::vector<std::string>& arguments_;
  LogFiles& logs_;
  Log& log_;
  std::ostream &out_, &err_;
  MachineDisks disks_;
  std::unique_ptr<SharedHttp> http_;
  sigset_t signals_;
  bool create_ = false, new_root_key_ = false, announced_ = false;
  std::optional<ServiceFailure> fatal_;
  std::string status_;
  SupervisorClock::time_point ask_at_;  // for the next token
  std::size_t asked_ = 0;
};

}  // namespace

int run_supervisor(NodeSettings settings, const std::vector<std::string>& arguments, LogFiles& logs, std::ostream& out,
                   std::ostream& err) {
  asio::io_context context(1);  // never runs
  Loop loop(context);
  RealClock clock(loop);
  SourceLogSink sink(logs, settings.log_format, settings.node.location.machine);
  Log log(clock, sink, settings.log_level);
  return Supervisor(std::move(settings), arguments, logs, log, out, err).run(loop);
}

}  // namespace vnetfs
