#include "tools/vortex-node/own_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/in.h>

#include <array>

namespace vnetfs {

bool is_wildcard(const std::string& host) { return host.empty() || host == "0.0.0.0" || host == "::"; }

Address local_address(Address listen) {
  if (is_wildcard(listen.host)) listen.host = listen.host == "::" ? "::1" : "127.0.0.1";
  return listen;
}

std::string own_address() {
  std::string found = "127.0.0.1";
  ifaddrs* interfaces = nullptr;
  if (::getifaddrs(&interfaces) != 0) return found;
  for (ifaddrs* each = interfaces; each != nullptr; each = each->ifa_next) {
    if (each->ifa_addr == nullptr || each->ifa_addr->sa_family != AF_INET) continue;
    std::array<char, INET_ADDRSTRLEN> text{};
    const auto* address = reinterpret_cast<const sockaddr_in*>(each->ifa_addr);
    if ((ntohl(address->sin_addr.s_addr) >> IN_CLASSA_NSHIFT) == IN_LOOPBACKNET) continue;
    if (::inet_ntop(AF_INET, &address->sin_addr, text.data(), text.size()) == nullptr) continue;
    found = text.data();
    break;
  }
  ::freeifaddrs(interfaces);
  return found;
}

}  // namespace vnetfs
