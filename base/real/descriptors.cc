#include "base/real/descriptors.h"

#include <dirent.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "base/check.h"

namespace vnetfs {

namespace {
rlimit descriptor_limit() {
  rlimit limit{};
  CHECK(::getrlimit(RLIMIT_NOFILE, &limit) == 0);
  return limit;
}
}  // namespace

std::size_t descriptors_max() { return descriptor_limit().rlim_cur; }

std::size_t raise_descriptors_max(std::size_t wanted) {
  rlimit limit = descriptor_limit();
  rlim_t possible = std::min<rlim_t>(wanted, limit.rlim_max);
  if (possible <= limit.rlim_cur) return limit.rlim_cur;
  limit.rlim_cur = possible;
  // Not permitted: the limit is unchanged.
  if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) return descriptors_max();
  return possible;
}

void release_network_sockets() {
  DIR* all = ::opendir("/proc/self/fd");
  if (all == nullptr) return;
  while (const dirent* entry = ::readdir(all)) {
    const int descriptor = std::atoi(entry->d_name);
    int domain = 0;
    socklen_t size = sizeof domain;
    ::getsockopt(descriptor, SOL_SOCKET, SO_DOMAIN, &domain, &size);
    // Other threads still use the number, so it must not become free.
    if (domain == AF_INET || domain == AF_INET6) ::dup2(::dirfd(all), descriptor);
  }
  ::closedir(all);
}

}  // namespace vnetfs
