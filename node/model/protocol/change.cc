#include "node/model/protocol/change.h"

#include <algorithm>

namespace vnetfs::node {

Status check(const Precondition& only_if, const Inode& inode) {
  if (only_if.inode && *only_if.inode != inode.id)
    return Error(Code::not_found, "the file was moved, removed or replaced");
  if (only_if.absent) return Code::exists;
  if (only_if.version && *only_if.version != inode.version)
    return Error(Code::precondition_failed, "the file has version " + std::to_string(inode.version));
  if (only_if.etag && *only_if.etag != inode.etag)
    return Error(Code::precondition_failed, "the file has ETag " + to_hex(inode.etag));
  return Status();
}

FileTime Change::time_of_change(const Inode& file, FileTime now) const {
  if (!lease || lease->step == LeaseStep::take || lease->changed < file.attributes.changed) return now;
  return std::clamp(lease->changed, now - kClientClockOff.count(), now + kClientClockOff.count());
}

void set_mode_owner_and_times(Attributes& attributes, const AttributeChange& change) {
  attributes.mode = change.mode.value_or(attributes.mode) & kModeMask;
  attributes.uid = change.uid.value_or(attributes.uid);
  attributes.gid = change.gid.value_or(attributes.gid);
  attributes.accessed = change.accessed.value_or(attributes.accessed);
  attributes.modified = change.modified.value_or(attributes.modified);
}

}  // namespace vnetfs::node
