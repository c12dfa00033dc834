// Identifies the content of a file in the ledger, with the hashes that its inode has anyway (docs/formats/ledger.md).
#pragma once

#include <iosfwd>
#include <string>

#include "node/model/schema/inode.h"

namespace vnetfs::node {

// Empty if the inode has no hashes from which a copy of the file could be recognized.
std::string content_digest(const Inode& file);
// The digest of a file whose SHA-256 begins with these bytes.
std::string content_digest(std::uint64_t size, ByteView hash);

// Whether the stream, which has this size, has the content. False for a malformed digest.
bool has_content(std::istream& stream, std::uint64_t size, std::string_view digest);

}  // namespace vnetfs::node
