#include "tools/dev/cluster.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "base/network.h"
#include "node/model/access/access_key.h"
#include "tools/cli/text.h"

namespace vnetfs::dev {

namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr Duration kStartTimeout = seconds(60);
constexpr Duration kStopTimeout = seconds(60);
constexpr std::uint16_t kHttpPorts = 1000, kGrpcPorts = 2000;  // from a node's own port
// The token that the first node writes is valid for a little longer, and for some more nodes.
constexpr Duration kFirstTokenUsedFor = std::chrono::minutes(50);
constexpr std::size_t kFirstTokenNodes = 8;
constexpr const char* kStateFile = "/cluster.json";

Status write_text(const std::string& path, const std::string& text) {
  std::string fresh = path + ".new";
  std::ofstream file(fresh);
  std::error_code unsupported;
  fs::permissions(fresh, fs::perms::owner_read | fs::perms::owner_write, unsupported);  // for keys
  file << text << "\n";
  file.close();
  std::error_code error;
  if (file) fs::rename(fresh, path, error);
  if (!file) return Error(Code::io_error, "cannot write " + path + ": " + std::strerror(errno));
  if (error) return Error(Code::io_error, "cannot write " + path + ": " + error.message());
  return Status();
}

// Excludes other processes while cluster.json is read and replaced.
class StateLock {
 public:
  explicit StateLock(const std::string& directory) : file_(::open(directory.c_str(), O_RDONLY | O_CLOEXEC)) {
    while (file_ >= 0 && ::flock(file_, LOCK_EX) != 0 && errno == EINTR) {
    }
  }
  ~StateLock() {
    if (file_ >= 0) ::close(file_);
  }
  StateLock(const StateLock&) = delete;
  StateLock& operator=(const StateLock&) = delete;

 private:
  const int file_;
};

std::string loopback(std::uint64_t port) { return "127.0.0.1:" + std::to_string(port); }

std::string shifted(const std::string& address, std::uint16_t ports) {
  const auto listens = Address::parse(address);
  const std::uint16_t port = listens.ok() ? listens->port : 0;
  return loopback(port > UINT16_MAX - ports ? port - ports : port + ports);
}

bool names_encryption_key(const std::string& word) { return word.starts_with("--encryption-key"); }

}  // namespace

std::string DevNode::http() const { return shifted(address, kHttpPorts); }
std::string DevNode::grpc() const { return shifted(address, kGrpcPorts); }

std::string DevNode::machine() const {
  constexpr const char* kNames[] = {"alpha", "beta",  "gamma", "delta", "epsilon", "zeta",
                                    "eta",   "theta", "iota",  "kappa", "lambda",  "mu"};
  return index - 1 < std::size(kNames) ? kNames[index - 1] : "machine" + std::to_string(index);
}

std::vector<DevDisk> Cluster::disks_of(const DevNode& node) const {
  if (options_.disks == 0) return {DevDisk{"disk1", node.address, node.data}};
  std::vector<DevDisk> disks;
  for (std::size_t i = 0; i < options_.disks; ++i) {
    const std::string name = "disk" + std::to_string(i + 1);
    disks.push_back(
        {name, loopback(options_.base_port + (node.index - 1) * options_.disks + i), node.data + "/" + name});
  }
  return disks;
}

std::string Cluster::state_of(const DevNode& node) const {
  return std::ranges::any_of(options_.more, names_encryption_key) ? node.data + ".state" : node.data;
}

std::string Cluster::zone_of(const DevNode& node) const {
  return options_.zones == 0 ? "" : "zone-" + std::to_string((node.index - 1) % options_.zones + 1);
}

Result<Cluster> Cluster::create(std::string directory, ClusterOptions options) {
  if (options.nodes < 1 || options.nodes > kDevNodesMax / std::max<std::size_t>(options.disks, 1))
    return Error(Code::invalid_argument, "a test cluster has 1 to " + std::to_string(kDevNodesMax) + " nodes");
  if (fs::exists(directory + kStateFile)) return Error(Code::exists, directory + " already contains a test cluster");
  std::error_code error;
  fs::create_directories(directory, error);
  if (error) return Error(Code::io_error, "cannot create " + directory + ": " + error.message());
  Cluster cluster(fs::absolute(directory).lexically_normal().string());
  cluster.options_ = std::move(options);
  for (std::size_t i = 0; i < cluster.options_.nodes; ++i) {
    auto added = cluster.add();
    if (added.ok()) continue;
    // Remove everything but the logs, which contain the reason.
    for (const DevNode& node : cluster.nodes_) RETURN_IF_ERROR(end_child(node.child, SIGKILL, kStopTimeout));
    fs::remove(cluster.directory_ + kStateFile, error);
    return added.error();
  }
  return cluster;
}

