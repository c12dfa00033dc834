// Transfers of links, fifos, sockets and device files.
#pragma once

#include <sys/stat.h>

#include <string>

#include "node/client/remote/tree_writer.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/transfer.h"

namespace vnetfs::remote {

// Both replace an existing file of another kind, but not a directory.
Task<Status> store_special(Remote& to, node::TreeWriter& writer, struct stat about, std::string path, bool if_absent,
                           Transfer& done);
// Files that this user may not create are counted as left out.
Status fetch_special(Random& random, const node::Inode& inode, const std::string& here, Transfer& done);

// Both replace an existing link or file, but not a directory. With `if_absent` store_link() replaces nothing.
Task<Status> store_link(Remote& to, node::TreeWriter& writer, std::string source, std::string path, bool if_absent,
                        Transfer& done);
Status fetch_link(Random& random, const node::Inode& inode, const std::string& here);

// Gives `existing` another name. Replaces a file, but never a directory.
Status fetch_hard_link(Random& random, const std::string& existing, const std::string& here);

}  // namespace vnetfs::remote
