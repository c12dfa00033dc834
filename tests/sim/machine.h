// A simulated machine: a drive and clocks, which outlive processes, and at most one process.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "tests/sim/dice.h"
#include "tests/sim/machine_clock.h"
#include "tests/sim/program.h"

namespace vnetfs::sim {

class Drive;
struct DriveOptions;
class Process;
class World;

// Faults of a machine that keeps running.
struct MachineFaults {
  double packet_loss = 0;       // probability, in both directions
  std::size_t packet_max = 0;   // larger packets are always lost; 0: no limit
  bool link_down = false;       // all packets are lost
  bool no_descriptors = false;  // no file or connection can be opened or accepted
  std::uint64_t cycle = 0;      // raising it ends the fault that comes and goes
  Duration throttled{0};        // the total time for which it was denied a processor
};

class Machine {
 public:
  Machine(World& world, std::uint32_t number, std::string name, const DriveOptions& drive);
  ~Machine();

  std::uint32_t number() const { return number_; }
  const std::string& name() const { return name_; }
  // The address for other machines; name and number both work.
  std::string host() const;
  Address address(std::uint16_t port) const { return Address{host(), port}; }
  World& world() { return world_; }
  Drive& drive() { return *drive_; }
  MachineClock& clock() { return clock_; }
  Dice& dice() { return dice_; }
  MachineFaults& faults() { return faults_; }

  // Starts the process, and powers the machine on if necessary. The factory is kept for later starts.
  void start(ProgramFactory factory);
  void start();
  // SIGTERM: asks the program to stop and returns immediately; the process exits when its run() returns.
  void stop();
  // If the process is still stopping, its exit counts as one that was not asked for: see keep_running().
  void want_running() { stop_requested_ = false; }
  // SIGKILL: written data stays in the page cache and the system closes the connections. Does nothing without a
  // process.
  void kill();
  // The process dies, peers are not notified, and the drive loses what was not synced.
  void power_cut();
  // The process dies and the drive is empty.
  void lose_disk();
  // kill() and start().
  void restart();

  // Timers follow the new rate. One million is exact.
  void set_clock_rate(std::int64_t millionths);
  void jump_wall_clock(Duration by);

  // SIGSTOP and SIGCONT: timers fire late and packets queue up.
  void pause();
  void resume();
  bool paused() const { return paused_; }

  bool running() const;
  bool powered() const { return powered_; }
  // Number of processes started so far.
  std::uint64_t processes() const { return processes_; }
  // The reason of the last process's fail_stop(); empty if it did not call it.
  const std::string& fail_stop_reason() const { return fail_stop_reason_; }
  // Acts as a service manager: restarts the program after `delay` when it exits without being asked to.
  void keep_running(Duration delay) { restart_delay_ = delay; }
  // Called after every end of a process, for any reason.
  void on_exit(std::function<void()> action) { on_exit_ = std::move(action); }

  // The Env of the running process. For tests: if nothing runs, a process without a program is started.
  Env& env();
  // Runs the task in the process beside its program; it is cancelled when the process dies.
  void spawn(Task<void> task);
  Program* program();
  template <class P>
  P& as() {
    return dynamic_cast<P&>(*program());
  }
  Process* process() { return process_.get(); }

 private:
  friend class Process;
  friend class World;
  enum class End { exited, killed, power_cut };
  void end_process(End how);
  void fail_stop(std::string_view reason);
  // Unwinds and frees the dead process.
  void destroy_process();
  void start_later();
  std::unique_ptr<Process> new_process();

  World& world_;
  const std::uint32_t number_;
  const std::string name_;
  Dice dice_;
  MachineClock clock_;
  std::unique_ptr<Drive> drive_;
  MachineFaults faults_;
  ProgramFactory factory_;
  std::unique_ptr<Process> process_;
  std::uint64_t processes_ = 0;
  bool powered_ = true;
  bool paused_ = false;
  bool start_again_ = false;
  bool stop_requested_ = false;
  std::optional<Duration> restart_delay_;
  std::string fail_stop_reason_;
  std::function<void()> on_exit_;
};

}  // namespace vnetfs::sim
