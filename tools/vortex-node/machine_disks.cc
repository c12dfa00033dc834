#include "tools/vortex-node/machine_disks.h"

#include <algorithm>
#include <csignal>
#include <random>

#include "base/real/host.h"

namespace vnetfs {

namespace {
using DiskStep = MachineDisk::Step;
constexpr Duration kInspectEvery = seconds(2), kDiskProbeTimeout = seconds(20);
}  // namespace

bool MachineDisk::has_processes() const {
  return std::ranges::any_of(nodes, [](const SupervisedNode& node) { return node.process != nullptr; });
}

MachineDisks::MachineDisks(const NodeSettings& settings, Log& log) : settings_(settings), log_(log) {
  if (!settings.state_dir.empty()) list_ = read_disk_list(settings.state_dir);
  configure();
}

void MachineDisks::configure() {
  for (MachineDisk& disk : disks_) disk.removed = true;
  for (const DiskSetting& setting : settings_.disks) {
    auto disk = std::ranges::find(disks_, setting.path, [](const MachineDisk& each) { return each.setting.path; });
    if (disk == disks_.end()) disk = disks_.emplace(disk);
    disk->setting = setting;
    disk->removed = false;
    for (SupervisedNode& node : disk->nodes) node.start_at = {};
  }
  for (MachineDisk& disk : disks_) {
    if (!disk.removed) continue;
    for (const SupervisedNode& node : disk.nodes)
      if (node.serves() && !settings_.disks.empty())
        log_.warn("machine",
                  node.name + " is no longer configured; it remains a member until 'vortex evict " + node.name + "'");
    for (SupervisedNode& node : disk.nodes) node.stop();
    if (disk.probe) disk.probe->signal(SIGKILL);
  }
}

bool MachineDisks::has_cluster() const {
  auto has_member = [](const MachineDisk& disk) { return std::ranges::any_of(disk.nodes, &SupervisedNode::member); };
  return !list_.cluster.empty() || std::ranges::any_of(disks_, has_member);
}

Status MachineDisks::advance() {
  for (MachineDisk& disk : disks_) poll(disk);
  std::erase_if(abandoned_, [](const auto& process) { return process->exit_status().has_value(); });
  disks_.remove_if([](const MachineDisk& disk) { return disk.removed && !disk.probe && !disk.has_processes(); });
  if (settings_.disks.empty()) return Status();
  auto answered = [](const MachineDisk& disk) { return disk.step == DiskStep::inspected || disk.failure; };
  if (!loaded_ && !std::ranges::all_of(disks_, answered)) return Status();
  if (!loaded_) RETURN_IF_ERROR(load_list());
  follow_moved_disks();
  std::vector<MachineDisk*> admitted;
  for (MachineDisk& disk : disks_) {
    if (disk.step != DiskStep::inspected || disk.removed) continue;
    disk.step = DiskStep::idle;
    const Status checked = admit(disk);
    if (checked.ok()) admitted.push_back(&disk);
    if (!checked.ok()) fail(disk, ServiceFailure::of(checked.error()));
  }
  if (!admitted.empty() && list_ != saved_) save_list();
  for (MachineDisk* disk : admitted) {
    disk->generation = list_.generation;
    start_probe(*disk, DiskStep::preparing, [&](ProcessChannel channel) {
      const Status prepared = prepare_disk(disk->setting, disk->facts, list_);
      return prepared.ok() ? 0 : channel.fail(prepared.error());
    });
  }
  return Status();
}

void MachineDisks::poll(MachineDisk& disk) {
  for (SupervisedNode& node : disk.nodes)
    if (node.poll(log_)) disk.usable = false;
  const auto now = SupervisorClock::now();
  if (!disk.probe) {
    const bool serves = disk.usable && std::ranges::all_of(disk.nodes, &SupervisedNode::serves);
    const bool outdated = disk.usable && disk.generation != list_.generation;
    const bool due = outdated || (now >= disk.due && (!serves || list_.cluster.empty()));
    if (disk.removed || disk.step != DiskStep::idle || !due) return;
    return start_probe(disk, DiskStep::inspecting, [&](ProcessChannel channel) {
      const auto facts = inspect_disk(disk.setting, settings_.state_dir_or_default(), settings_.node.encryption.keys);
      if (facts.ok()) channel.send(ProcessChannel::Kind::result, to_json_text(*facts));
      return facts.ok() ? 0 : channel.fail(facts.error());
    });
  }
  const std::optional<int> status = disk.probe->exit_status();
  if (!status && now >= disk.due) {
    fail(disk, {1, disk.setting.path + " does not respond"});
    if (mounts_above(disk.setting.path) == disk.mounts) return;  // another probe would hang too
    abandon(std::move(disk.probe));
    disk.step = DiskStep::idle;
  }
  if (!status) return;
  const auto answer = disk.probe->channel().receive();
  const std::string text = answer ? answer->text : "the check of " + disk.setting.path + " was interrupted";
  disk.probe.reset();
  disk.due = now + kInspectEvery;
  if (std::exchange(disk.step, DiskStep::idle) == DiskStep::preparing && *status == 0) {
    disk.usable = true;
    disk.failure.reset();
  } else if (auto facts = from_json_text<DiskFacts>(text)) {
    disk.facts = std::move(*facts);
    disk.step = DiskStep::inspected;
  } else {
    fail(disk, {std::max(*status, 1), text});
  }
}

void MachineDisks::start_probe(MachineDisk& disk, DiskStep step, const std::function<int(ProcessChannel)>& body) {
  disk.due = SupervisorClock::now() + kDiskProbeTimeout;
  disk.mounts = mounts_above(disk.setting.path);
  auto probe = Subprocess::start({}, body);
  if (!probe.ok()) return fail(disk, ServiceFailure::of(probe.error()));
  disk.probe = std::move(*probe);
  disk.step = step;
}

void MachineDisks::abandon(std::unique_ptr<Subprocess> process) {
  process->signal(SIGKILL);
  abandoned_.push_back(std::move(process));
}

void MachineDisks::fail(MachineDisk& disk, ServiceFailure why) {
  if (!disk.removed && (!disk.failure || disk.failure->text != why.text))
    log_.error("machine", "waiting for the disk " + disk.setting.path, Field("error", why.text));
  disk.failure = std::move(why);
  disk.usable = false;
}

Status MachineDisks::load_list() {
  for (const MachineDisk& disk : disks_) {
    if (disk.step == DiskStep::inspected) RETURN_IF_ERROR(check_unique(disk));
    list_.adopt(disk.facts.list, settings_.node.location.machine);
  }
  list_.machine = settings_.node.location.machine;
  // A node that has run alone keeps the first port.
  for (const bool is_new : {false, true})
    for (const MachineDisk& disk : disks_)
      if (disk.facts.is_new() == is_new) RETURN_IF_ERROR(list_.reserve(disk.setting, 1));
  loaded_ = true;
  return Status();
}

void MachineDisks::follow_moved_disks() {
  for (const MachineDisk& disk : disks_) {
    if (disk.step != DiskStep::inspected || disk.removed || disk.has_processes()) continue;
    auto is_there = [&](const std::string& path) {
      return std::ranges::any_of(disks_, [&](const MachineDisk& other) {
        const bool same = !other.failure && other.facts.label.id == disk.facts.label.id;
        return other.setting.path == path && (same || other.has_processes());
      });
    };
    (void)list_.follow(disk.setting, disk.facts.label.id, is_there).ok();  // admit() reports the same error
  }
}

void MachineDisks::save_list() {
  ++list_.generation;
  saved_ = list_;
  if (settings_.state_dir.empty()) return;
  const Status saved = save_text_file(settings_.state_dir + kDiskListFile, to_json_text(list_));
  if (!saved.ok()) log_.warn("machine", "the list of disks is kept on the disks only", Field("error", saved.error()));
}

Status MachineDisks::check_unique(const MachineDisk& disk) const {
  for (const MachineDisk& other : disks_) {
    if (&other == &disk || (loaded_ && !other.has_processes())) continue;
    const std::string both = "setting \"data\": " + other.setting.path + " and " + disk.setting.path;
    if (other.facts.inode == disk.facts.inode) return Error(Code::bad_config, both + " are the same");
    if (loaded_ && other.listed.name == disk.setting.name) return Error(Code::bad_config, both + " have the same name");
  }
  return Status();
}

Status MachineDisks::check_mounted(const MachineDisk& disk, const ListedDisk& listed) const {
  const std::string &path = disk.setting.path, &point = disk.facts.mount_point;
  if (!disk.facts.is_new() || !disk.setting.check_mount || point.empty() || point == listed.mount_point)
    return Status();
  if (!listed.mount_point.empty() && is_within(listed.mount_point, point))
    return not_mounted(path, "it was mounted at " + listed.mount_point + " before");
  if (path == settings_.state_dir_or_default()) return Status();
  if (point == "/" && (is_within(path, "/mnt") || is_within(path, "/media")))
    return not_mounted(path, "it is on the root file system");
  for (const MachineDisk& other : disks_)
    if (other.facts.mount_point != point && is_within(other.facts.mount_point, point))
      return not_mounted(path, "unlike " + other.setting.path + ", it is on the file system of " + point);
  return Status();
}

DiskLabel MachineDisks::new_label(const MachineDisk& disk, const ListedDisk& listed) const {
  std::random_device random;
  DiskLabel label{.id = std::uniform_int_distribution<std::uint64_t>(1)(random), .adopted = !disk.facts.is_new()};
  if (label.adopted || !disk.facts.device.empty()) return label;
  const std::uint64_t bytes = disk.setting.capacity > 0 ? disk.setting.capacity : disk.facts.bytes;
  // A replacement takes all ports of its predecessor, which retires all nodes of that.
  const std::size_t automatic = std::max(listed.ports.size(), automatic_nodes(usable_cores(), disks_.size(), bytes));
  label.nodes = settings_.nodes_per_disk > 0 ? settings_.nodes_per_disk : automatic;
  return label;
}

Status MachineDisks::admit(MachineDisk& disk) {
  DiskFacts& facts = disk.facts;
  for (SupervisedNode& node : disk.nodes) {
    if (!node.stuck || facts.label.id == disk.label_id) continue;
    abandon(std::move(node.process));
    node = SupervisedNode();
    disk.usable = false;
  }
  if (facts.label.id != disk.label_id && disk.has_processes()) {
    for (SupervisedNode& node : disk.nodes) node.stop();
    return Error(Code::busy, disk.setting.path + " was removed or replaced; its old nodes are shutting down");
  }
  RETURN_IF_ERROR(check_unique(disk));
  if (list_.cluster.empty()) list_.cluster = facts.cluster;
  if (!facts.cluster.empty() && facts.cluster != list_.cluster)
    return Error(Code::wrong_cluster,
                 disk.setting.path +
                     " belongs to another cluster than this machine: erase it, or "
                     "remove machine.json from the state directory and the disks to change clusters");
  ASSIGN_OR_RETURN(ListedDisk * listed, list_.reserve(disk.setting, 1));
  RETURN_IF_ERROR(check_mounted(disk, *listed));
  if (facts.label.id == 0) facts.label = new_label(disk, *listed);
  ASSIGN_OR_RETURN(listed, list_.reserve(disk.setting, facts.label.nodes));
  listed->mount_point = facts.mount_point;
  listed->id = facts.label.id;
  disk.listed = *listed;
  if (std::exchange(disk.label_id, facts.label.id) != facts.label.id) {
    disk.nodes = std::vector<SupervisedNode>(facts.label.nodes);
    disk.usable = false;
  }
  facts.members.resize(disk.nodes.size());
  for (std::size_t part = 0; part < disk.nodes.size(); ++part) {
    SupervisedNode& node = disk.nodes[part];
    if (node.process || node.member == facts.members[part]) continue;
    node.member = facts.members[part];
    node.start_at = {};
  }
  return Status();
}

}  // namespace vnetfs
