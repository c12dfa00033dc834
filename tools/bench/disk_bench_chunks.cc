#include <fcntl.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/endian.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/real/runner.h"
#include "base/result.h"
#include "tools/bench/bench.h"
#include "tools/bench/support.h"
#include "wal/device/device_disk.h"
#include "wal/value_store/store.h"

namespace vnetfs::bench {

namespace {

constexpr std::size_t kLarge = 4 * kMiB;
constexpr std::size_t kSmall = 4 * kKiB;
constexpr std::uint64_t kManyChunks = 2'000'000;

enum class LoadKind {
  nothing,               // only open the store
  put,                   // `count` new chunks and one sync at the end
  get_in_order,          // each chunk once, in the order they were stored
  get_at_random,         // a multiple of `count`
  mixed_over_half_dead,  // puts and gets with pauses, after half of the chunks were erased
};

struct ChunkLoad {
  std::string directory;
  std::uint64_t count = 0;       // chunks
  std::size_t size = 0;          // of each
  std::size_t clients = 1;       // concurrent operations
  double seconds = 0;            // of the mixed load
  bool reclaim = false;          // reclaim space at full speed at the same time
  std::string copy_before_stop;  // copy the files there before the shutdown, as a kill would leave them
  std::string device;            // holds the segments, unless it is empty
};

struct LoadResult {
  double open_seconds = 0;
  double seconds = 0;      // without opening and closing the store
  double cpu_seconds = 0;  // of all threads in that time
  std::uint64_t operations = 0;
  std::uint64_t chunks = 0, index_bytes = 0, reclaimed = 0;
  std::vector<double> latencies_us;
};

using wal::device::DeviceDisk;
using wal::values::ValueStore;

Id id_of(std::uint64_t n) {
  std::uint8_t bytes[8];
  store_le(bytes, n);
  return sha256(bytes);
}

// State shared by the clients of one workload.
struct Work {
  Work(Env& e, ValueStore& s, const ChunkLoad& l) : env(e), store(s), load(l), bytes(Buffer::allocate(l.size)) {
    std::ranges::fill(bytes.writable(), std::uint8_t(0x5A));
  }
  Env& env;
  ValueStore& store;
  const ChunkLoad& load;
  Buffer bytes;
  std::vector<Id> ids;
  std::uint64_t next = 0, end = 0;
  std::uint64_t operations = 0;
  bool stopping = false;
  Status status;
  std::vector<double> latencies_us;

