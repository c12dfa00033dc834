#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/real/key_sources.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/dev/cluster.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

using dev::Cluster;
using dev::DevNode;

const cli::Flag kDirectory{"--data", "DIR",
                           "directory of the test cluster (default: that of --config or VORTEX_CONFIG)"};

Result<std::string> directory_of(const cli::Invocation& invocation, cli::Output& out) {
  if (auto given = invocation.text("--data")) return *given;
  const std::optional<std::string> given_config = invocation.text("--config");
  const char* config = given_config ? given_config->c_str() : std::getenv("VORTEX_CONFIG");
  if (config != nullptr) return std::filesystem::absolute(config).parent_path().string();
  out.hint("use --data DIR, or set VORTEX_CONFIG to the client.json that 'vortex dev up' created");
  return Error(Code::invalid_argument, "no test cluster given");
}

Result<Cluster> open_cluster(const cli::Invocation& invocation, cli::Output& out) {
  ASSIGN_OR_RETURN(std::string directory, directory_of(invocation, out));
  auto cluster = Cluster::open(directory);
  if (cluster.is(Code::not_found)) out.hint("'vortex dev up --data " + directory + "' starts one");
  return cluster;
}

Result<std::uint64_t> whole_number(const std::string& text, const std::string& what) {
  if (const auto number = cli::number_in<std::uint64_t>(text)) return *number;
  return cli::invalid_value(what, text, "a whole number");
}

void show(const Cluster& cluster, cli::Output& out) {
  nlohmann::json nodes = nlohmann::json::array();
  TextTable table{"NODE", "NAME", "ZONE", "STATE", "ADDRESS", "PID", "DATA"};
  for (const DevNode& node : cluster.nodes()) {
    bool alive = node.child.alive();
    const std::string zone = cluster.zone_of(node);
    for (const dev::DevDisk& disk : cluster.disks_of(node)) {
      const std::size_t index = nodes.size() + 1;
      const std::string name = node.machine() + "/" + disk.name;
      nodes.push_back({{"index", index},
                       {"name", name},
                       {"machine", node.machine()},
                       {"zone", zone},
                       {"pid", node.child.pid},
                       {"address", disk.address},
                       {"http", node.http()},
                       {"data", disk.data},
                       {"alive", alive}});
      if (cluster.serves_grpc()) nodes.back()["grpc"] = node.grpc();
      table.row({std::to_string(index), name, zone.empty() ? "-" : zone, alive ? "alive" : "down", disk.address,
                 alive ? std::to_string(node.child.pid) : "-", disk.data});
    }
  }
  out.text(table.to_text());
  out.put("nodes", nodes);
}

Status up(const cli::Invocation& invocation, cli::Output& out) {
  auto directory = invocation.text("--data");
  if (!directory) return Error(Code::invalid_argument, "--data DIR is required");
  dev::ClusterOptions options;
  ASSIGN_OR_RETURN(options.nodes, whole_number(invocation.text("--nodes").value_or("5"), "--nodes"));
  if (invocation.text("--machines") || invocation.text("--disks")) {
    if (invocation.text("--nodes"))
      return Error(Code::invalid_argument, "--nodes cannot be combined with --machines or --disks");
    ASSIGN_OR_RETURN(options.nodes, whole_number(invocation.text("--machines").value_or("3"), "--machines"));
    ASSIGN_OR_RETURN(options.disks, whole_number(invocation.text("--disks").value_or("1"), "--disks"));
    if (options.disks == 0) return cli::invalid_value("--disks", "0", "at least 1");
  }
  ASSIGN_OR_RETURN(options.zones, whole_number(invocation.text("--zones").value_or("0"), "--zones"));
  ASSIGN_OR_RETURN(std::uint64_t port, whole_number(invocation.text("--base-port").value_or("7400"), "--base-port"));
  if (port < 1 || port + options.nodes > 65536)
    return Error(Code::invalid_argument, "--base-port must leave ports for all nodes, up to 65535");
  options.base_port = static_cast<std::uint16_t>(port);
  options.topology = invocation.text("--topology").value_or(options.topology);
  options.transport = invocation.text("--transport").value_or(options.transport);
  options.grpc = invocation.has("--grpc");
  options.more = invocation.passed_on;
  if (const auto key = invocation.text("--encryption-key")) {
    RETURN_IF_ERROR(read_key_files({*key}));
    options.more.insert(options.more.end(), {"--encryption-key", std::filesystem::absolute(*key).string()});
  }
  auto cluster = Cluster::create(*directory, options);
  if (cluster.is(Code::exists)) out.hint("'vortex dev down --data " + *directory + "' removes it");
  if (!cluster.ok() && !cluster.is(Code::exists))
    out.hint("if another program uses the ports, choose others with --base-port");
  if (!cluster.ok()) return cluster.error();
  show(*cluster, out);
  out.put("config", cluster->client_config());
  out.put("s3_environment", cluster->s3_environment());
  const std::string console = "http://" + cluster->nodes().front().http() + "/_/";
  out.put("console", console);
  out.text("\nconsole: " + console + " (sign in with " + cluster->root_key_file() + ")\n");
  if (options.grpc) out.text("gRPC: " + cluster->nodes().front().grpc() + "\n");
  out.text("\nexport VORTEX_CONFIG=" + cluster->client_config() + "\n");
  return Status();
}

