// Decides which disks of a machine can be used, and with which nodes. Only short-lived child processes access the
// disks, so one that hangs blocks nothing else.
#pragma once

#include <list>

#include "tools/vortex-node/disk_access.h"
#include "tools/vortex-node/settings.h"
#include "tools/vortex-node/supervised_node.h"

namespace vnetfs {

struct MachineDisk {
  // A disk goes through these steps again and again while one of its nodes is down, which finds its replacement.
  enum class Step { idle, inspecting, inspected, preparing };

  DiskSetting setting;
  bool removed = false;  // from the configuration
  bool usable = false;   // its nodes may start
  std::optional<ServiceFailure> failure;
  DiskFacts facts;
  ListedDisk listed;
  std::vector<SupervisedNode> nodes;
  std::uint64_t label_id = 0;    // of the disk to which `nodes` belong
  std::uint64_t generation = 0;  // of its copy of the list
  Step step = Step::idle;
  std::unique_ptr<Subprocess> probe;  // while inspecting or preparing
  SupervisorClock::time_point due;    // of the next inspection, or of the probe's answer
  std::string mounts;                 // above its path, when the probe started

  bool has_processes() const;
};

class MachineDisks {
 public:
  MachineDisks(const NodeSettings& settings, Log& log);

  // Follows a change of the settings: adds and removes disks, and gives failed nodes another try.
  void configure();
  // Never blocks. Fails if the configuration turns out to be wrong at the start.
  Status advance();

  std::list<MachineDisk>& all() { return disks_; }
  // Whether a disk belongs to a cluster, or the machine remembers that one did.
  bool has_cluster() const;

 private:
  void poll(MachineDisk& disk);
  void start_probe(MachineDisk& disk, MachineDisk::Step step, const std::function<int(ProcessChannel)>& body);
  void abandon(std::unique_ptr<Subprocess> process);
  void fail(MachineDisk& disk, ServiceFailure why);
  Status load_list();
  void follow_moved_disks();
  void save_list();
  Status check_unique(const MachineDisk& disk) const;
  Status check_mounted(const MachineDisk& disk, const ListedDisk& listed) const;
  DiskLabel new_label(const MachineDisk& disk, const ListedDisk& listed) const;
  Status admit(MachineDisk& disk);

  const NodeSettings& settings_;
  Log& log_;
  std::list<MachineDisk> disks_;
  std::vector<std::unique_ptr<Subprocess>> abandoned_;  // they hang on disks that were replaced
  DiskList list_, saved_;
  bool loaded_ = false;  // the copies of the list have been compared
};

}  // namespace vnetfs