  template <class T>
  bool good(const Result<T>& result) {
    if (!result.ok() && status.ok()) status = result.error();
    return result.ok();
  }
};

Task<void> put_all(Work& work) {
  while (work.next < work.end && work.status.ok()) {
    const Id id = work.ids[work.next++];
    auto put = co_await work.store.put(id, work.bytes);
    if (work.good(put)) ++work.operations;
  }
}

Task<void> get_all(Work& work) {
  while (work.next < work.end && work.status.ok()) {
    const Id id = work.ids[work.next++ % work.ids.size()];
    auto chunk = co_await work.store.get(id);
    if (work.good(chunk)) ++work.operations;
  }
}

Task<void> act_as_client(Work& work, std::uint64_t seed) {
  std::uint64_t dice = seed;
  while (!work.stopping && work.status.ok()) {
    dice = dice * 6364136223846793005u + 1442695040888963407u;
    const std::uint64_t what = dice >> 33;
    Stopwatch watch;
    if (what % 2 == 0) {
      const Id id = work.ids[(what / 4 % (work.ids.size() / 2)) * 2 + 1];  // the half that was not erased
      auto chunk = co_await work.store.get(id);
      work.good(chunk);
    } else {
      const Id id = id_of((std::uint64_t(1) << 40) + work.next++);
      auto put = co_await work.store.put(id, work.bytes);
      work.good(put);
    }
    work.latencies_us.push_back(watch.seconds() * 1e6);
    ++work.operations;
    auto slept = co_await sleep_for(work.env, microseconds(200));
    work.good(slept);
  }
}

Task<void> erase_half(Work& work) {
  wal::values::CopyNumber all(work.store.epoch(), wal::values::CopyNumber::kSequenceMax);
  for (;;) {
    const std::uint64_t n = work.next;
    if (n >= work.ids.size() || !work.status.ok()) co_return;
    work.next += 2;
    auto erased = co_await work.store.erase(work.ids[n], all);
    work.good(erased);
  }
}

// Repeated, since a single pass may be too short to measure, or begin before the segments are sealed.
Task<void> reclaim(Work& work) {
  const Instant deadline = work.env.now() + seconds(60);
  auto awaits_first = [&] { return work.store.stats().reclaimed_segments == 0 && work.env.now() < deadline; };
  while ((!work.stopping || awaits_first()) && work.status.ok()) {
    auto report = co_await work.store.reclaim();
    work.good(report);
    auto slept = co_await sleep_for(work.env, milliseconds(1));
    work.good(slept);
  }
}

Task<void> run_clients(Work& work, Task<void> (*client)(Work&), std::size_t clients) {
  TaskGroup group(work.env.loop());
  for (std::size_t i = 0; i < clients; ++i) group.spawn(client(work));
  co_await group.join();
}

Task<Status> fill_and_erase_half(Work& work) {
  work.end = work.ids.size();
  co_await run_clients(work, put_all, 64);
  CO_RETURN_IF_ERROR(co_await work.store.sync());
  work.next = 0;
  co_await run_clients(work, erase_half, 256);
  work.store.seal_segments();
  work.next = 0;
  work.operations = 0;
  co_return work.status;
}

Task<Status> mixed(Work& work, double seconds) {
  CO_RETURN_IF_ERROR(co_await fill_and_erase_half(work));
  TaskGroup group(work.env.loop());
  for (std::size_t i = 0; i < work.load.clients; ++i) group.spawn(act_as_client(work, i + 1));
  if (work.load.reclaim) group.spawn(reclaim(work));
  auto duration = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
  Status slept = co_await sleep_for(work.env, duration);
  work.stopping = true;
  co_await group.join();
  if (!slept.ok()) co_return slept;
  co_return work.status;
}

Task<Status> work_on(Env& env, ValueStore& store, LoadKind kind, const ChunkLoad& load, LoadResult& result) {
  Work work(env, store, load);
  for (std::uint64_t n = 0; kind != LoadKind::nothing && n < load.count; ++n) work.ids.push_back(id_of(n));
  work.end = load.count;
  Stopwatch watch;
  const double cpu = cpu_seconds();
  switch (kind) {
    case LoadKind::nothing:
      break;
    case LoadKind::put: {
      co_await run_clients(work, put_all, load.clients);
      Status synced = co_await store.sync();
      work.good(synced);
      break;
    }
    case LoadKind::get_in_order:
      co_await run_clients(work, get_all, load.clients);
      break;
    case LoadKind::get_at_random:
      work.end = 4 * load.count;
      std::sort(work.ids.begin(), work.ids.end());
      co_await run_clients(work, get_all, load.clients);
      break;
    case LoadKind::mixed_over_half_dead:
      work.status = co_await mixed(work, load.seconds);
      break;
  }
  result.seconds = watch.seconds();
  result.cpu_seconds = cpu_seconds() - cpu;
  result.operations = work.operations;
  result.latencies_us = std::move(work.latencies_us);
  co_return work.status;
}

Task<Result<LoadResult>> open_and_work(Env& env, LoadKind kind, const ChunkLoad& load) {
  LoadResult result;
  wal::values::ValueStoreOptions options;
  options.reclaim_bytes_per_second = 0;
  options.background = kind == LoadKind::put || kind == LoadKind::nothing;
  if (kind == LoadKind::mixed_over_half_dead) options.segment_bytes = 16 * kMiB;
  Stopwatch opening;
  CO_ASSIGN_OR_RETURN(auto store, co_await ValueStore::open(env, load.directory, options));
  result.open_seconds = opening.seconds();
  Status status = co_await work_on(env, *store, kind, load, result);
  result.chunks = store->stats().values;
  result.index_bytes = store->stats().index_bytes;
  result.reclaimed = store->stats().reclaimed_segments;
  if (!load.copy_before_stop.empty()) {
    constexpr auto kAll = std::filesystem::copy_options::recursive | std::filesystem::copy_options::overwrite_existing;
    std::error_code renamed;  // by a checkpoint, which cannot take a second step while this blocks the loop
    std::filesystem::copy(load.directory, load.copy_before_stop, kAll, renamed);
    if (renamed) std::filesystem::copy(load.directory, load.copy_before_stop, kAll);
  }
  Status stopped = co_await store->stop();
  CO_RETURN_IF_ERROR(status);
  CO_RETURN_IF_ERROR(stopped);
  co_return result;
}

// Refuses a device that a node has ever used, so that all its segments come from a benchmark.
Task<Result<std::unique_ptr<DeviceDisk>>> attach_unused(Env& env, const ChunkLoad& load) {
  CO_ASSIGN_OR_RETURN(auto disk,
                      co_await DeviceDisk::attach(env, load.device, load.directory, DeviceDisk::Access::read_write));
  if (disk->table().starts() == 0) co_return std::move(disk);
  co_return Error(Code::in_use, load.device + " belongs to a node; measure a device before its first use");
}

Task<Status> clear_device(Env& env, const ChunkLoad& load) {
  CO_ASSIGN_OR_RETURN(auto disk, co_await attach_unused(env, load));
  wal::device::SlotTable& table = disk->table();
  while (!table.segments().empty()) table.remove(table.segments().begin()->first);
  co_return co_await table.commit();
}

Status remove_store(const ChunkLoad& load) {
  remove_directory(load.directory);
  if (load.device.empty()) return Status();
  Runner runner(quiet());
  return run_task(runner, clear_device(runner.env(), load));
}

// The kernel drops the cache of a device when it is closed.
Task<Result<LoadResult>> attach_and_work(Env& env, LoadKind kind, const ChunkLoad& load) {
  if (load.device.empty()) co_return co_await open_and_work(env, kind, load);
  CO_ASSIGN_OR_RETURN(auto disk, co_await attach_unused(env, load));
  co_return co_await open_and_work(disk->env(), kind, load);
}

// Runs on the calling thread, with its own event loop.
Result<LoadResult> run_load(LoadKind kind, const ChunkLoad& load) {
  Runner runner(quiet());
  return run_task(runner, attach_and_work(runner.env(), kind, load));
}

// Drops the page cache of the files, so that reads go to the disk.
void forget_cached(const std::string& directory) {
  std::error_code error;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory, error)) {
    if (!entry.is_regular_file()) continue;
    int file = ::open(entry.path().c_str(), O_RDONLY | O_CLOEXEC);
    if (file < 0) continue;
    ::fdatasync(file);
    ::posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    ::close(file);
  }
}

