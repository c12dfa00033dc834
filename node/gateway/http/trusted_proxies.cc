#include "node/gateway/http/trusted_proxies.h"

#include <arpa/inet.h>

#include <algorithm>

#include "base/network.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

// A proxy appends to the list of the client, or adds another line.
std::vector<std::string_view> forwarded_list(const HttpRequest& request, std::string_view name) {
  std::vector<std::string_view> items;
  for (const HttpField& field : request.headers) {
    if (field.name != name) continue;
    for (std::string_view rest = field.value; !rest.empty();) items.push_back(trimmed(take_until(rest, ',')));
  }
  return items;
}

// Without a port, and spelled like the address of a peer.
std::string forwarded_address(std::string_view text) {
  if (text.starts_with('[')) {
    text = text.substr(1, text.find(']') - 1);
  } else if (std::ranges::count(text, ':') == 1) {
    text = text.substr(0, text.find(':'));
  }
  const auto host = node::IpNetwork::parse(std::string(text));
  if (!host || text.contains('/')) return "0.0.0.0";
  char buffer[INET6_ADDRSTRLEN];
  const std::string spelled = inet_ntop(AF_INET6, host->address.data(), buffer, sizeof(buffer));
  constexpr std::string_view kMapped = "::ffff:";
  const bool is_ipv4 = spelled.starts_with(kMapped) && spelled.contains('.');
  return is_ipv4 ? spelled.substr(kMapped.size()) : spelled;
}

}  // namespace

Result<TrustedProxies> TrustedProxies::parse(std::string_view networks) {
  TrustedProxies proxies;
  while (!networks.empty()) {
    const std::string text(trimmed(take_until(networks, ',')));
    const auto network = node::IpNetwork::parse(text);
    if (!network) return Error(Code::bad_config, "\"" + text + "\" is not an IP address or a network like 10.0.0.0/24");
    proxies.networks_.push_back(*network);
  }
  return proxies;
}

bool TrustedProxies::contains(const std::string& address) const {
  if (networks_.empty()) return false;
  const auto host = node::IpNetwork::parse(address);
  return host && std::ranges::any_of(networks_, [&host](const auto& network) { return network.contains(*host); });
}

RequestOrigin TrustedProxies::origin_of(const HttpRequest& request, RequestOrigin peer) const {
  RequestOrigin origin = std::move(peer);
  origin.forwarded = contains(origin.address);
  if (origin.forwarded || Address{origin.address}.is_loopback()) {
    const auto protocols = forwarded_list(request, "x-forwarded-proto");
    auto is_https = [](std::string_view protocol) { return lower_case(protocol) == "https"; };
    if (!protocols.empty()) origin.uses_tls = std::ranges::all_of(protocols, is_https);
  }
  if (!origin.forwarded) return origin;
  // Each hop names the one before it. The client can write anything in front of its own address.
  for (auto hops = forwarded_list(request, "x-forwarded-for"); !hops.empty() && contains(origin.address);
       hops.pop_back())
    origin.address = forwarded_address(hops.back());
  return origin;
}

}  // namespace vnetfs::gateway
