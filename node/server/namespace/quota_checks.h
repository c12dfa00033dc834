// How changes of the directory tree observe quotas.
#pragma once

#include "node/server/namespace/namespace.h"

namespace vnetfs::node {

// What renaming `from` to `to` adds to the directory of `to`; nothing within one directory.
std::optional<Growth> growth_by_rename(const Slot& from, const Slot& to, bool exchange);
// The same for a further name of a file.
Growth growth_by_link(const Slot& from, const Slot& to, const Inode& inode);
// The same for new content.
std::optional<Growth> growth_by_content(const Slot& slot, const Inode& before, const Inode& after);

// `permission_denied` when the name is that of a directory with a quota, and the caller may not write to the directory
// above. It could otherwise replace the directory by one without a quota.
Task<Status> check_quota_stays(Tree& tree, const Caller& caller, const Resolved& at, Duration timeout);

}  // namespace vnetfs::node
