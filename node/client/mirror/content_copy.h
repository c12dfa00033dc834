// Gives a regular file of the target the content of one of the source.
#pragma once

#include "node/client/mirror/mirror_link.h"

namespace vnetfs::node {

// The copy has the same extents, so only chunks are sent that the target cluster lacks. Returns `present` if that has
// the content already. `only_small`: returns nothing, and leaves the target as it is, if the file is large.
Task<Result<std::optional<Inode>>> copy_content(MirrorLink& link, const OpenedFile& source, std::string path,
                                                Attributes attributes, std::optional<Inode> present, bool only_small);

}  // namespace vnetfs::node
