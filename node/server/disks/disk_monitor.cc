#include "node/server/disks/disk_monitor.h"

#include <algorithm>

#include "base/limits.h"
#include "base/log.h"
#include "node/server/disks/watched_disk.h"

namespace vnetfs::node {

namespace {

constexpr std::string_view kReserveName = "reserve";
constexpr std::uint64_t kChunksMargin = 256 * kMiB, kChunksShare = 8;
constexpr std::uint64_t kReserveMax = 64 * kMiB, kReserveMin = 4 * kMiB, kReserveShare = 256;
// A node that stores little needs little space to delete it: this step, and another one for so many that it stores.
constexpr std::uint64_t kReserveStep = 1 * kMiB, kStoredPerReserved = 16;
constexpr Duration kDiskCheckPeriod = seconds(1);
// While little space is left, it could be used up within a second.
constexpr Duration kNearlyFullCheckPeriod = milliseconds(100);
// Reading the file reaches the disk even if the operating system still knows the free space. A node that rests omits
// it.
constexpr Duration kReadEvery = seconds(5), kReadEveryInStream = seconds(30);
// The disk counts as gone after failing for so many seconds, or without any response for so many. Some controllers need
// half a minute to recover from an error.
constexpr int kFailuresMax = 20, kSilenceMax = 60;

}  // namespace

DiskMargins::DiskMargins(std::uint64_t disk_size)
    : chunks(std::min(kChunksMargin, disk_size / kChunksShare)),
      metadata(chunks / 2),
      log(chunks / 4),
      reserve(std::clamp(disk_size / kReserveShare, std::min(kReserveMin, disk_size / 32), kReserveMax)) {}

std::string DiskMonitor::reserve_path() const { return directory_ + "/" + std::string(kReserveName); }

DiskMonitor::DiskMonitor(Env& env, std::string directory, std::string file)
    : env_(env), directory_(std::move(directory)), file_(std::move(file)), tasks_(env.loop()) {}

std::uint64_t DiskMonitor::available() const {
  const std::uint64_t taken = needs() + margins_.reserve - std::min(margins_.reserve, reserved_);
  return space_.available - std::min(space_.available, taken);
}

std::uint64_t DiskMonitor::available_now() const {
  const std::uint64_t added = stored ? std::max(stored(), stored_then_) - stored_then_ : 0;
  return available() - std::min(available(), added);
}

// As on a disk, metadata has a little more space than chunks.
bool DiskMonitor::nearly_full() const {
  return available() < margins_.metadata || (capacity > 0 && stored() > capacity + DiskMargins(capacity).metadata);
}

Task<Status> DiskMonitor::open() {
  CO_ASSIGN_OR_RETURN(space_, co_await env_.disk().space(directory_));
  margins_ = DiskMargins(space_.total);
  CO_ASSIGN_OR_RETURN(std::vector<DirectoryEntry> entries, co_await env_.disk().list(directory_));
  auto reserve = std::ranges::find(entries, kReserveName, &DirectoryEntry::name);
  if (reserve != entries.end()) reserved_ = reserve->size;
  co_await adjust_reserve();
  co_return Status();
}

void DiskMonitor::open_device(DiskSpace space) {
  space_ = space;
  margins_ = DiskMargins(space.total);
  margins_.reserve = 0;
}

void DiskMonitor::start() {
  tasks_.spawn(watch());
  tasks_.spawn(watch_responses());
}

Task<void> DiskMonitor::adjust_reserve() {
  if (reserved_ > 0 && space_.available < margins_.reserve / 2) {
    const std::uint64_t bytes = reserved_;
    co_await release_reserve();
    if (reserved_ > 0) co_return;
    env_.log().warn("disk", "the disk is full: the reserve was deleted, so that the node can go on deleting data",
                    Field("directory", directory_), Field("bytes", bytes));
  }
  if (reserved_ >= margins_.reserve || (reserved_ == 0 && available() < margins_.reserve + margins_.metadata))
    co_return;
  std::uint64_t wanted = margins_.reserve;
  if (stored) wanted = std::min(wanted, (1 + stored() / kStoredPerReserved / kReserveStep) * kReserveStep);
  if (wanted > reserved_ && space_.available >= margins_.reserve + wanted - reserved_) co_await grow_reserve(wanted);
}

Task<void> DiskMonitor::release_reserve() {
  Status removed = co_await env_.disk().remove(reserve_path());
  if (!removed.ok() && !removed.is(Code::not_found)) co_return;
  reserved_ = 0;
  auto space = co_await env_.disk().space(directory_);
  if (space.ok()) space_ = *space;
}

Task<void> DiskMonitor::grow_reserve(std::uint64_t bytes) {
  OpenOptions options;
  options.create = true;
  auto file = co_await env_.disk().open(reserve_path(), options);
  if (!file.ok()) co_return;
  reserved_ = bytes;
  Status taken = co_await (*file)->allocate(0, bytes);
  if (!taken.ok()) co_return co_await release_reserve();
  auto space = co_await env_.disk().space(directory_);
  if (space.ok()) space_ = *space;
}

// Bypasses the page cache if possible.
Task<Status> DiskMonitor::read_file() {
  OpenOptions options;
  options.read_only = true;
  options.direct = true;
  std::string path = directory_ + "/" + file_;
  CO_ASSIGN_OR_RETURN(auto file, co_await env_.disk().open(path, options));
  Buffer block = Buffer::allocate(Buffer::kAlignment);
  CO_ASSIGN_OR_RETURN(std::size_t size, co_await file->read_at(0, block.writable()));
  if (size == 0) co_return Error(Code::io_error, path + " is empty");
  co_return Status();
}

Task<Status> DiskMonitor::check_disk() {
  if (check) CO_RETURN_IF_ERROR(check());
  CO_ASSIGN_OR_RETURN(space_, co_await env_.disk().space(directory_));
  if (stored) stored_then_ = stored();
  const bool streams = hard_disk && hard_disk->only_streams(env_.now() - kDiskCheckPeriod);
  const bool due = !read_at_ || env_.now() >= *read_at_ + (streams ? kReadEveryInStream : kReadEvery);
  if (failures_ == 0 && (env_.resting() || !due)) co_return Status();
  read_at_ = env_.now();
  co_return co_await read_file();
}

Task<void> DiskMonitor::watch() {
  while (true) {
    const bool often = failures_ == 0 && available() < 2 * margins_.chunks;
    const Duration pause = often ? kNearlyFullCheckPeriod : kDiskCheckPeriod;
    Status slept = co_await routine_pause(env_, pause);
    if (!slept.ok()) co_return;
    Status checked = co_await check_disk();
    ++checks_;
    if (checked.is(Code::cancelled)) co_return;
    // `busy`: the process has no descriptors or memory left, which says nothing about the disk.
    if (checked.is(Code::busy)) continue;
    if (checked.ok()) {
      failures_ = 0;
      co_await adjust_reserve();
      continue;
    }
    env_.stay_awake();
    if (++failures_ == 1)
      env_.log().error("disk", "a directory of this node is not accessible", Field("directory", directory_),
                       Field("error", checked.error()));
    if (failures_ < kFailuresMax) continue;
    std::string why = directory_ + " has not been accessible for " + std::to_string(kFailuresMax) +
                      " seconds: " + std::string(checked.error().message());
    co_return co_await give_up(std::move(why));
  }
}

// Counts steps instead of comparing times, because the process itself may have been stopped meanwhile.
Task<void> DiskMonitor::watch_responses() {
  std::uint64_t seen = 0;
  int silent = 0;
  while (silent < kSilenceMax) {
    Status slept = co_await routine_pause(env_, kDiskCheckPeriod);
    if (!slept.ok()) co_return;
    silent = checks_ == seen ? silent + 1 : 0;
    if (silent > 1) env_.stay_awake();
    seen = checks_;
  }
  std::string why = directory_ + " has not responded for " + std::to_string(kSilenceMax) + " seconds";
  co_await give_up(std::move(why));
}

// Other nodes can only replace the copies on this disk when this node does not respond any more.
Task<void> DiskMonitor::give_up(std::string why) {
  if (on_gone) co_await on_gone(why);
  env_.fail_stop(why);
}

}  // namespace vnetfs::node
