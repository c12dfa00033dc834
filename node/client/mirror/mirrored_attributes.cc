#include "node/client/mirror/mirrored_attributes.h"

namespace vnetfs::node {

namespace {
struct MirroredLock {
  static constexpr std::uint8_t kFormat = 1;
  RetentionTerm retention;
  bool legal_hold = false;
  std::optional<DirectoryLock> locking;
  VORTEX_FIELDS(retention, legal_hold, locking, kExtensions)
};
}  // namespace

Attributes mirrored_attributes(const Inode& source, bool is_copy) {
  Attributes attributes = source.attributes;
  attributes.born = 1;  // it inherits nothing
  std::vector<Xattr>& xattrs = attributes.xattrs;
  if (is_copy) return attributes;
  // Any client may have set it.
  std::erase_if(xattrs, [](const Xattr& xattr) { return xattr.name == kMirroredLockAttribute; });
  const ObjectLock lock = source.lock.value_or(ObjectLock());
  if (lock.retention.mode == RetentionMode::none && !lock.legal_hold && !source.locking) return attributes;
  xattrs.push_back({std::string(kMirroredLockAttribute),
                    encode_record(MirroredLock{lock.retention, lock.legal_hold, source.locking})});
  std::ranges::sort(xattrs, {}, &Xattr::name);
  return attributes;
}

AttributeChange attribute_difference(const Attributes& wanted, const Inode& copy) {
  const Attributes& present = copy.attributes;
  const std::vector<Xattr>& xattrs = wanted.xattrs;
  AttributeChange change;
  for (const Xattr& xattr : xattrs)
    if (std::ranges::count(present.xattrs, xattr) == 0) change.xattrs.push_back(xattr);
  for (const Xattr& xattr : present.xattrs)
    if (std::ranges::count(xattrs, xattr) == 0) change.xattrs_gone.push_back(xattr.name);
  if (wanted.mode != present.mode) change.mode = wanted.mode;
  if (wanted.uid != present.uid) change.uid = wanted.uid;
  if (wanted.gid != present.gid) change.gid = wanted.gid;
  if (wanted.modified != present.modified) change.modified = wanted.modified;
  if (!change.empty()) change.accessed = wanted.accessed;
  return change;
}

Result<AttributeChange> lock_at_promotion(const Inode& copy) {
  AttributeChange change;
  const auto xattr = std::ranges::find(copy.attributes.xattrs, kMirroredLockAttribute, &Xattr::name);
  if (xattr == copy.attributes.xattrs.end()) return change;
  ASSIGN_OR_RETURN(const MirroredLock wanted, decode_record<MirroredLock>(xattr->value));
  change.xattrs_gone.push_back(xattr->name);
  change.locking = wanted.locking;
  // A former source has locks of its own, which are never weakened.
  const RetentionTerm own = copy.lock.value_or(ObjectLock()).retention;
  if (!own.covers(wanted.retention)) {
    change.lock.retention =
        RetentionTerm{std::max(own.mode, wanted.retention.mode), std::max(own.until, wanted.retention.until)};
    change.lock.bypass_governance = true;
  }
  if (wanted.legal_hold) change.lock.legal_hold = true;
  return change;
}

}  // namespace vnetfs::node
