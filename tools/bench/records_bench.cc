#include <jemalloc/jemalloc.h>

#include "base/endian.h"
#include "base/real/process_memory.h"
#include "tools/bench/bench.h"
#include "tools/bench/records_cluster.h"
#include "tools/bench/support.h"

namespace vnetfs::bench {

namespace {

constexpr Duration kTimeout = seconds(60);
constexpr std::size_t kInFlight = 256;
constexpr std::size_t kValue = 256;
constexpr std::size_t kSmallValue = 100;
constexpr std::size_t kPartitionKeys = 64;  // spread over the partitions
constexpr std::size_t kRecords = 1'000'000;
constexpr std::size_t kBatch = 64;
constexpr std::size_t kScansInFlight = 4;
constexpr std::uint32_t kIdleGroups = 256;
constexpr std::size_t kIdleNodes = 5;

Id partition_key_of(std::size_t number) {
  Id partition_key;
  store_le(partition_key.bytes.data(), static_cast<std::uint64_t>(number % kPartitionKeys));
  return partition_key;
}

dht::Key key_of(std::size_t number) {
  dht::Key key{.partition_key = partition_key_of(number)};
  key.name.resize(8);
  store_le(key.name.data(), static_cast<std::uint64_t>(number));
  return key;
}

// A client that repeats conditional puts, each requiring the version of the previous one.
Task<void> putter(dht::RecordsClient& client, std::size_t number, const Stopwatch& watch, double until,
                  std::vector<double>& microseconds, Status& failed) {
  dht::Version version = 0;
  while (watch.seconds() < until && failed.ok()) {
    dht::Batch batch;
    dht::Condition& condition = batch.conditions.emplace_back();
    condition.key = key_of(number);
    condition.version = version;
    dht::Write& write = batch.writes.emplace_back();
    write.key = key_of(number);
    write.value = ByteVector(kValue, 'v');
    Stopwatch one;
    auto put = co_await client.commit(std::move(batch), kTimeout);
    microseconds.push_back(one.seconds() * 1e6);
    if (!put.ok()) failed = put.error();
    if (put.ok() && !put->done) version = put->found ? put->found->version : 0;
    if (put.ok() && put->done) version = put->versions.front();
  }
}

Task<void> reader(dht::RecordsClient& client, std::size_t number, const Stopwatch& watch, double until,
                  std::uint64_t& count, Status& failed) {
  while (watch.seconds() < until && failed.ok()) {
    auto got = co_await client.get(key_of(number), kTimeout);
    if (!got.ok()) failed = got.error();
    ++count;
  }
}

Task<void> scanner(dht::RecordsClient& client, std::size_t key_number, const Stopwatch& watch, double until,
                   std::uint64_t& count, Status& failed) {
  ByteVector from;
  dht::ScanLimits limits{.records = 4000, .bytes = kMiB};
  while (watch.seconds() < until && failed.ok()) {
    auto page = co_await client.scan(partition_key_of(key_number), from, ByteVector(), limits, kTimeout);
    if (!page.ok()) failed = page.error();
    if (!page.ok()) break;
    count += page->records.size();
    from = std::move(page->next);
  }
}

Task<void> loader(dht::RecordsClient& client, std::size_t& next, std::size_t records, Status& failed) {
  while (next < records && failed.ok()) {
    dht::Batch batch;
    // All records have the same partition key, so that a batch is not a transaction.
    std::size_t key_number = next / kBatch;
    for (std::size_t i = 0; i < kBatch; ++i, ++next) {
      dht::Write& write = batch.writes.emplace_back();
      write.key = key_of(next);
      write.key.partition_key = partition_key_of(key_number);
      write.value = ByteVector(kSmallValue, 'v');
    }
    auto put = co_await client.commit(std::move(batch), kTimeout);
    if (!put.ok()) failed = put.error();
  }
}

Task<Result<double>> put_records(Env& env, dht::RecordsClient& client, double seconds_long,
                                 std::vector<double>& microseconds) {
  Status failed;
  Stopwatch watch;
  TaskGroup group(env.loop());
  for (std::size_t i = 0; i < kInFlight; ++i) group.spawn(putter(client, i, watch, seconds_long, microseconds, failed));
  co_await group.join();
  if (!failed.ok()) co_return failed.error();
  co_return static_cast<double>(microseconds.size()) / watch.seconds();
}

using Caller = Task<void> (*)(dht::RecordsClient&, std::size_t, const Stopwatch&, double, std::uint64_t&, Status&);

Task<Result<double>> repeat(Env& env, dht::RecordsClient& client, Caller caller, std::size_t in_flight,
                            double seconds_long) {
  Status failed;
  std::uint64_t count = 0;
  Stopwatch watch;
  TaskGroup group(env.loop());
  for (std::size_t i = 0; i < in_flight; ++i) group.spawn(caller(client, i, watch, seconds_long, count, failed));
  co_await group.join();
  if (!failed.ok()) co_return failed.error();
  co_return static_cast<double>(count) / watch.seconds();
}

Task<Result<double>> load_all(std::size_t records, Env& env, dht::RecordsClient& client) {
  Status failed;
  std::size_t next = 0;
  Stopwatch watch;
  TaskGroup group(env.loop());
  for (std::size_t i = 0; i < kInFlight / 4; ++i) group.spawn(loader(client, next, records, failed));
  co_await group.join();
  if (!failed.ok()) co_return failed.error();
  co_return static_cast<double>(records) / watch.seconds();
}

// Returns freed memory to the system first, as a node does by itself.
double used_bytes() {
  if (mallctl)
    mallctl(("arena." + std::to_string(MALLCTL_ARENAS_ALL) + ".purge").c_str(), nullptr, nullptr, nullptr, 0);
  return static_cast<double>(resident_bytes());
}

Row row_of(std::string workload, std::string unit, double ours, Goal goal) {
  return {.workload = std::move(workload), .unit = std::move(unit), .ours = ours, .goal = goal};
}

// Each measurement has a new client.
Measurement repeated(const RecordsCluster& cluster, Caller caller, std::size_t in_flight, double seconds_long) {
  auto work = [=](Env& env, dht::RecordsClient& client) {
    return repeat(env, client, caller, in_flight, seconds_long);
  };
  return [&cluster, work] { return BenchClient(cluster.targets()).run(work); };
}

Status add_operations(const Options& options, Report& report) {
  Scratch scratch(options.directory);
  RecordsClusterOptions about{.directory = scratch.path};
  ASSIGN_OR_RETURN(auto cluster, RecordsCluster::start(about));
  std::vector<double> microseconds;  // of the last round
  auto work = [&](Env& env, dht::RecordsClient& client) {
    microseconds.clear();
    return put_records(env, client, options.seconds, microseconds);
  };
  auto puts = [&] { return BenchClient(cluster->targets()).run(work); };
  ASSIGN_OR_RETURN(Row row, measure(options, "put-256B-256-in-flight", "puts/s", puts, Goal::at_least(60e3)));
  row.latency = latency_of(std::move(microseconds));
  report.rows.push_back(std::move(row));
  const Measurement reads = repeated(*cluster, reader, kInFlight, options.seconds);
  return report.add(measure(options, "get-by-lease-256-in-flight", "reads/s", reads, Goal::at_least(250e3)));
}

Status add_bulk(const Options& options, Report& report) {
  Scratch scratch(options.directory);
  RecordsClusterOptions about{.directory = scratch.path, .nodes = 1};
  ASSIGN_OR_RETURN(auto cluster, RecordsCluster::start(about));
  const std::size_t records = options.scaled(kRecords / kBatch) * kBatch;
  const double before = used_bytes();
  ASSIGN_OR_RETURN(double rate, BenchClient(cluster->targets()).run(std::bind_front(load_all, records)));
  report.rows.push_back(row_of("load-100B-one-node", "records/s", rate, Goal()));
  const Measurement scans = repeated(*cluster, scanner, kScansInFlight, options.seconds);
  RETURN_IF_ERROR(report.add(measure(options, "scan-100B", "records/s", scans, Goal::at_least(1e6))));
  const double bytes = (used_bytes() - before) / static_cast<double>(records);
  report.rows.push_back(row_of("memory-100B", "B/record", bytes, Goal::at_most(250)));
  cluster.reset();
  about.boot_epoch = 2;
  double opening = 0;
  ASSIGN_OR_RETURN(cluster, RecordsCluster::start(about, &opening));
  report.rows.push_back(row_of("restart-100B", "s", opening, Goal::at_most(3)));
  return Status();
}

Status add_idle(const Options& options, Report& report) {
  Scratch scratch(options.directory);
  const auto groups = static_cast<std::uint32_t>(options.scaled(kIdleGroups));
  RecordsClusterOptions about{.directory = scratch.path, .nodes = kIdleNodes, .partitions = groups};
  ASSIGN_OR_RETURN(auto cluster, RecordsCluster::start(about));
  std::this_thread::sleep_for(std::chrono::milliseconds(options.scaled(2000)));
  const double before = cpu_seconds();
  Stopwatch watch;
  std::this_thread::sleep_for(std::chrono::duration<double>(5 * options.seconds));
  const double share = 100 * (cpu_seconds() - before) / watch.seconds() / static_cast<double>(kIdleNodes);
  report.rows.push_back(row_of("idle-groups-5-nodes", "% of a core", share, Goal::at_most(1)));
  return Status();
}

}  // namespace

Status bench_records(const Options& options, Report& report) {
  if (options.wanted("put-256B-256-in-flight\nget-by-lease-256-in-flight"))
    RETURN_IF_ERROR(add_operations(options, report));
  if (options.wanted("load-100B-one-node\nscan-100B\nmemory-100B\nrestart-100B"))
    RETURN_IF_ERROR(add_bulk(options, report));
  if (options.wanted("idle-groups-5-nodes")) RETURN_IF_ERROR(add_idle(options, report));
  return Status();
}

}  // namespace vnetfs::bench
