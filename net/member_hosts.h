// Hosts of known members, to estimate whether a new connection comes from a member before it has authenticated.
#pragma once

#include <string>

#include "base/lru_cache.h"
#include "net/limits.h"

namespace vnetfs::net {

// The part of an address that its owner cannot choose freely: of IPv6 the first 64 bits.
std::string host_key(const std::string& host);

// At most kMemberHostsMax hosts; the least recently seen is removed first.
class MemberHosts {
 public:
  void add(const std::string& host) { entries_.put(host_key(host), true); }
  bool contains(const std::string& key) const { return entries_.contains(key); }

 private:
  LruCache<std::string, bool> entries_{kMemberHostsMax};
};

}  // namespace vnetfs::net
