// The attributes of local files, in both directions.
#pragma once

#include <sys/stat.h>

#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "node/model/schema/inode.h"

namespace vnetfs::remote {

// Without extended attributes.
node::Attributes attributes_of(const struct stat& about);
// The extended attributes that are transferred in both directions: `user.*` and access control lists. Others would give
// privileges on the machine that gets them. Symbolic links are followed.
Result<std::vector<node::Xattr>> xattrs_of(const std::string& path);
bool is_transferred(const node::Xattr& xattr);

// A local file keeps what it was for S3 in this attribute, so that it is the same object when it is stored again.
inline constexpr std::string_view kExportedObjectAttribute = "user.s3.object";
// The attributes for a local copy. Stored again, it may get other chunks, so that the node cannot verify that its
// content is the same; with `any_chunks`, it keeps its description nevertheless.
node::Attributes exported_attributes(const node::Inode& file, bool any_chunks = false);
// The attributes for storing a local file at this path.
node::Attributes imported_attributes(const struct stat& about, std::vector<node::Xattr> xattrs, std::string_view path);

// The attributes of a file that is created now by this user, for example from standard input.
node::Attributes new_attributes(Env& env, std::uint32_t mode);
std::optional<node::FileType> type_of(const struct stat& about);
// The bits of a local mode for this type.
mode_t format_of(node::FileType type);
// The device number of a device file.
std::optional<std::uint64_t> device_of(const struct stat& about);

// Whether the stored file needs no transfer: it has the type, size, time and other properties of the local one. `link`:
// the target of a local symbolic link.
bool unchanged(const node::Inode& there, const struct stat& here, const std::string& link);
bool same_owner_and_mode(const node::Attributes& a, const node::Attributes& b);

// Any key that may write can store a program with the set-user-ID or set-group-ID bit, or a device, with any owner. On
// this machine, such a file would give privileges to the user who opens it.
bool is_device(node::FileType type);
// For a file that is no directory. Returns whether it had one of these bits.
bool drop_set_id_bits(node::Attributes& attributes);
Error untrusted_device(const std::string& path);

// `modified`: nanoseconds since 1970, negative before.
timespec time_spec(std::int64_t modified);
// Sets mode, time, extended attributes and, for the superuser, the owner of a local file. Not for symbolic links.
// `incomplete` is incremented if an extended attribute is left out; many file systems have little space for them.
Status set_attributes(const std::string& path, const node::Attributes& attributes, std::uint64_t& incomplete);
// The same for the owner alone, of a link itself.
Status set_owner(const std::string& path, const node::Attributes& attributes);

}  // namespace vnetfs::remote
