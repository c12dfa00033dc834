// Reads any bytes as machine.json, as disk.json, as a value of --data or --peers, and as lines of the environment.
#include <algorithm>
#include <sstream>

#include "base/check.h"
#include "base/settings.h"
#include "node/options.h"
#include "tools/vortex-node/disk_access.h"

using namespace vnetfs;

namespace {

// Peers compare their lists, so the order and the default port must not matter.
void read_peers(const std::string& text) {
  if (node::parse_peers_secret(text).ok())
    CHECK(*node::parse_peers_secret(text) == *node::parse_peers_secret(text + "\n"));
  node::NodeOptions options;
  options.peers.list = text;
  const auto peers = node::peers_of(options);
  if (!peers.ok()) return;
  CHECK(peers->empty() == text.empty() && peers->size() <= node::PeerOptions::kPeersMax);
  CHECK(std::ranges::adjacent_find(*peers) == peers->end());
  options.peers.list.clear();
  for (const Address& peer : *peers) options.peers.list.insert(0, peer.to_string() + ",");
  CHECK(*node::peers_of(options) == *peers);
}

void read_variables(const std::string& text) {
  Settings::Variables variables;
  std::istringstream lines(text);
  for (std::string name, value; std::getline(lines, name, '=') && std::getline(lines, value);) variables[name] = value;
  node::NodeOptions options;
  options.data = "/data";
  Settings::List disks;
  Settings settings;
  settings.list("data", disks, "PATH", "disks");
  node::declare(settings, options);
  const std::vector<std::string> arguments = {"--replicas=5"};
  CHECK(settings.read_arguments(arguments).ok());
  const bool read = settings.read_environment(variables, "V_").ok();
  CHECK(options.replicas == 5);
  if (read && node::validate(options).ok()) CHECK(node::peers_of(options).ok());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(data, data + size);
  read_peers(text);
  read_variables(text);
  if (const auto disk = DiskSetting::parse(text); disk.ok()) CHECK(disk->path.starts_with('/'));
  if (const auto label = from_json_text<DiskLabel>(text))
    CHECK(from_json_text<DiskLabel>(to_json_text(*label))->id == label->id);
  auto list = from_json_text<DiskList>(text);
  if (!list) return 0;
  CHECK(from_json_text<DiskList>(to_json_text(*list)) == list);
  const auto entry = list->reserve({.path = "/mnt/a"}, 2);
  if (!entry.ok()) return 0;
  for (const std::size_t port : (*entry)->ports) CHECK(port < kMachinePortsMax);
  return 0;
}