// --- baseline ---

Result<double> raw_write(const std::string& path, std::uint64_t bytes) {
  ByteVector block(kLarge, 0x5A);
  const Descriptor file(::open(path.c_str(), O_CREAT | O_TRUNC | O_RDWR | O_CLOEXEC, 0600));
  if (!file.valid()) return system_failure(path);
  Stopwatch watch;
  bool good = true;
  for (std::uint64_t at = 0; good && at < bytes; at += kLarge)
    good = ::pwrite(file.get(), block.data(), kLarge, static_cast<off_t>(at)) == static_cast<ssize_t>(kLarge);
  good = good && ::fdatasync(file.get()) == 0;
  if (!good) return system_failure(path);
  return double(bytes) / 1e6 / watch.seconds();
}

Result<double> raw_read(const std::string& path, std::uint64_t bytes) {
  ByteVector block(kLarge);
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return system_failure(path);
  ::posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
  Stopwatch watch;
  bool good = true;
  for (std::uint64_t at = 0; good && at < bytes; at += kLarge)
    good = ::pread(file.get(), block.data(), kLarge, static_cast<off_t>(at)) == static_cast<ssize_t>(kLarge);
  if (!good) return system_failure(path);
  return double(bytes) / 1e6 / watch.seconds();
}

// Appends batches of 256 chunks to a file.
Result<double> raw_small_writes(const std::string& path, std::uint64_t count) {
  constexpr std::size_t kBatch = 256;
  ByteVector block(kSmall, 0x5A);
  std::vector<iovec> pieces(kBatch);
  for (iovec& piece : pieces) piece = iovec{block.data(), block.size()};
  const Descriptor file(::open(path.c_str(), O_CREAT | O_TRUNC | O_RDWR | O_CLOEXEC, 0600));
  if (!file.valid()) return system_failure(path);
  bool good = true;
  const double begin = cpu_seconds(CLOCK_THREAD_CPUTIME_ID);
  for (std::uint64_t at = 0; good && at < count; at += kBatch)
    good = ::pwritev(file.get(), pieces.data(), kBatch, static_cast<off_t>(at * kSmall)) == ssize_t(kBatch * kSmall);
  if (!good) return system_failure(path);
  return double(count) / (cpu_seconds(CLOCK_THREAD_CPUTIME_ID) - begin);
}

