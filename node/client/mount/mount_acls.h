// The access control lists of mounted files. The kernel applies them; the mount stores them as extended attributes.
//
// The mode is the truth for the three entries that correspond to it: they are taken from it whenever a list is read. So
// chmod() changes the list in the same step, through any interface.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "node/client/mount/mount.h"
#include "node/model/schema/posix_acl.h"

namespace vnetfs::node {

// `name`: kAccessAcl or kDefaultAcl. Nothing if the file has no such list, or an invalid one.
Task<Result<std::optional<ByteVector>>> read_acl(Mount& mount, MountedInode& inode, std::string name);

// Whether the program may keep the set-group-ID bit of a file with this group.
using KeepsSetGroup = std::function<bool(std::uint32_t gid)>;
// Sets the list, and with an access list the mode. An empty value removes it; that succeeds if there is none.
// `owner`: as for Mount::set().
Task<Status> write_acl(Mount& mount, MountedInode& inode, Xattr list, KeepsSetGroup keeps_set_group,
                       std::optional<std::uint32_t> owner = std::nullopt);

// Gives what is to be created the default list of the directory, or applies the umask if that has none.
Task<Status> inherit_acls(Mount& mount, MountedInode& directory, NewInode& made, std::uint32_t umask);

}  // namespace vnetfs::node
