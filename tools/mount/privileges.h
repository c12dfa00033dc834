// For a call with a descriptor, the kernel checks owner and mode as it saw them last. Another machine may have changed
// them since, so the mount checks again.
#pragma once

#include <sys/types.h>

#include "node/client/mount/mount.h"

namespace vnetfs::mount {

// What a write by this user takes away: set-user-ID and set-group-ID bits, and capabilities. Nothing if there are none.
std::optional<node::AttributeChange> without_privileges(const node::OpenFile& file, uid_t writer);

// Whether the thread may change the attributes of other users' files.
bool overrides_owner(int thread);

// Whether the change is one that the kernel makes for any user who may write.
bool only_drops_privileges(const node::AttributeChange& change, std::uint32_t mode);

}  // namespace vnetfs::mount