Result<Cluster> Cluster::open(std::string directory) {
  auto text = cli::read_text_file(directory + kStateFile);
  if (!text.ok()) return Error(Code::not_found, "there is no test cluster in " + directory);
  Cluster cluster(std::move(directory));
  json state = json::parse(*text, nullptr, false);
  try {
    cluster.options_.base_port = state.at("base_port").get<std::uint16_t>();
    cluster.options_.disks = state.at("disks").get<std::size_t>();
    cluster.options_.zones = state.at("zones").get<std::size_t>();
    cluster.options_.topology = state.at("topology").get<std::string>();
    cluster.options_.transport = state.at("transport").get<std::string>();
    cluster.options_.grpc = state.value("grpc", false);
    cluster.options_.more = state.at("more").get<std::vector<std::string>>();
    for (const json& each : state.at("nodes")) {
      DevNode node{.index = each.at("index").get<std::size_t>()};
      node.child.pid = each.at("pid").get<int>();
      node.child.started = each.at("started").get<std::uint64_t>();
      node.address = each.at("address").get<std::string>();
      node.data = each.at("data").get<std::string>();
      cluster.nodes_.push_back(std::move(node));
    }
  } catch (const json::exception&) {
    return Error(Code::damaged, cluster.directory_ + kStateFile + " is damaged");
  }
  return cluster;
}

Status Cluster::save() const {
  json nodes = json::array();
  for (const DevNode& node : nodes_)
    nodes.push_back({{"index", node.index},
                     {"pid", node.child.pid},
                     {"started", node.child.started},
                     {"address", node.address},
                     {"data", node.data}});
  json state = {{"base_port", options_.base_port}, {"zones", options_.zones}, {"topology", options_.topology},
                {"transport", options_.transport}, {"grpc", options_.grpc},   {"more", options_.more},
                {"disks", options_.disks},         {"nodes", nodes}};
  return write_text(directory_ + kStateFile, state.dump(2));
}

Status Cluster::save_client() const {
  json addresses = json::array();
  for (const DevNode& node : nodes_)
    for (const DevDisk& disk : disks_of(node)) addresses.push_back(disk.address);
  json client = {{"connect", addresses}, {"key", root_key_file()}, {"transport", options_.transport}};
  return write_text(client_config(), client.dump(2));
}

Status Cluster::save_s3_environment() const {
  ASSIGN_OR_RETURN(const std::string text, cli::read_text_file(root_key_file()));
  ASSIGN_OR_RETURN(const node::AccessKeyText key, node::AccessKeyText::parse(text));
  return write_text(s3_environment(), "export AWS_ACCESS_KEY_ID=" + key.id() + "\nexport AWS_SECRET_ACCESS_KEY=" +
                                          node::s3_secret_of(key.secret) + "\nexport AWS_ENDPOINT_URL=http://" +
                                          nodes_.front().http() + "\nexport AWS_DEFAULT_REGION=us-east-1");
}

Result<DevNode*> Cluster::find(std::size_t index) {
  for (DevNode& node : nodes_)
    if (node.index == index) return &node;
  return Error(Code::not_found, "there is no node " + std::to_string(index));
}

Status Cluster::launch(DevNode& node, const std::vector<std::string>& first_time) {
  std::vector<std::string> command = {program_directory() + "/vortex-node", "--listen", node.address};
  for (const DevDisk& disk : disks_of(node))
    command.insert(command.end(), {"--data", disk.data + ",mounted=no,name=" + disk.name});
  if (options_.grpc) command.insert(command.end(), {"--grpc", node.grpc()});
  if (options_.disks > 0) command.insert(command.end(), {"--nodes-per-disk", "1"});
  const std::pair<std::string, std::string> defaults[] = {
      {"--topology", options_.topology}, {"--transport", options_.transport}, {"--http", node.http()},
      {"--machine", node.machine()},     {"--zone", zone_of(node)},           {"--state-dir", state_of(node)}};
  for (const auto& [name, value] : defaults)
    if (!value.empty() && std::ranges::count(options_.more, name) == 0) command.insert(command.end(), {name, value});
  command.insert(command.end(), options_.more.begin(), options_.more.end());
  command.insert(command.end(), first_time.begin(), first_time.end());
  ASSIGN_OR_RETURN(Started started, start_child(command, node.data + ".log", kStartTimeout));
  if (!started.first_line.starts_with("ready ")) {
    RETURN_IF_ERROR(end_child(started.child, SIGKILL, kStopTimeout));
    return Error(Code::failed, "unexpected output of node " + std::to_string(node.index) + ": " + started.first_line);
  }
  node.child = started.child;
  return Status();
}

Status Cluster::start(std::size_t index) {
  ASSIGN_OR_RETURN(DevNode * node, find(index));
  if (node->child.alive()) return Status();
  RETURN_IF_ERROR(launch(*node, {}));
  const DevNode started = *node;
  Status recorded = record(started);
  // Otherwise `dev down` would not stop it.
  if (!recorded.ok()) RETURN_IF_ERROR(end_child(started.child, SIGKILL, kStopTimeout));
  return recorded;
}

