#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <memory>

#include "base/bytes.h"
#include "base/real/runner.h"
#include "tools/bench/bench.h"
#include "tools/bench/support.h"
#include "wal/log.h"

namespace vnetfs::bench {

namespace {

constexpr std::size_t kRecordBytes = 1024;
constexpr std::size_t kWriters = 1024;
constexpr std::size_t kOwners = 64;
constexpr std::size_t kRawFileBytes = 64 * kMiB;

// The results of one run.
struct Done {
  std::uint64_t records = 0;
  std::uint64_t groups = 0;
  double seconds = 0;
  std::vector<double> latencies_us;
  double records_per_group() const { return double(records) / double(std::max<std::uint64_t>(groups, 1)); }
};

// A writer without a coroutine: appends the next record when the previous one is durable.
class Writer final : public wal::Completion {
 public:
  Writer(wal::Log& log, wal::OwnerId owner, ByteView payload, std::uint64_t& count, const bool& stopping)
      : log_(log), count_(count), stopping_(stopping) {
    record_.owner = owner;
    record_.payload = payload;
  }
  Status begin() { return log_.submit(std::span<const wal::Record>(&record_, 1), *this); }
  void finished(const Status& status) override {
    status_ = status;
    if (!status.ok()) return;
    ++count_;
    if (!stopping_) status_ = begin();
  }
  const Status& status() const { return status_; }