Status dev_status(const cli::Invocation& invocation, cli::Output& out) {
  ASSIGN_OR_RETURN(Cluster cluster, open_cluster(invocation, out));
  show(cluster, out);
  return Status();
}

using NodeAction = Status (Cluster::*)(std::size_t);

Status act_on_node(NodeAction action, const cli::Invocation& invocation, cli::Output& out) {
  ASSIGN_OR_RETURN(Cluster cluster, open_cluster(invocation, out));
  const auto machine = invocation.text("--machine");
  if (machine.has_value() != invocation.arguments.empty())
    return Error(Code::invalid_argument, "this command requires NODE or --machine, but not both");
  const bool one_disk = !machine && cluster.has_several_disks();
  if (one_disk && action != &Cluster::kill)
    return Error(Code::invalid_argument, "the machines of this cluster restart their nodes: use --machine");
  std::string which = machine ? *machine : invocation.arguments[0];
  for (const DevNode& node : cluster.nodes())
    if (!one_disk && node.machine() == which) which = std::to_string(node.index);
  ASSIGN_OR_RETURN(std::uint64_t index, whole_number(which, machine ? "--machine" : "NODE"));
  Status done = one_disk ? cluster.kill_disk(index) : (cluster.*action)(index);
  if (done.is(Code::not_found)) out.hint("'vortex dev status' lists the nodes");
  RETURN_IF_ERROR(done);
  show(cluster, out);
  return Status();
}

Status add(const cli::Invocation& invocation, cli::Output& out) {
  ASSIGN_OR_RETURN(Cluster cluster, open_cluster(invocation, out));
  ASSIGN_OR_RETURN(std::size_t index, cluster.add());
  show(cluster, out);
  out.put("index", index);
  return Status();
}

Status down(const cli::Invocation& invocation, cli::Output& out) {
  ASSIGN_OR_RETURN(Cluster cluster, open_cluster(invocation, out));
  return cluster.down();
}

}  // namespace

std::vector<cli::Command> dev_commands() {
  auto dev_command = [](const char* name, const char* summary, cli::Command::Run run) {
    return cli::declare("Test cluster", name, "", summary, std::move(run), {kDirectory});
  };
  auto node_command = [](const char* name, const char* summary, NodeAction action) {
    return cli::declare("Test cluster", name, "[NODE]", summary, std::bind_front(act_on_node, action),
                        {kDirectory, {"--machine", "I", "all nodes of the machine with this number or name"}},
                        action == &Cluster::kill
                            ? "NODE is a number from 'vortex dev status'. A machine with several disks restarts a "
                              "killed node by itself;\n"
                              "with --machine, its nodes stay down until 'vortex dev start'."
                            : "NODE is a number from 'vortex dev status'. Machines with several disks need --machine.");
  };
  const cli::Command start = cli::declare(
      "Test cluster", "dev up", "[-- NODE_OPTIONS...]", "start a test cluster on this machine", up,
      {{"--data", "DIR", "directory for the data and logs of the cluster (required)"},
       {"--nodes", "N", "number of nodes, each a machine of its own (default: 5)"},
       {"--machines", "N", "number of machines, instead of --nodes (default with --disks: 3)"},
       {"--disks", "N", "number of disks of each machine (default: 1)"},
       {"--zones", "N", "assign the machines to this many zones in turn (default: none)"},
       {"--base-port", "PORT", "port of the first node; the others use the following ports (default: 7400)"},
       {"--encryption-key", "FILE", "encrypt the disks of all nodes with this key"},
       {"--grpc", "", "also serve gRPC, 2000 ports above those of the nodes"},
       {"--topology", "all-to-all|ring", "nodes that exchange heartbeats (default: all-to-all)"},
       {"--transport", "tls|plain", "encrypt connections or not (default: tls)"}},
      "The nodes run in the background. To use the cluster, set VORTEX_CONFIG or --config to DIR/client.json. They "
      "also\n"
      "serve S3 and plain HTTP, 1000 ports above their own: '. DIR/s3.env' sets the variables for S3 clients.\n"
      "Options after -- are passed to every vortex-node.");
  return {start,
          dev_command("dev status", "list the nodes of the test cluster", dev_status),
          node_command("dev kill", "kill a local node or machine with SIGKILL", &Cluster::kill),
          node_command("dev stop", "stop a local node or machine gracefully", &Cluster::stop),
          node_command("dev start", "start a stopped local node or machine", &Cluster::start),
          dev_command("dev add", "add a local node, or a machine with its disks", add),
          dev_command("dev down", "stop the test cluster and delete its data", down)};
}

}  // namespace vnetfs
