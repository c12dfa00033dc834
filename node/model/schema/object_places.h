// The places that one object of S3 can have: its natural path, its escaped path, and its noncurrent versions.
#pragma once

#include "node/model/schema/inode.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

// The name that the file has as a noncurrent version; empty if it has no label.
std::string_view version_name_of(const Inode& file);
// A label may end with this, and the id that the version had in another S3 store.
inline constexpr std::string_view kImportedIdMark = " id=";
// Whether the text can be such an id. Those of this cluster cannot.
bool is_imported_version_id(std::string_view text);
// Whether its label is one that S3 lists as a version with a content.
bool is_labelled_as_version(const Inode& file);
// Whether the labels and what describes the contents are equal, apart from the inner ETags.
bool have_same_description(const Inode& file, const Inode& copy);
// Whether the path is that of a directory with noncurrent versions, or of something in it.
bool is_among_versions(const Path& path);
// The directory with the noncurrent versions of the object that has this path in any of its places.
std::string versions_directory_of(const Path& object);

}  // namespace vnetfs::node
