// The terms for versions that the gateway shares with the nodes.
#pragma once

#include "node/model/schema/object_places.h"

namespace vnetfs::gateway {

using node::is_delete_marker, node::is_version_id, node::kNullVersion, node::version_id_of;
using node::Versioning, node::VersionLabel;

// Nothing for a file that was stored without versioning, or changed in place. It is the null version.
inline const std::optional<VersionLabel>& label_of(const node::Inode& file) { return file.attributes.label; }

}  // namespace vnetfs::gateway
