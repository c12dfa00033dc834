// Transfers of fifos, sockets and device files.
#pragma once

#include <sys/stat.h>

#include <string>

#include "tools/remote/transfer.h"

namespace vnetfs::remote {

// The bits of a local mode for this type of special file.
mode_t format_of(node::FileType type);

// Both replace an existing file of another kind, but not a directory.
Task<Status> store_special(Remote& to, struct stat about, std::string path, bool if_absent, Transfer& done);
// Files that this user may not create are counted as left out.
Status fetch_special(Random& random, const node::Inode& inode, const std::string& here, Transfer& done);

}  // namespace vnetfs::remote
