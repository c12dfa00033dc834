// Common code of the component benchmarks of `vortex bench`: measurements, comparison with a baseline, and output.
// Each component is one function that adds rows to a report, and is listed in bench_command.cc.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace vnetfs::bench {

struct Options {
  double seconds = 1.0;   // approximate duration of a measurement
  int rounds = 5;         // number of measurements, whose median is used; odd
  std::string directory;  // for temporary files; never empty
  std::string device;     // a raw device for the rows of large chunks; may be empty
  std::string only;       // run only workloads whose name contains this; empty: all
  // Workloads that run together give their names in lines.
  bool wanted(const std::string& names) const { return names.contains(only); }
  // Measurements of less than a second use less data.
  std::size_t scaled(std::size_t full) const { return seconds < 1 ? 1 + std::size_t(double(full) * seconds) : full; }
};

double median(std::vector<double> values);
// By nearest rank, `share` from 0 to 1. Zero for no values.
double percentile(std::vector<double> values, double share);

struct Latency {
  double p50_us = 0, p90_us = 0, p99_us = 0, max_us = 0;
};
Latency latency_of(std::vector<double> microseconds);

class Stopwatch {
 public:
  double seconds() const { return std::chrono::duration<double>(std::chrono::steady_clock::now() - start_).count(); }

 private:
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
};

// The goal for a result.
struct Goal {
  enum class Kind { none, ratio_at_least, at_least, at_most };
  Kind kind = Kind::none;
  double value = 0;

  static Goal ratio_at_least(double ratio) { return {Kind::ratio_at_least, ratio}; }
  static Goal at_least(double ours) { return {Kind::at_least, ours}; }
  static Goal at_most(double ours) { return {Kind::at_most, ours}; }
};

// One row of the table: the result of our code and, if there is one, of the baseline in the same run.
struct Row {
  std::string workload;  // "stream 1 MiB plain"
  std::string unit;      // "MB/s", "calls/s", "us"
  double ours = 0;
  std::optional<double> raw;
  std::optional<double> ratio;  // ours / raw
  std::optional<Latency> latency;
  std::optional<Latency> raw_latency;
  Goal goal;

  // Empty without a goal.
  std::optional<bool> met() const;
};

// Measures our code and the baseline alternately, `options.rounds` times, so that noise affects both. `ours` and `raw`
// are the medians, `ratio` is the median of the ratios per round. The first failure ends the measurement.
using Measurement = std::function<Result<double>()>;
Result<Row> compare(const Options& options, std::string workload, std::string unit, const Measurement& ours,
                    const Measurement& raw, Goal goal = {});
// Like compare(), without a baseline.
Result<Row> measure(const Options& options, std::string workload, std::string unit, const Measurement& ours,
                    Goal goal = {});

struct Report {
  std::string part;  // "net"
  std::vector<Row> rows;
  bool all_met() const;
  // Adds the row, or returns its error.
  Status add(Result<Row> row);
};

// The stages of the chunker, compared with the library functions they use on one thread, and the whole pipeline.
Status bench_chunker(const Options& options, Report& report);
// RPC calls and streams over loopback, compared with blocking sockets.
Status bench_net(const Options& options, Report& report);
// Linearizable records: puts, reads, scans, memory use, restarts, and the cost of idle groups.
Status bench_records(const Options& options, Report& report);
// The write-ahead log and the chunk store.
Status bench_disk(const Options& options, Report& report);
// The write-ahead log, compared with a loop of pwrite and fdatasync with the same batch size.
Status add_wal_rows(const Options& options, Report& report);
// The chunk store, compared with plain file reads and writes and with its goals.
Status add_chunk_rows(const Options& options, Report& report);

// The limits of this machine.
struct Limits {
  double loopback_mb_s = 0;    // one blocking stream, 1 MiB writes
  double disk_write_mb_s = 0;  // sequential, in options.directory, one fdatasync at the end
  double fdatasync_s = 0;      // 4 KiB overwrites with fdatasync, a second
  double memcpy_mb_s = 0;
  double sha256_mb_s = 0;
};
Result<Limits> measure_limits(const Options& options);

std::string to_table(const std::vector<Report>& reports, const std::optional<Limits>& limits);
// {"runs":[{"part","workload","unit","ours","raw","ratio","goal","met","latency_us":{…}}],"limits":{…}}
std::string to_json(const std::vector<Report>& reports, const std::optional<Limits>& limits);

}  // namespace vnetfs::bench
