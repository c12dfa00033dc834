// A program that uses all operations of a log and checks the content after every start.
#pragma once

#include <map>
#include <string>

#include "tests/scenarios/wal_model.h"
#include "tests/sim/world.h"

namespace vnetfs::wal::test {

struct WorkloadOptions {
  Options log;
  std::size_t owners = 6;
  std::size_t writers = 8;
  std::size_t records_max = 6;
  std::size_t bytes_max = 3000;
  // Number of appends of each writer before the program ends; 0: unlimited.
  std::uint64_t operations = 0;
  // Disk errors and damage are expected.
  bool faulty = false;
  bool encrypted = false;

  WorkloadOptions();
};

// Lives outside the machine and therefore survives crashes.
class Workload {
 public:
  Workload(sim::World& world, WorkloadOptions options) : world_(world), options_(options) {}

  sim::ProgramFactory program();
  void crashed() { model_.crashed(); }
  // Starts once without faults and checks that everything is restored. Returns the first problem, or an empty string.
  std::string check(sim::Machine& machine);
  // Complains if a record on the disk has the nonce of another one that this or an earlier call has seen.
  void check_nonces(sim::Machine& machine);

  const std::string& complaint() const { return complaint_; }
  const Model& model() const { return model_; }
  std::uint64_t segments_opened() const { return segments_opened_; }
  std::uint64_t refused_for_space() const { return refused_for_space_; }
  std::uint64_t opens() const { return opens_; }
  std::uint64_t torn() const { return torn_; }

 private:
  Task<void> live(Env& env);
  // `cipher` receives that of this start, and must outlive the log.
  Task<Result<std::unique_ptr<Log>>> open(Env& env, std::unique_ptr<Cipher>& cipher) const;
  Task<Status> recover(Log& log);
  Task<void> write_and_tell(Task<void> writer, WaitPoint& all_done);
  Task<void> write(Env& env, Log& log, std::uint64_t seed);
  Task<void> append(Log& log, sim::Dice& dice);
  Task<void> truncate(Log& log, sim::Dice& dice);
  Task<void> truncate_to(Log& log, OwnerId owner, Lsn before);
  Task<void> truncate_oldest(Env& env, Log& log);
  Task<void> drop(Log& log, sim::Dice& dice);
  void complain(std::string text);

  sim::World& world_;
  const WorkloadOptions options_;
  Model model_;
  std::string complaint_;
  std::map<std::string, std::uint64_t> checksum_by_nonce_;
  std::size_t writing_ = 0;
  std::uint64_t opens_ = 0, segments_opened_ = 0, refused_for_space_ = 0, torn_ = 0;
};

}  // namespace vnetfs::wal::test