Status Cluster::record(const DevNode& node) {
  StateLock lock(directory_);
  ASSIGN_OR_RETURN(Cluster current, open(directory_));
  nodes_ = std::move(current.nodes_);
  ASSIGN_OR_RETURN(DevNode * known, find(node.index));
  known->child = node.child;
  return save();
}

Status Cluster::end(std::size_t index, int signal) {
  ASSIGN_OR_RETURN(DevNode * node, find(index));
  return end_child(node->child, signal, kStopTimeout);
}

Status Cluster::stop(std::size_t index) { return end(index, SIGTERM); }
Status Cluster::kill(std::size_t index) { return end(index, SIGKILL); }

Status Cluster::kill_disk(std::size_t index) {
  std::size_t counted = 0;
  for (const DevNode& node : nodes_)
    for (const DevDisk& disk : disks_of(node))
      if (++counted == index) return end_child(child_with_file(node.child, disk.data + "/LOCK"), SIGKILL, kStopTimeout);
  return Error(Code::not_found, "there is no node " + std::to_string(index));
}

Result<std::string> Cluster::join_token_file() const {
  const std::string first = state_of(nodes_.front()) + "/join.token", fresh = state_of(nodes_.front()) + "/dev.token";
  std::error_code error;
  const auto written = fs::last_write_time(first, error);
  const bool recent = !error && fs::file_time_type::clock::now() - written < kFirstTokenUsedFor;
  if (recent && nodes_.size() < kFirstTokenNodes) return first;
  const std::vector<std::string> command = {program_directory() + "/vortex", "--config", client_config(), "token",
                                            "create"};
  ASSIGN_OR_RETURN(const Started created, start_child(command, nodes_.front().data + ".log", kStartTimeout));
  RETURN_IF_ERROR(write_text(fresh, created.first_line));
  return fresh;
}

Status Cluster::unseal_root_key() const {
  const DevNode& first = nodes_.front();
  const auto key = std::ranges::find_if(options_.more, names_encryption_key);
  if (key == options_.more.end()) return Status();
  std::vector<std::string> command = {program_directory() + "/vortex-node", "unseal",
                                      disks_of(first).front().data + "/root.key.sealed", *key};
  if (!key->contains('=') && key + 1 != options_.more.end()) command.push_back(key[1]);
  ASSIGN_OR_RETURN(const Started unsealed, start_child(command, first.data + ".log", kStartTimeout));
  std::error_code ignored;  // writing reports it
  fs::create_directories(state_of(first), ignored);
  return write_text(root_key_file(), unsealed.first_line);
}

Result<std::size_t> Cluster::add() {
  StateLock lock(directory_);
  auto current = open(directory_);
  if (current.ok()) nodes_ = std::move(current->nodes_);
  DevNode node{.index = nodes_.empty() ? 1 : nodes_.back().index + 1};
  std::uint64_t port = options_.base_port + (node.index - 1) * std::max<std::size_t>(options_.disks, 1);
  if (port > 65535) return Error(Code::invalid_argument, "port " + std::to_string(port) + " is out of range");
  node.address = loopback(port);
  node.data = directory_ + "/" + (options_.disks > 0 ? node.machine() : "node-" + std::to_string(node.index));
  // They are meant for a server, and would replace the credentials that s3.env gets.
  for (const std::string name : {"VORTEX_ROOT_ACCESS_KEY", "VORTEX_ROOT_SECRET_KEY"})
    for (const char* suffix : {"", "_FILE"}) ::unsetenv((name + suffix).c_str());
  std::vector<std::string> first_time = {"--create"};
  if (!nodes_.empty()) {
    ASSIGN_OR_RETURN(const std::string token, join_token_file());
    first_time = {"--join", token};
  }
  // The token names the first node only, which may have been stopped.
  std::string running;
  for (const DevNode& other : nodes_)
    if (other.child.alive()) running += (running.empty() ? "" : ",") + other.address;
  if (!running.empty()) first_time.insert(first_time.end(), {"--contact", running});
  RETURN_IF_ERROR(launch(node, first_time));
  nodes_.push_back(node);
  RETURN_IF_ERROR(save());
  RETURN_IF_ERROR(save_client());
  if (node.index == 1) RETURN_IF_ERROR(unseal_root_key());
  if (node.index == 1) RETURN_IF_ERROR(save_s3_environment());
  return node.index;
}

Status Cluster::down() {
  for (const DevNode& node : nodes_) RETURN_IF_ERROR(end_child(node.child, SIGKILL, kStopTimeout));
  std::error_code error;
  for (const DevNode& node : nodes_) {
    fs::remove_all(node.data, error);
    fs::remove_all(state_of(node), error);
    fs::remove(node.data + ".log", error);
  }
  fs::remove(client_config(), error);
  fs::remove(s3_environment(), error);
  fs::remove(directory_ + kStateFile, error);
  fs::remove(directory_, error);  // only if it is empty
  return Status();
}

}  // namespace vnetfs::dev
