#include "base/real/host.h"

#include <sched.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <thread>
#include <vector>

namespace vnetfs {

namespace {

// The directories of the control group of this process and of its ancestors.
std::vector<std::string> control_groups() {
  std::vector<std::string> directories;
  std::ifstream groups("/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    if (!line.starts_with("0::/")) continue;
    for (std::string group = "/cgroup" + line.substr(3); !group.empty(); group.resize(group.rfind('/')))
      directories.push_back("/sys/fs" + group);
  }
  return directories;
}

}  // namespace

std::string host_name() {
  utsname names{};
  ::uname(&names);
  return names.nodename;
}

std::size_t usable_cores() {
  std::size_t cores = std::thread::hardware_concurrency();
  cpu_set_t allowed;
  if (::sched_getaffinity(0, sizeof(allowed), &allowed) == 0) cores = static_cast<std::size_t>(CPU_COUNT(&allowed));
  for (const std::string& group : control_groups()) {
    std::ifstream limit(group + "/cpu.max");
    std::size_t quota = 0, period = 0;
    if (limit >> quota >> period && period > 0) cores = std::min(cores, (quota + period - 1) / period);
  }
  return std::max<std::size_t>(cores, 1);
}

std::size_t usable_memory() {
  auto memory = static_cast<std::size_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE));
  for (const std::string& group : control_groups()) {
    std::ifstream limit(group + "/memory.max");
    if (std::size_t bytes = 0; limit >> bytes) memory = std::min(memory, bytes);
  }
  // Linux leaves it to the process to respect this one.
  if (rlimit resident{}; ::getrlimit(RLIMIT_RSS, &resident) == 0)
    memory = std::min<std::size_t>(memory, resident.rlim_cur);
  return memory;
}

}  // namespace vnetfs
