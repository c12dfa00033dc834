#include "tools/mount/kernel_attributes.h"

#include "tools/mount/fuse_text.h"

namespace vnetfs::mount {

namespace {

constexpr std::uint64_t kBytesForReply = 4 * kKiB;
// The kernel does not say where a call ends. Its next request follows within microseconds, and no other machine can
// complete a change and tell a program of it in this time.
constexpr Duration kSameCall = std::chrono::microseconds(200);

}  // namespace

KernelAttributes::Shown KernelAttributes::show(const node::MountedInode& inode, const node::FileStatus& status,
                                               Reply reply) {
  Shown shown{.attributes = stat_of(access_times_.shown(inode, status))};
  shown.attributes.st_uid = options_.uid.value_or(status.uid);
  shown.attributes.st_gid = options_.gid.value_or(status.gid);
  if (status.leased_until != Instant())
    shown.timeout = to_seconds(std::max(status.leased_until - env_.now(), Duration(0)));
  if (status.type != node::FileType::regular) return shown;
  if (inode.file && inode.file->interception.granted) return {.attributes = shown.attributes};
  Written* written = files_.find(status.number);
  // Only files that are open can be written before their next look-up.
  if (written == nullptr && !inode.file) return shown;
  if (written == nullptr) written = &files_.put(status.number, Written());
  if (written->replies == 0 || written->modified == status.modified || reply == Reply::to_change) {
    if (std::exchange(written->modified, status.modified) != status.modified) written->bypassed = false;
    return shown;
  }
  --written->replies;
  shown.timeout = 0;
  shown.ignored = reply == Reply::to_program;
  if (!shown.ignored) shown.attributes.st_mtim = time_of(written->modified);
  return shown;
}

// No lease can cover this time (docs/design/mount.md).
double KernelAttributes::name_timeout(const node::MountedInode& inode) const {
  return inode.directory() ? to_seconds(options_.directory_names) : 0;
}

void KernelAttributes::note_written(const node::MountedInode& inode, std::uint64_t size) {
  // The mount keeps small files itself.
  Written* written = files_.find(node::inode_number(inode.id));
  if (written == nullptr) return;
  written->replies = size > kInlineMax ? size / kBytesForReply : 0;
  if (size == 0) written->bypassed = true;
}

void KernelAttributes::note_dropped(const node::MountedInode& inode, std::uint64_t size) {
  const Written* written = files_.find(node::inode_number(inode.id));
  if (written != nullptr && !written->bypassed) note_written(inode, size);
}

void KernelAttributes::note_look_up(int thread, const node::Mount::Entry& entry) {
  if (thread == 0 || !entry.requested) return calls_.erase(thread);
  calls_.put(thread, Call{entry.inode->id, entry.status, env_.now() + kSameCall, entry.plain});
}

KernelAttributes::Call* KernelAttributes::find_call(int thread, const node::MountedInode& inode) {
  Call* call = calls_.find(thread);
  // This machine changes files that are open, and directories with a write lease, in no time.
  const bool current = call != nullptr && call->inode == inode.id && !inode.file && !inode.lease;
  return current && env_.now() < call->until ? call : nullptr;
}

std::optional<node::FileStatus> KernelAttributes::status_in_call(int thread, const node::MountedInode& inode) {
  Call* call = find_call(thread, inode);
  if (call != nullptr && !std::exchange(call->asked, true)) return call->status;
  calls_.erase(thread);
  return std::nullopt;
}

bool KernelAttributes::is_plain_in_call(int thread, const node::MountedInode& inode) {
  const Call* call = find_call(thread, inode);
  return call != nullptr && call->plain;
}

}  // namespace vnetfs::mount
