// The attributes that the copy of a file gets.
#pragma once

#include "node/model/protocol/change.h"

namespace vnetfs::node {

// A locked copy could not follow its source, for example when that becomes a noncurrent version. So the target, which
// no client can change, keeps locks and default retentions in this attribute until it is promoted.
inline constexpr std::string_view kMirroredLockAttribute = "system.vortex.mirrored-lock";

// `is_copy`: the source is a snapshot of the target.
Attributes mirrored_attributes(const Inode& source, bool is_copy);
// Whether both have the attributes that change only with the content.
inline bool is_same_object(const Attributes& a, const Attributes& b) {
  return a.object == b.object && a.label == b.label;
}
// Empty if the copy has them. The time of access alone is no difference.
AttributeChange attribute_difference(const Attributes& wanted, const Inode& copy);
// Turns the attribute into the lock that it describes. Empty if the copy has none.
Result<AttributeChange> lock_at_promotion(const Inode& copy);

}  // namespace vnetfs::node
