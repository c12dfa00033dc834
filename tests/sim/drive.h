// A machine's drive: its files, how long operations take, and the faults that can be injected.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/loop.h"
#include "tests/sim/drive_options.h"
#include "tests/sim/event_queue.h"
#include "tests/sim/file_system.h"

namespace vnetfs::sim {

class Machine;
class Process;

enum class DiskOp : std::uint8_t {
  open,
  read,
  write,
  sync,
  allocate,
  truncate,
  size,
  rename,
  remove,
  make_directories,
  sync_directory,
  list,
  space,
  lock,
};
std::string_view to_string(DiskOp op);
std::optional<DiskOp> parse_disk_op(std::string_view text);

// The effect of a fault on a call: it fails, or the process or machine dies during it.
enum class DiskEffect : std::uint8_t { io_error, no_space, kill, power_cut };

// Applies to the calls that match, after skipping `skip` of them.
struct DiskFault {
  DiskEffect effect = DiskEffect::io_error;
  std::optional<DiskOp> op;  // any operation if not set
  std::string path;          // part of the path; empty for all
  std::uint64_t skip = 0;
  std::uint64_t count = 1;
};

// One call in progress. It lives in the frame of the coroutine that waits for it.
class DiskCall : public ScheduledEvent {
 public:
  DiskCall(Process& process, DiskOp op, std::string_view path, std::uint64_t number, std::uint64_t bytes);
  ~DiskCall() override;
  // Waits in virtual time until the call has taken effect, and returns its result.
  Task<Status> run();
  void fire() override;

  DiskOp op() const { return op_; }
  std::string_view path() const { return path_; }
  std::uint64_t bytes() const { return bytes_; }

 protected:
  virtual void begin() {}
  virtual Status apply() = 0;
  // The call fails with an I/O error; it may have taken effect partially.
  virtual void fail(Dice&) {}
  // The process died during the call.
  virtual void abandon(Dice&, bool power_cut) = 0;

 private:
  friend class Drive;
  void end(Status status);

  Process& process_;
  const DiskOp op_;
  const std::string_view path_;
  const std::uint64_t number_;  // shown in the trace: the inode, or 0
  const std::uint64_t bytes_;
  std::optional<Code> failure_;
  Duration due_{0};  // when it takes effect, unless the drive hangs
  std::optional<Status> status_;
  WaitPoint wait_point_;
};

class Drive {
 public:
  Drive(Machine& machine, const DriveOptions& options);

  // May be changed at any time: error rates, delays, capacity.
  DriveOptions& options() { return options_; }
  FileSystem& files() { return files_; }
  Space& space() { return space_; }
  Dice& dice() { return dice_; }
  void set_capacity(std::uint64_t bytes) { space_.capacity = bytes; }

  // Number of calls so far. To test an error at every single call, count them in a run without faults, then fail each
  // in turn.
  std::uint64_t calls() const { return calls_; }
  // Without questions for the free space, which the system answers from memory.
  std::uint64_t accesses() const { return accesses_; }
  std::uint64_t syncs() const { return syncs_; }
  void fail(DiskFault fault) { faults_.push_back(std::move(fault)); }
  // Fails the call that follows after `n` others.
  void fail_call(std::uint64_t n, DiskEffect effect) { fail(DiskFault{effect, std::nullopt, std::string(), n, 1}); }
  void clear_faults() { faults_.clear(); }
  // Multiplies the duration of all operations, including the rest of those in progress.
  void set_slowness(double factor);
  // Added to each read and sync.
  void set_seek_time(Duration time) { seek_time_ = time; }
  // Calls that would change something fail.
  void set_read_only(bool read_only) { read_only_ = read_only; }
  // These calls do not return until release().
  enum class Calls : std::uint8_t { none, reads, changes, all };
  void hang(Calls calls = Calls::all) { hung_ = calls; }
  void release();
  // All calls fail from now on.
  void set_broken(bool broken) { broken_ = broken; }

  // Corrupts data at rest: one bit of a file, or `count` random bits of written data (fewer if there is less).
  Status flip_bit(std::string_view path, std::uint64_t offset, unsigned bit);
  std::size_t flip_bits(std::size_t count);
  // Reads of the 4 KiB block at `offset` fail until it is written again.
  Status lose_block(std::string_view path, std::uint64_t offset);
  // Reads a file without advancing the time.
  Result<ByteVector> peek(std::string_view path) const;

  void begin(DiskCall& call);
  void ended(DiskCall& call);
  // The process that made the calls has died.
  void abandon_calls(bool power_cut);
  std::size_t calls_under_way() const { return under_way_.size(); }
  void power_cut();
  void erase();
  // The files as they are, and as they were; only while no process runs.
  Backup back_up() const { return files_.back_up(); }
  void restore(const Backup& backup);
  // Increased when the cache is lost: files and locks opened before are invalid.
  std::uint64_t epoch() const { return epoch_; }

 private:
  std::optional<DiskEffect> effect_on(const DiskCall& call);
  bool chance_of_error(DiskOp op);
  Duration delay_of(const DiskCall& call);

  Machine& machine_;
  DriveOptions options_;
  Dice dice_;
  Space space_;
  FileSystem files_;
  std::vector<DiskCall*> under_way_;
  std::vector<DiskCall*> hanging_;
  std::vector<DiskFault> faults_;
  std::uint64_t calls_ = 0, accesses_ = 0, syncs_ = 0;
  std::uint64_t epoch_ = 0;
  Duration busy_until_{0};
  double slowness_ = 1;
  Duration seek_time_{0};
  Calls hung_ = Calls::none;
  bool read_only_ = false;
  bool broken_ = false;
};

}  // namespace vnetfs::sim
