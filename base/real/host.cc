#include "base/real/host.h"

#include <sched.h>
#include <sys/utsname.h>

#include <algorithm>
#include <fstream>
#include <thread>

namespace vnetfs {

std::string host_name() {
  utsname names{};
  ::uname(&names);
  return names.nodename;
}

std::size_t usable_cores() {
  std::size_t cores = std::thread::hardware_concurrency();
  cpu_set_t allowed;
  if (::sched_getaffinity(0, sizeof(allowed), &allowed) == 0) cores = static_cast<std::size_t>(CPU_COUNT(&allowed));
  std::ifstream groups("/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    if (!line.starts_with("0::/")) continue;
    for (std::string group = "/cgroup" + line.substr(3); !group.empty(); group.resize(group.rfind('/'))) {
      std::ifstream limit("/sys/fs" + group + "/cpu.max");
      std::size_t quota = 0, period = 0;
      if (limit >> quota >> period && period > 0) cores = std::min(cores, (quota + period - 1) / period);
    }
  }
  return std::max<std::size_t>(cores, 1);
}

}  // namespace vnetfs