 private:
  wal::Log& log_;
  wal::Record record_;
  std::uint64_t& count_;
  const bool& stopping_;
  Status status_;
};

Task<void> append_repeatedly(wal::Log& log, wal::OwnerId owner, ByteView payload, Done& done, const bool& stopping,
                             Status& status) {
  wal::Record record{.owner = owner, .payload = payload};
  std::span<const wal::Record> batch(&record, 1);
  while (!stopping && status.ok()) {
    Stopwatch watch;
    auto appended = co_await log.append(batch);
    if (appended.ok()) {
      ++done.records;
      if (done.latencies_us.capacity() > done.latencies_us.size()) done.latencies_us.push_back(watch.seconds() * 1e6);
    } else {
      status = Status(std::move(appended).error());
    }
  }
}

// Owners take checkpoints and release their old records, as in production, so that segments are reused.
Task<void> truncate_periodically(Env& env, wal::Log& log, const bool& stopping, Status& status) {
  while (!stopping && status.ok()) {
    auto slept = co_await sleep_for(env, milliseconds(20));
    if (!slept.ok()) co_return;
    wal::Lsn before = log.end();
    for (const wal::RetainingOwner& holder : log.retaining_owners(kOwners)) {
      if (holder.segments_retained < 3) break;
      status = co_await log.truncate(holder.owner, before);
      if (!status.ok()) co_return;
    }
  }
}

enum class Style { completions, coroutines, single };

struct Setup {
  std::string directory;
  double seconds = 1;
  Style style = Style::completions;
};

Task<Status> write_records(Env& env, wal::Log& log, Setup setup, Done& done) {
  ByteVector payload(kRecordBytes, 0x5A);
  bool stopping = false;
  Status status;
  std::vector<std::unique_ptr<Writer>> writers;
  std::uint64_t groups = env.metrics().total("vortex_wal_group_commits_total");
  TaskGroup tasks(env.loop());
  tasks.spawn(truncate_periodically(env, log, stopping, status));
  Stopwatch watch;
  if (setup.style == Style::completions) {
    for (std::size_t i = 0; i < kWriters && status.ok(); ++i) {
      writers.push_back(std::make_unique<Writer>(log, 1 + i % kOwners, payload, done.records, stopping));
      status = writers.back()->begin();
    }
  } else {
    if (setup.style == Style::single) done.latencies_us.reserve(1'000'000);
    std::size_t count = setup.style == Style::single ? 1 : kWriters;
    for (std::size_t i = 0; i < count; ++i)
      tasks.spawn(append_repeatedly(log, 1 + i % kOwners, payload, done, stopping, status));
  }
  auto slept =
      co_await sleep_for(env, std::chrono::duration_cast<Duration>(std::chrono::duration<double>(setup.seconds)));
  done.seconds = watch.seconds();
  std::uint64_t counted = done.records;
  done.groups = env.metrics().total("vortex_wal_group_commits_total") - groups;
  stopping = true;
  co_await tasks.join();
  for (const auto& writer : writers)
    if (!writer->status().ok() && status.ok()) status = writer->status();
  auto closed = co_await log.close();
  done.records = counted;
  if (!slept.ok()) co_return slept;
  if (!status.ok()) co_return status;
  co_return closed;
}

Task<Result<Done>> run_log(Env& env, Setup setup) {
  wal::Options log_options;
  log_options.spares_min = 2;
  log_options.spares_max = 8;
  CO_ASSIGN_OR_RETURN(auto log, co_await wal::Log::open(env, setup.directory, log_options));
  Done done;
  CO_RETURN_IF_ERROR(co_await write_records(env, *log, setup, done));
  co_return done;
}

Result<Done> measure_log(const Setup& setup) {
  Runner runner(quiet());
  return run_task(runner, run_log(runner.env(), setup));
}

// The baseline: one pwrite and one fdatasync per batch to a preallocated file.
Result<Done> measure_raw(const std::string& path, std::size_t records, double seconds, bool latencies) {
  std::size_t batch = std::max<std::size_t>(records, 1) * kRecordBytes;
  int file = ::open(path.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0600);
  if (file < 0) return system_failure(path);
  std::vector<std::uint8_t> bytes(std::max(batch, std::size_t(kMiB)), 0x5A);
  bool failed = false;
  for (std::size_t at = 0; at < kRawFileBytes; at += kMiB)
    failed = failed || ::pwrite(file, bytes.data(), kMiB, static_cast<off_t>(at)) != static_cast<ssize_t>(kMiB);
  failed = failed || ::fsync(file) != 0;
  Done done;
  Stopwatch watch;
  std::size_t at = 0;
  while (!failed && watch.seconds() < seconds) {
    Stopwatch one;
    failed = ::pwrite(file, bytes.data(), batch, static_cast<off_t>(at)) != static_cast<ssize_t>(batch) ||
             ::fdatasync(file) != 0;
    if (latencies) done.latencies_us.push_back(one.seconds() * 1e6);
    ++done.groups;
    done.records += records;
    at = at + 2 * batch > kRawFileBytes ? 0 : at + batch;
  }
  done.seconds = watch.seconds();
  ::close(file);
  ::unlink(path.c_str());
  if (failed) return system_failure(path);
  return done;
}

struct Medium {
  std::string name;       // part of the workload's name
  std::string directory;  // temporary
};

// Many writers: records per second. The baseline uses the average batch size of our run.
Result<Row> many_writers(const Options& options, const Medium& medium, Style style, Goal goal) {
  std::string workload =
      "wal 1 KiB, 1024 waiting, " + medium.name + (style == Style::completions ? "" : ", a coroutine each");
  double records_per_group = 0;
  auto ours = [&]() -> Result<double> {
    remove_directory(medium.directory);
    ASSIGN_OR_RETURN(Done done, measure_log(Setup{medium.directory, options.seconds, style}));
    records_per_group = done.records_per_group();
    remove_directory(medium.directory);
    return double(done.records) / done.seconds;
  };
  auto raw = [&]() -> Result<double> {
    if (records_per_group == 0) RETURN_IF_ERROR(ours());
    std::string path = medium.directory + ".raw";
    auto records = static_cast<std::size_t>(records_per_group + 0.5);
    ASSIGN_OR_RETURN(Done done, measure_raw(path, records, options.seconds / 2, false));
    return double(done.records) / done.seconds;
  };
  return compare(options, workload, "records/s", ours, raw, goal);
}

// One writer: the latency, compared with that of the system calls.
Result<Row> single_writer(const Options& options, const Medium& medium) {
  std::vector<double> all, raw_all;
  auto ours = [&]() -> Result<double> {
    remove_directory(medium.directory);
    ASSIGN_OR_RETURN(Done done, measure_log(Setup{medium.directory, options.seconds, Style::single}));
    remove_directory(medium.directory);
    all.insert(all.end(), done.latencies_us.begin(), done.latencies_us.end());
    return percentile(done.latencies_us, 0.5);
  };
  auto raw = [&]() -> Result<double> {
    ASSIGN_OR_RETURN(Done done, measure_raw(medium.directory + ".raw", 4, options.seconds / 2, true));
    raw_all.insert(raw_all.end(), done.latencies_us.begin(), done.latencies_us.end());
    return percentile(done.latencies_us, 0.5);
  };
  ASSIGN_OR_RETURN(Row row, compare(options, "wal 1 KiB, one writer, " + medium.name, "us", ours, raw));
  // The latency that the log adds to writing and syncing a block.
  row.goal = Goal::at_most(row.raw.value_or(0) + 60);
  row.latency = latency_of(std::move(all));
  row.raw_latency = latency_of(std::move(raw_all));
  return row;
}

}  // namespace

Status add_wal_rows(const Options& options, Report& report) {
  const Scratch disk(options.directory), memory(kMemoryDirectory);
  std::vector<Medium> media = {Medium{"disk", disk.path + "/wal"}};
  if (::access(kMemoryDirectory, W_OK) == 0) media.push_back(Medium{"memory", memory.path + "/wal"});
  for (const Medium& medium : media) {
    Goal goal = medium.name == "disk" ? Goal::ratio_at_least(0.9) : Goal::at_least(500'000);
    if (options.wanted("wal 1 KiB, 1024 waiting, " + medium.name + ", a coroutine each")) {
      RETURN_IF_ERROR(report.add(many_writers(options, medium, Style::completions, goal)));
      RETURN_IF_ERROR(report.add(many_writers(options, medium, Style::coroutines, Goal())));
    }
  }
  if (options.wanted("wal 1 KiB, one writer, disk")) RETURN_IF_ERROR(report.add(single_writer(options, media[0])));
  return Status();
}

}  // namespace vnetfs::bench
