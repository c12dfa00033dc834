#include "tools/remote/load.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <fstream>
#include <sstream>

#include "base/join_or_cancel.h"
#include "base/task_group.h"

namespace vnetfs::remote {

namespace {

constexpr std::uint64_t kStampDistance = 4 * kKiB;
constexpr std::uint64_t kLoadClientsMax = 4096;

// Calls `visit(index, value)` for the bytes of stamps among the `size` bytes from `offset` on.
template <class Visit>
void visit_stamps(std::uint64_t file, std::uint64_t offset, std::size_t size, Visit visit) {
  for (std::uint64_t block = offset - offset % kStampDistance; block < offset + size; block += kStampDistance) {
    const std::uint64_t stamp = file ^ (block * 0x9e3779b97f4a7c15u);
    for (std::uint64_t at = std::max(block, offset); at < std::min(block + sizeof stamp, offset + size); ++at)
      visit(at - offset, static_cast<std::uint8_t>(stamp >> 8 * (at - block)));
  }
}

double processor_time_of(int pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/stat");
  std::string line;
  std::getline(file, line);
  // The fields follow the name, which ends at the last parenthesis.
  std::istringstream rest(line.substr(std::min(line.rfind(')') + 1, line.size())));
  std::string skipped;
  for (int i = 0; i < 11; ++i) rest >> skipped;
  double user = 0, system = 0;
  rest >> user >> system;
  return (user + system) / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

double own_processor_time() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  auto seconds_of = [](const timeval& time) { return double(time.tv_sec) + double(time.tv_usec) / 1e6; };
  return seconds_of(usage.ru_utime) + seconds_of(usage.ru_stime);
}

double sum_of(const std::vector<int>& nodes) {
  double sum = 0;
  for (int pid : nodes) sum += processor_time_of(pid);
  return sum;
}

}  // namespace

std::uint64_t scrambled(std::uint64_t number) {
  std::uint64_t drawn = (number + 1) * 0x9e3779b97f4a7c15u;
  drawn = (drawn ^ drawn >> 30) * 0xbf58476d1ce4e5b9u;
  return drawn ^ drawn >> 27;
}

void Pattern::fill(MutableBytes into, std::uint64_t file, std::uint64_t offset, std::uint64_t shift) const {
  for (std::size_t done = 0; done < into.size();) {
    const std::size_t from = (shift + offset + done) % kSize, size = std::min(into.size() - done, kSize - from);
    std::copy_n(bytes_.data() + from, size, into.data() + done);
    done += size;
  }
  visit_stamps(file, offset, into.size(), [into](std::size_t index, std::uint8_t value) { into[index] = value; });
}

bool Pattern::has_stamps(ByteView bytes, std::uint64_t file, std::uint64_t offset) {
  bool same = true;
  visit_stamps(file, offset, bytes.size(),
               [&](std::size_t index, std::uint8_t value) { same &= bytes[index] == value; });
  return same;
}

Load::Load(Env& env, LoadOptions options, std::uint64_t default_clients)
    : env_(env),
      options_(std::move(options)),
      clients_(std::clamp<std::uint64_t>(options_.clients.value_or(default_clients), 1, kLoadClientsMax)) {}

Task<void> Load::work(const Operation& operation, std::uint64_t count, std::size_t client, Status& status) {
  while (status.ok() && next_ < count) {
    const Instant begun = env_.now();
    if (begun_ && options_.seconds && to_seconds(begun - *begun_) >= *options_.seconds) co_return;
    Status done = co_await operation(next_++, client);
    if (!done.ok() && status.ok()) status = std::move(done);
    if (begun_) latencies_.push_back(to_seconds(env_.now() - begun) * 1e3);
  }
}

Task<Status> Load::run(Operation operation, std::uint64_t count, std::uint64_t clients) {
  next_ = 0;
  Status status;
  TaskGroup workers(env_.loop());
  for (std::size_t client = 0; client < clients; ++client) workers.spawn(work(operation, count, client, status));
  co_await join_or_cancel(workers);
  co_return status;
}

Task<Result<WorkloadRun>> Load::measure(Operation operation, std::uint64_t count) {
  bytes_ = 0;
  entries_.reset();
  latencies_.clear();
  const double client_before = own_processor_time(), nodes_before = sum_of(options_.nodes);
  begun_ = env_.now();
  Status status = co_await run(std::move(operation), count, clients_);
  WorkloadRun figures{options_.workload, clients_, bytes_, entries_.value_or(latencies_.size())};
  figures.seconds = to_seconds(env_.now() - *begun_);
  figures.client_cpu_s = own_processor_time() - client_before;
  figures.nodes_cpu_s = sum_of(options_.nodes) - nodes_before;
  begun_.reset();
  CO_RETURN_IF_ERROR(std::move(status));
  std::sort(latencies_.begin(), latencies_.end());
  auto share = [this](double part) {
    if (latencies_.empty()) return 0.0;
    auto rank = static_cast<std::size_t>(std::ceil(part * static_cast<double>(latencies_.size())));
    return latencies_[std::clamp<std::size_t>(rank, 1, latencies_.size()) - 1];
  };
  figures.p50_ms = share(0.5);
  figures.p90_ms = share(0.9);
  figures.p99_ms = share(0.99);
  figures.max_ms = share(1);
  co_return figures;
}

}  // namespace vnetfs::remote
