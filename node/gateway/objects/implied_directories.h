// The directories that exist only because keys name them, and those that are keys themselves.
#pragma once

#include <string>

#include "node/gateway/objects/file_changes.h"

namespace vnetfs::gateway {

// For an operation that failed because of a missing directory: creates the directories above the path, so that the
// operation can be repeated. A file that has the name of one of them gets its escaped name. `not_found` if the bucket
// does not exist. With the operation's `loop`: `busy` if other clients remove the directories again and again.
Task<Status> make_directories_above(node::ClientParts& client, std::string path, ConflictLoop* loop = nullptr);
// Returns the id of a directory in a bucket, which is created like those above a path if it is missing.
Task<Result<Id>> provide_directory(node::ClientParts& client, std::string path);
// Removes this directory and those above it in its bucket, as far as they are empty, were not created on purpose, and
// have nothing but what S3 has given them. A directory that stays for another reason does no harm.
Task<void> remove_implied(node::ClientParts& client, std::string directory);
// Creates a directory on purpose, or makes an existing one such a directory.
Task<Result<node::Inode>> make_directory_key(node::ClientParts& client, std::string path,
                                             std::vector<node::Xattr> metadata);
// The key of a directory disappears; the directory itself stays while there are objects in it.
Task<Status> remove_directory_key(node::ClientParts& client, std::string path);

// Removes a bucket without objects, with directories that are left. `not_empty` if something else is in it.
Task<Status> remove_empty_bucket(node::ClientParts& client, std::string path);

}  // namespace vnetfs::gateway