// Random reads from that file.
Result<double> raw_small_reads(const std::string& path, std::uint64_t count) {
  ByteVector block(kSmall);
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) return system_failure(path);
  bool good = true;
  std::uint64_t dice = 1;
  const double begin = cpu_seconds(CLOCK_THREAD_CPUTIME_ID);
  for (std::uint64_t i = 0; good && i < 4 * count; ++i) {
    dice = dice * 6364136223846793005u + 1442695040888963407u;
    const auto offset = static_cast<off_t>((dice >> 33) % count * kSmall);
    good = ::pread(file.get(), block.data(), kSmall, offset) == ssize_t(kSmall);
  }
  if (!good) return system_failure(path);
  return double(4 * count) / (cpu_seconds(CLOCK_THREAD_CPUTIME_ID) - begin);
}

// --- rows ---

Status add_large_chunks(const Options& options, Report& report) {
  const Scratch scratch(options.directory);
  const std::string directory = scratch.path + "/chunks", file = directory + ".raw";
  const std::uint64_t bytes = options.scaled(256) * kLarge;
  ChunkLoad load{
      .directory = directory, .count = bytes / kLarge, .size = kLarge, .clients = 4, .device = options.device};
  auto write = [&]() -> Result<double> {
    RETURN_IF_ERROR(remove_store(load));
    ASSIGN_OR_RETURN(LoadResult result, run_load(LoadKind::put, load));
    return double(bytes) / 1e6 / result.seconds;
  };
  auto raw_w = [&] { return raw_write(file, bytes); };
  auto read = [&]() -> Result<double> {
    forget_cached(directory);
    ASSIGN_OR_RETURN(LoadResult result, run_load(LoadKind::get_in_order, load));
    return double(bytes) / 1e6 / result.seconds;
  };
  auto raw_r = [&] { return raw_read(file, bytes); };
  const Goal goal = Goal::ratio_at_least(0.9);
  Status added = report.add(compare(options, "chunks 4 MiB, put and one sync", "MB/s", write, raw_w, goal));
  if (added.ok()) added = report.add(compare(options, "chunks 4 MiB, get", "MB/s", read, raw_r, goal));
  const Status removed = remove_store(load);
  return added.ok() ? removed : added;
}

