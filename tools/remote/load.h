// What all workloads of `vortex bench` share: options, data, concurrent clients, and the figures of a run.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/limits.h"

namespace vnetfs::remote {

struct LoadOptions {
  std::string workload;
  std::optional<std::uint64_t> size;     // of each file
  std::optional<std::uint64_t> count;    // number of operations
  std::optional<std::uint64_t> clients;  // concurrent operations
  std::optional<double> seconds;         // time limit
  std::uint64_t filled = 0;              // files that earlier runs have left
  std::vector<int> nodes;                // local node processes, whose processor time is measured
};

struct WorkloadRun {
  std::string workload;
  std::uint64_t clients = 0, bytes = 0, ops = 0;
  double seconds = 0;
  double p50_ms = 0, p90_ms = 0, p99_ms = 0, max_ms = 0;
  double client_cpu_s = 0, nodes_cpu_s = 0;

  double mb_s() const { return seconds > 0 ? static_cast<double>(bytes) / 1e6 / seconds : 0; }
  double ops_s() const { return seconds > 0 ? static_cast<double>(ops) / seconds : 0; }
};

// Different numbers give different results, which look random.
std::uint64_t scrambled(std::uint64_t number);

// Incompressible data without duplicate chunks. Every 4 KiB begin with a stamp that names the file and the offset.
class Pattern {
 public:
  static constexpr std::size_t kSize = 8 * kMiB;
  explicit Pattern(Random& random) : bytes_(kSize) { random.fill(bytes_); }

  ByteView bytes() const { return bytes_; }
  // The part of a file that begins at `offset`. `shift` changes the bytes between the stamps.
  void fill(MutableBytes into, std::uint64_t file, std::uint64_t offset, std::uint64_t shift = 0) const;
  // Whether the bytes have the stamps of this file and offset, whichever Pattern has made them.
  static bool has_stamps(ByteView bytes, std::uint64_t file, std::uint64_t offset);

 private:
  ByteVector bytes_;
};

// Runs operations with concurrent clients, one series at a time. The first failure ends the series.
class Load {
 public:
  // Operations and clients are numbered from 0. Each client runs one operation at a time.
  using Operation = std::function<Task<Status>(std::uint64_t index, std::size_t client)>;
  // In place of a count, if only the time limits a run.
  static constexpr std::uint64_t kEndless = UINT64_MAX / 2;

  Load(Env& env, LoadOptions options, std::uint64_t default_clients);

  std::uint64_t clients() const { return clients_; }
  // Without a measurement and a time limit.
  Task<Status> run(Operation operation, std::uint64_t count, std::uint64_t clients);
  Task<Result<WorkloadRun>> measure(Operation operation, std::uint64_t count);

  void add_bytes(std::uint64_t bytes) { bytes_ += bytes; }
  // For operations that handle many entries: these are reported instead of the operations.
  void add_entries(std::uint64_t entries) { entries_ = entries_.value_or(0) + entries; }

 private:
  Task<void> work(const Operation& operation, std::uint64_t count, std::size_t client, Status& status);

  Env& env_;
  const LoadOptions options_;
  const std::uint64_t clients_;
  std::uint64_t next_ = 0, bytes_ = 0;
  std::optional<std::uint64_t> entries_;
  std::optional<Instant> begun_;   // set during a measurement
  std::vector<double> latencies_;  // in milliseconds
};

}  // namespace vnetfs::remote
