#include "net/member_hosts.h"

#include <arpa/inet.h>

#include <array>

#include "base/bytes.h"

namespace vnetfs::net {

std::string host_key(const std::string& host) {
  std::array<std::uint8_t, sizeof(in6_addr)> bytes;
  std::string plain = host.substr(0, host.find('%'));  // without the zone
  if (inet_pton(AF_INET6, plain.c_str(), bytes.data()) != 1) return host;
  return to_hex(ByteView(bytes).first(8));
}

}  // namespace vnetfs::net
