#include "tools/mount/fuse_text.h"

#include <algorithm>
#include <cerrno>
#include <limits>

#include "node/client/mount/snapshot_inodes.h"
#include "node/model/schema/quota.h"
#include "tools/mount/fuse_server.h"

namespace vnetfs::mount {

namespace {

constexpr node::FileTime kSecond = 1'000'000'000;
constexpr std::uint64_t kBlock = 512;
constexpr blksize_t kBestBlock = 128 * kKiB;

constexpr std::pair<mode_t, node::FileType> kTypes[] = {
    {S_IFREG, node::FileType::regular},      {S_IFDIR, node::FileType::directory},
    {S_IFLNK, node::FileType::symlink},      {S_IFIFO, node::FileType::fifo},
    {S_IFSOCK, node::FileType::socket},      {S_IFCHR, node::FileType::character_device},
    {S_IFBLK, node::FileType::block_device},
};

// `outcome_unknown`: no answer to a change has arrived in time. `precondition_failed`: a directory has snapshots.
constexpr std::pair<Code, int> kErrorNumbers[] = {
    {Code::cancelled, EINTR},
    {Code::timed_out, ETIMEDOUT},
    {Code::busy, ETIMEDOUT},
    {Code::unreachable, ETIMEDOUT},
    {Code::closed, ETIMEDOUT},
    {Code::not_leader, ETIMEDOUT},
    {Code::too_few_nodes, ETIMEDOUT},
    {Code::outcome_unknown, ETIMEDOUT},
    {Code::invalid_argument, EINVAL},
    {Code::invalid_path, EINVAL},
    {Code::too_large, EFBIG},
    {Code::unauthenticated, EACCES},
    {Code::permission_denied, EACCES},
    {Code::not_found, ENOENT},
    {Code::exists, EEXIST},
    {Code::not_empty, ENOTEMPTY},
    {Code::is_directory, EISDIR},
    {Code::not_directory, ENOTDIR},
    {Code::in_use, EBUSY},
    {Code::precondition_failed, EBUSY},
    {Code::stale, ESTALE},
    {Code::expired, ESTALE},
    {Code::unsupported, EOPNOTSUPP},
};

// Times before 1677 or after 2262 become the nearest ones that can be stored, as on local file systems.
node::FileTime file_time(const timespec& time) {
  constexpr node::FileTime kSecondsMax = std::numeric_limits<node::FileTime>::max() / kSecond - 1;
  const node::FileTime whole = std::clamp<node::FileTime>(time.tv_sec, -kSecondsMax, kSecondsMax);
  return whole * kSecond + (whole == time.tv_sec ? time.tv_nsec : 0);
}

}  // namespace

int errno_of(const Error& error) {
  if (node::lacks_space(error)) return node::is_quota_exceeded(error) ? EDQUOT : ENOSPC;
  // `busy` without a time for the retry means that the space could not be counted.
  if (error.is(Reason::tenant_overuse) && (!error.is(Code::busy) || error.retry_after_ms() > 0)) return ENOSPC;
  if (node::is_not_owner(error)) return EPERM;
  if (node::is_read_only(error)) return EROFS;
  if (error.is(Reason::key_expired)) return EACCES;
  for (const auto& [code, number] : kErrorNumbers)
    if (error.is(code)) return number;
  return EIO;
}

node::FileType type_of(mode_t mode) {
  for (const auto& [bits, type] : kTypes)
    if ((mode & S_IFMT) == bits) return type;
  return node::FileType::regular;
}

timespec time_of(node::FileTime time) {
  timespec out{};
  out.tv_sec = time / kSecond;
  out.tv_nsec = time % kSecond;
  if (out.tv_nsec < 0) {
    out.tv_nsec += kSecond;
    --out.tv_sec;
  }
  return out;
}

struct stat stat_of(const node::FileStatus& status) {
  struct stat out{};
  out.st_ino = status.number;
  out.st_mode = status.mode;
  for (const auto& [bits, type] : kTypes)
    if (status.type == type) out.st_mode |= bits;
  out.st_nlink = status.links;
  out.st_uid = status.uid;
  out.st_gid = status.gid;
  out.st_rdev = status.device;
  out.st_size = static_cast<off_t>(status.size);
  out.st_blocks = static_cast<blkcnt_t>((status.used + kBlock - 1) / kBlock);
  out.st_blksize = kBestBlock;
  out.st_atim = time_of(status.accessed);
  out.st_mtim = time_of(status.modified);
  out.st_ctim = time_of(status.changed);
  return out;
}

AttributeRequest change_of(const struct stat& wanted, int to_set, node::FileTime now) {
  AttributeRequest request;
  node::AttributeChange& change = request.change;
  if ((to_set & FUSE_SET_ATTR_MODE) != 0) change.mode = wanted.st_mode & node::kModeMask;
  if ((to_set & FUSE_SET_ATTR_UID) != 0) change.uid = wanted.st_uid;
  if ((to_set & FUSE_SET_ATTR_GID) != 0) change.gid = wanted.st_gid;
  if ((to_set & FUSE_SET_ATTR_SIZE) != 0) request.size = static_cast<std::uint64_t>(wanted.st_size);
  if ((to_set & FUSE_SET_ATTR_ATIME) != 0) change.accessed = file_time(wanted.st_atim);
  if ((to_set & FUSE_SET_ATTR_MTIME) != 0) change.modified = file_time(wanted.st_mtim);
  if ((to_set & FUSE_SET_ATTR_ATIME_NOW) != 0) change.accessed = now;
  if ((to_set & FUSE_SET_ATTR_MTIME_NOW) != 0) change.modified = now;
  const bool own_time = ((to_set & FUSE_SET_ATTR_ATIME) != 0 && (to_set & FUSE_SET_ATTR_ATIME_NOW) == 0) ||
                        ((to_set & FUSE_SET_ATTR_MTIME) != 0 && (to_set & FUSE_SET_ATTR_MTIME_NOW) == 0);
  request.needs_owner = change.mode || change.uid || change.gid || (own_time && !request.size);
  return request;
}

}  // namespace vnetfs::mount
