#include "node/options.h"

#include <algorithm>
#include <bit>
#include <cctype>

#include "base/hash.h"
#include "node/model/schema/trash.h"

namespace vnetfs::node {

namespace {

Status check_zone(const std::string& zone) {
  if (zone.size() > net::NodeLocation::kNameMax)
    return Error(Code::bad_config, "must be at most " + std::to_string(net::NodeLocation::kNameMax) + " bytes");
  auto allowed = [](char c) { return c > ' ' && c < 127; };
  if (!std::ranges::all_of(zone, allowed))
    return Error(Code::bad_config, "must not contain spaces or control characters");
  return Status();
}

Result<std::vector<Address>> addresses_in(std::string_view text, bool needs_ports = true) {
  std::vector<Address> addresses;
  while (!text.empty()) {
    std::size_t end = std::min(text.find(','), text.size());
    std::string entry(text.substr(0, end));
    if (!needs_ports && (entry.ends_with(']') || !entry.contains(':'))) entry += ":" + std::to_string(kDefaultPort);
    ASSIGN_OR_RETURN(Address address, Address::parse(entry));
    addresses.push_back(std::move(address));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return addresses;
}

Status check_contact(const std::string& contact) {
  auto addresses = addresses_in(contact);
  return addresses.ok() ? Status() : Status(Error(Code::bad_config, std::string(addresses.error().message())));
}

Error wrong(const std::string& name, const std::string& why) {
  return Error(Code::bad_config, "setting \"" + name + "\": " + why);
}

}  // namespace

NodeOptions::NodeOptions() {
  listen.host = "0.0.0.0";
  listen.port = kDefaultPort;
}

std::string to_name(std::string text) {
  std::ranges::replace_if(
      text, [](unsigned char c) { return c > 127 || (!std::isalnum(c) && c != '.' && c != '_'); }, '-');
  return text;
}

Status check_name(const std::string& name, std::size_t bytes_max) {
  if (!name.empty() && name.size() <= bytes_max && name == to_name(name)) return Status();
  return Error(Code::bad_config, "must be 1 to " + std::to_string(bytes_max) + " letters, digits, '.', '_' or '-'");
}

std::string default_disk_name(std::string path) {
  constexpr std::string_view kGeneric[] = {"", ".", "..", "vortex", "data", "var", "lib", "srv", "mnt"};
  while (!path.empty()) {
    const std::size_t slash = path.rfind('/');
    const std::string last = path.substr(slash + 1);
    // Long names of devices end with the serial number.
    if (std::ranges::count(kGeneric, last) == 0)
      return to_name(last.substr(last.size() - std::min(last.size(), kDiskNameMax)));
    path.resize(slash == std::string::npos ? 0 : slash);
  }
  return "disk";
}

void declare(Settings& settings, NodeOptions& options) {
  settings.text("machine", options.location.machine,
                "name of this machine; copies are placed on different machines (default: the host name)",
                [](const std::string& name) { return check_name(name, net::NodeLocation::kNameMax); });
  settings.path("meta-dir", options.meta_dir, "DIR", "directory for metadata, to keep it on another disk");
  settings.flag("create", options.create, "create a new cluster; only on the command line");
  settings.path("join", options.join, "FILE", "join a cluster: file with a join token, or - for standard input");
  settings.text("peers", options.peers.list,
                "form one cluster with these comma-separated HOST[:PORT]; the same on all nodes");
  settings.path("cluster-secret-file", options.peers.secret_file, "FILE",
                "admit nodes that have the same secret; required for --peers");
  settings.flag("new-root-key", options.new_root_key,
                "write a new access key with all rights to root.key in the data directory");
  settings.flag("accept-old-data", options.accept_old_data,
                "continue although most disks were restored to earlier states, or the end of the log is unreadable");
  settings.flag("allow-unencrypted", options.encryption.allow_unencrypted,
                "despite an encryption key, run nodes that were created without one; new disks are encrypted");
  settings.address("listen", options.listen, "address to listen on");
  settings.address("advertise", options.advertise, "address for other nodes, if it differs from --listen");
  settings.choice("topology", options.topology,
                  {{"all-to-all", dht::Topology::all_to_all}, {"ring", dht::Topology::ring}},
                  "which nodes exchange heartbeats; with --create");
  settings.choice("transport", options.transport, {{"tls", net::Transport::tls}, {"plain", net::Transport::plain}},
                  "use plain only in a trusted network");
  settings.text("contact", options.contact, "comma-separated members to contact if all known addresses have changed",
                &check_contact);
  settings.text("zone", options.location.zone, "failure domain, such as a rack; copies are placed in different zones",
                &check_zone);
  settings.size("capacity", options.capacity, 0, std::uint64_t(1) << 60,
                "space for chunks, small files and metadata; 0 means the whole disk");
  settings.size("metadata-memory", options.metadata_memory, 16 * kMiB, std::uint64_t(1) << 44,
                "memory for buffering and caching metadata, at least 16MiB, divided among the nodes of the machine; "
                "the index of chunks may "
                "take as much again, at 40 bytes for each");
  settings.number("partitions", options.partitions, 1, dht::kPartitionsMax,
                  "number of metadata partitions, a power of two; with --create");
  settings.number("replicas", options.replicas, 1, kGroupSizeMax, "copies of all data, an odd number; with --create");
  settings.number("min-replicas", options.min_replicas, 1, kGroupSizeMax,
                  "durable copies required before a store is acknowledged; with --create");
  settings.size("inline-max", options.inline_max, 0, kInlineMax,
                "store files up to this size inside the metadata; with --create");
  settings.duration("heartbeat", options.heartbeat, dht::kHeartbeatMin, dht::kHeartbeatMax,
                    "heartbeat interval; with --create");
  settings.duration("rereplicate-after", options.rereplicate_after, seconds(1), std::chrono::hours(24 * 30),
                    "re-replicate a dead node's data after this time; the same on all nodes");
  settings.duration("reclaim-grace", options.reclaim_grace, seconds(1), std::chrono::hours(24 * 30),
                    "keep deleted data for this time before its space is reclaimed");
  settings.duration("trash", options.trash, Duration(0), kTrashTimeMax,
                    "keep removed files for this time where no policy says otherwise; the same on all nodes");
}

Result<std::vector<Address>> peers_of(const NodeOptions& options) {
  auto peers = addresses_in(options.peers.list, false);
  if (!peers.ok()) return wrong("peers", std::string(peers.error().message()));
  if (peers->size() > PeerOptions::kPeersMax)
    return wrong("peers", "at most " + std::to_string(PeerOptions::kPeersMax) + "; other nodes need not be listed");
  for (const Address& peer : *peers) {
    if (peer.host.empty() || peer.host.contains(' ') || peer.port == 0)
      return wrong("peers", "\"" + peer.to_string() + "\" is not the address of a node");
    if (std::ranges::count(*peers, peer) > 1) return wrong("peers", peer.to_string() + " is given twice");
  }
  std::ranges::sort(*peers);
  return peers;
}

Result<net::Secret> parse_peers_secret(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  text = text.substr(0, text.find_last_not_of(kSpace) + 1);
  if (text.size() < PeerOptions::kSecretBytesMin)
    return wrong("cluster-secret-file", "the secret must have at least " +
                                            std::to_string(PeerOptions::kSecretBytesMin) +
                                            " random characters; create one with 'openssl rand -hex 32'");
  return *net::Secret::from_bytes(hmac_sha256(as_bytes(text), as_bytes("vortex peers secret")).bytes);
}

Result<std::vector<Address>> contacts_of(const NodeOptions& options) {
  ASSIGN_OR_RETURN(std::vector<Address> contacts, addresses_in(options.contact));
  ASSIGN_OR_RETURN(const std::vector<Address> peers, peers_of(options));
  contacts.insert(contacts.end(), peers.begin(), peers.end());
  return contacts;
}

Status validate(const NodeOptions& options) {
  if (options.data.empty()) return wrong("data", "a data directory is required");
  if (options.create && !options.join.empty()) return wrong("join", "cannot be combined with \"create\"");
  if (!std::has_single_bit(options.partitions)) return wrong("partitions", "must be a power of two");
  ASSIGN_OR_RETURN(const std::vector<Address> peers, peers_of(options));
  if (!peers.empty() && options.create) return wrong("peers", "cannot be combined with \"create\"");
  if (!peers.empty() && options.peers.secret_file.empty() && !options.peers.secret)
    return wrong("peers", "requires \"cluster-secret-file\"");
  if (options.replicas % 2 == 0) return wrong("replicas", "must be odd");
  if (options.min_replicas > options.replicas) return wrong("min-replicas", "must not exceed \"replicas\"");
  if (options.rereplicate_after < 10 * options.heartbeat)
    return wrong("rereplicate-after", "must be at least ten times \"heartbeat\"");
  if (!options.advertise.host.empty() && options.advertise.port == 0)
    return wrong("advertise", "the port must not be 0");
  if (options.advertise.host == "0.0.0.0")
    return wrong("advertise", "name the host at which other nodes reach this one");
  return Status();
}

}  // namespace vnetfs::node