// Operations per second of processor time of all threads, which other programs do not affect.
Status add_small_chunks(const Options& options, Report& report) {
  const Scratch scratch(kMemoryDirectory);
  const std::string directory = scratch.path + "/chunks";
  const auto count = static_cast<std::uint64_t>(std::max(0.01, options.seconds) * 100'000);
  ChunkLoad load{.directory = directory, .count = count, .size = kSmall, .clients = 256};
  auto put = [&]() -> Result<double> {
    remove_directory(directory);
    ASSIGN_OR_RETURN(LoadResult result, run_load(LoadKind::put, load));
    return double(load.count) / result.cpu_seconds;
  };
  auto get = [&]() -> Result<double> {
    ASSIGN_OR_RETURN(LoadResult result, run_load(LoadKind::get_at_random, load));
    return double(result.operations) / result.cpu_seconds;
  };
  auto raw_put = [&] { return raw_small_writes(directory + ".raw", load.count); };
  auto raw_get = [&] { return raw_small_reads(directory + ".raw", load.count); };
  RETURN_IF_ERROR(
      report.add(compare(options, "chunks 4 KiB, put, memory", "puts/core s", put, raw_put, Goal::at_least(150'000))));
  load.clients = 16;
  return report.add(
      compare(options, "chunks 4 KiB, warm get, memory", "gets/core s", get, raw_get, Goal::at_least(400'000)));
}

Status add_restart(const Options& options, Report& report) {
  const Scratch scratch(options.directory);
  const std::string directory = scratch.path + "/chunks", killed = directory + "-killed";
  const std::uint64_t count = options.scaled(kManyChunks);
  ChunkLoad load{.directory = directory, .count = count, .size = 100, .clients = 512, .copy_before_stop = killed};
  ASSIGN_OR_RETURN(LoadResult filled, run_load(LoadKind::put, load));
  const double bytes = double(filled.index_bytes) / double(count);
  report.rows.push_back({.workload = "chunks, index", .unit = "bytes/chunk", .ours = bytes, .goal = Goal::at_most(48)});
  auto open = [&](const std::string& which) -> Result<double> {
    forget_cached(which);
    const ChunkLoad opening{.directory = which, .size = load.size};
    ASSIGN_OR_RETURN(LoadResult result, run_load(LoadKind::nothing, opening));
    if (result.chunks != count) return Error(Code::failed, "some chunks are missing after the restart");
    return result.open_seconds;
  };
  auto orderly = [&] { return open(directory); };
  RETURN_IF_ERROR(report.add(measure(options, "chunks, restart", "s", orderly, Goal::at_most(2))));
  // Opening the store changes the files, so each measurement uses a new copy.
  auto after_kill = [&]() -> Result<double> {
    remove_directory(directory);
    std::filesystem::copy(killed, directory, std::filesystem::copy_options::recursive);
    return open(directory);
  };
  return report.add(measure(options, "chunks, restart after a kill", "s", after_kill, Goal::at_most(2)));
}

// The latency of a moderate load, with and without reclaiming half-empty segments at full speed.
Status add_reclaiming(const Options& options, Report& report) {
  const Scratch scratch(options.directory);
  std::vector<double> all, quiet_all;
  const auto count = static_cast<std::uint64_t>(std::max(0.02, options.seconds) * 60'000);
  ChunkLoad load{
      .directory = scratch.path, .count = count, .size = kSmall, .clients = 8, .seconds = 2 * options.seconds};
  auto under = [&](bool reclaiming, std::vector<double>& latencies) -> Result<double> {
    remove_directory(scratch.path);
    load.reclaim = reclaiming;
    ASSIGN_OR_RETURN(LoadResult result, run_load(LoadKind::mixed_over_half_dead, load));
    if (reclaiming && result.reclaimed == 0) return Error(Code::failed, "nothing was reclaimed");
    latencies.insert(latencies.end(), result.latencies_us.begin(), result.latencies_us.end());
    return percentile(result.latencies_us, 0.99);
  };
  auto ours = [&] { return under(true, all); };
  auto raw = [&] { return under(false, quiet_all); };
  ASSIGN_OR_RETURN(Row row, compare(options, "chunks 4 KiB, p99 while reclaiming", "us", ours, raw));
  row.goal = Goal::at_most(2 * row.raw.value_or(0));
  row.latency = latency_of(std::move(all));
  row.raw_latency = latency_of(std::move(quiet_all));
  report.rows.push_back(std::move(row));
  return Status();
}
}  // namespace

Status add_chunk_rows(const Options& options, Report& report) {
  if (options.wanted("chunks 4 MiB, put and one sync\nchunks 4 MiB, get"))
    RETURN_IF_ERROR(add_large_chunks(options, report));
  if (options.wanted("chunks 4 KiB, put, memory\nchunks 4 KiB, warm get, memory") &&
      ::access(kMemoryDirectory, W_OK) == 0)
    RETURN_IF_ERROR(add_small_chunks(options, report));
  if (options.wanted("chunks, index\nchunks, restart after a kill")) RETURN_IF_ERROR(add_restart(options, report));
  if (options.wanted("chunks 4 KiB, p99 while reclaiming")) RETURN_IF_ERROR(add_reclaiming(options, report));
  return Status();
}

}  // namespace vnetfs::bench
