#include "tools/vortex-node/disk_access.h"

#include <fcntl.h>
#include <mntent.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include "base/real/key_sources.h"
#include "dht/cluster/node_state.h"
#include "tools/cli/text.h"
#include "tools/vortex-node/device.h"

namespace vnetfs {

namespace {

namespace fs = std::filesystem;

constexpr const char* kDiskLabelFile = "/disk.json";

Error access_error(const std::string& action, const std::string& path, int number) {
  std::string text = "cannot " + action + " " + path + ": " + std::strerror(number);
  if (number == EACCES)
    text += ". If another user has run the node before, use 'chown -R " + std::to_string(::geteuid()) + "' on its data";
  if (number == EACCES || number == EPERM || number == EROFS)
    text +=
        ". It must be writable for the user of the node; the packaged service cannot use /home, /root, /usr and "
        "/etc unless 'systemctl edit vortex-node' sets ProtectHome=no or ReadWritePaths=";
  return Error(Code::io_error, std::move(text));
}

bool is_absent(const std::string& path) { return ::access(path.c_str(), F_OK) != 0 && errno == ENOENT; }

std::set<std::string> mount_points_in(const char* table) {
  std::set<std::string> points;
  FILE* file = ::setmntent(table, "re");
  if (file == nullptr) return points;
  while (const mntent* entry = ::getmntent(file)) {
    std::string point = entry->mnt_dir;
    while (point.ends_with('/')) point.pop_back();
    points.insert(std::move(point));
  }
  ::endmntent(file);
  return points;
}

Status check_fstab(const std::string& path) {
  std::error_code error;
  const std::string real = fs::weakly_canonical(path, error).string();
  const std::set<std::string> mounted = mount_points_in("/proc/self/mounts");
  for (const std::string& point : mount_points_in("/etc/fstab")) {
    if (mounted.empty() || (!is_within(path, point) && !is_within(real, point))) continue;
    if (!mounted.contains(fs::weakly_canonical(point, error).string()))
      return not_mounted(path, "/etc/fstab lists " + point);
  }
  return Status();
}

// Goes by device numbers, since the sandbox of a service adds bind mounts.
Status inspect_file_system(DiskFacts& facts) {
  std::error_code error;
  const fs::path real = fs::weakly_canonical(facts.directory, error);
  if (error) return access_error("read", facts.directory, error.value());
  fs::path at = real;
  while (at.has_relative_path() && is_absent(at)) at = at.parent_path();
  struct stat own, above;
  if (::stat(at.c_str(), &own) != 0) return access_error("read", at, errno);
  facts.inode =
      std::to_string(own.st_dev) + ":" + std::to_string(own.st_ino) + ":" + real.lexically_relative(at).string();
  facts.bytes = fs::space(at, error).capacity;
  if (error) return access_error("read", at, error.value());
  while (at.has_relative_path() && ::stat(at.parent_path().c_str(), &above) == 0 && above.st_dev == own.st_dev)
    at = at.parent_path();
  facts.mount_point = at;
  return Status();
}

// A node with an unreadable identity counts as a member, and reports the damage itself.
Result<bool> inspect_member(const std::string& directory, const UserKeys& keys, std::string& cluster) {
  const auto cipher = cipher_of_directory(directory, keys);
  if (cipher.is(Code::bad_config)) return cipher.error();
  const auto text = cli::read_text_file(directory + "/identity");
  if (!text.ok()) return !is_absent(directory + "/identity");
  const auto state = dht::decode_state(as_bytes(*text), cipher.ok() ? cipher->get() : nullptr);
  if (state.ok() && state->cluster.is_zero()) return false;
  if (state.ok()) cluster = state->cluster.hex();
  return true;
}

bool has_no_files(const fs::path& directory) {
  std::error_code error;
  for (fs::directory_iterator each(directory, error), end; !error && each != end; each.increment(error))
    if (each->path().filename() != "lost+found") return false;
  return !error;
}

Status sync_parent_of(const fs::path& path) {
  const int directory = ::open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const Status synced = directory >= 0 && ::fsync(directory) == 0 ? Status() : access_error("write", path, errno);
  if (directory >= 0) ::close(directory);
  return synced;
}

// A new file system belongs to root.
Status claim_directory(const fs::path& path) {
  if (is_absent(path) && path.has_relative_path()) {
    RETURN_IF_ERROR(claim_directory(path.parent_path()));
    if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return access_error("create", path, errno);
    RETURN_IF_ERROR(sync_parent_of(path));
  }
  if (::access(path.c_str(), W_OK) == 0) return Status();
  const int why = errno;
  if (why == EACCES && has_no_files(path) && ::lchown(path.c_str(), ::geteuid(), ::getegid()) == 0) return Status();
  return access_error("write to", path, why);
}

}  // namespace

std::string DiskFacts::node_directory(std::size_t part) const {
  return part == 0 ? directory : directory + "/part-" + std::to_string(part + 1);
}

bool is_raw_device(const std::string& path) {
  std::error_code error;
  return (is_within(path, "/dev") && !is_within(path, "/dev/shm")) || fs::is_block_file(path, error);
}

Error not_mounted(const std::string& path, const std::string& evidence) {
  return Error(Code::io_error, "the disk of " + path + " is not mounted: " + evidence +
                                   ". Mount it, or append \",mounted=no\" in \"data\" to use the directory as it is");
}

std::string mounts_above(const std::string& path) {
  std::string mounts;
  FILE* file = ::setmntent("/proc/self/mounts", "re");
  if (file == nullptr) return mounts;
  while (const mntent* entry = ::getmntent(file))
    if (is_within(path, entry->mnt_dir)) mounts.append(entry->mnt_fsname).append("\n");
  ::endmntent(file);
  return mounts;
}

Result<DiskLabel> read_disk_label(const std::string& directory) {
  const std::string path = directory + kDiskLabelFile;
  const auto text = cli::read_text_file(path);
  if (!text.ok() && errno == ENOENT) return DiskLabel();
  if (!text.ok()) return access_error("read", directory, errno);
  const auto label = from_json_text<DiskLabel>(*text);
  if (!label || label->nodes < 1 || label->nodes > kNodesPerDiskMax) return Error(Code::damaged, path + " is damaged");
  return *label;
}

DiskList read_disk_list(const std::string& directory) {
  const auto text = cli::read_text_file(directory + kDiskListFile);
  return text.ok() ? from_json_text<DiskList>(*text).value_or(DiskList()) : DiskList();
}

Result<DiskFacts> inspect_disk(const DiskSetting& disk, const std::string& state_dir, const UserKeys& keys) {
  DiskFacts facts{.directory = disk.path};
  if (is_raw_device(disk.path)) {
    ASSIGN_OR_RETURN(const Id id, read_device_id(disk.path));
    facts.device = disk.path;
    facts.inode = id.hex();
    facts.directory = state_dir + "/devices/" + id.hex();
  } else {
    RETURN_IF_ERROR(inspect_file_system(facts));
  }
  ASSIGN_OR_RETURN(facts.label, read_disk_label(facts.directory));
  for (std::size_t part = 0; part < facts.label.nodes; ++part) {
    ASSIGN_OR_RETURN(const bool member, inspect_member(facts.node_directory(part), keys, facts.cluster));
    facts.members.push_back(member);
  }
  facts.list = read_disk_list(facts.directory);
  if (disk.check_mount && facts.is_new()) RETURN_IF_ERROR(check_fstab(facts.directory));
  if (disk.check_mount && !disk.meta_dir.empty()) RETURN_IF_ERROR(check_fstab(disk.meta_dir));
  return facts;
}

Status claim_disk(const DiskSetting& disk, const DiskFacts& facts) {
  const char* device = facts.device.c_str();
  if (*device != 0 && ::access(device, R_OK | W_OK) != 0 && ::chown(device, ::geteuid(), static_cast<gid_t>(-1)) != 0)
    return access_error("write to", facts.device, errno);
  const std::string identity = facts.directory + "/identity";
  if (::access(identity.c_str(), F_OK) == 0 && ::access(identity.c_str(), R_OK | W_OK) != 0)
    return access_error("write to", identity, errno);
  if (!disk.meta_dir.empty()) RETURN_IF_ERROR(claim_directory(disk.meta_dir));
  return claim_directory(facts.directory);
}

Status prepare_disk(const DiskSetting& disk, const DiskFacts& facts, const DiskList& list) {
  DiskFacts now = facts;
  if (facts.device.empty()) RETURN_IF_ERROR(inspect_file_system(now));
  if (now.mount_point != facts.mount_point) return not_mounted(disk.path, "its file system has just changed");
  RETURN_IF_ERROR(claim_disk(disk, facts));
  ASSIGN_OR_RETURN(const DiskLabel label, read_disk_label(facts.directory));
  if (label.id == 0) RETURN_IF_ERROR(save_text_file(facts.directory + kDiskLabelFile, to_json_text(facts.label)));
  if (facts.list == list) return Status();
  const Status saved = save_text_file(facts.directory + kDiskListFile, to_json_text(list));
  return label.id == 0 ? saved : Status();  // nodes must be able to start on a full disk
}

Status save_text_file(const std::string& path, const std::string& text, unsigned mode) {
  std::string fresh = path + ".XXXXXX";
  const int file = ::mkostemp(fresh.data(), O_CLOEXEC);
  if (file < 0) return access_error("write", path, errno);
  errno = ENOSPC;  // the reason for a short write
  const bool saved = ::write(file, text.data(), text.size()) == std::ssize(text) && ::fchmod(file, mode) == 0 &&
                     ::fsync(file) == 0 && ::rename(fresh.c_str(), path.c_str()) == 0;
  const int why = errno;
  ::close(file);
  if (!saved) {
    ::unlink(fresh.c_str());
    return access_error("write", path, why);
  }
  return sync_parent_of(path);
}

}  // namespace vnetfs
