// What a file is for the clients of S3. Both parts come with a content, and no request changes them by themselves.
#pragma once

#include <optional>
#include <string>

#include "base/fields.h"
#include "chunker/manifest.h"

namespace vnetfs::node {

// The request that has stored an object, if its events have a name of their own.
enum class ObjectOrigin : std::uint8_t { other, copy, post };
constexpr ObjectOrigin max_enum_value(ObjectOrigin) { return ObjectOrigin::post; }

// Describes a content that was stored over HTTP. The node empties it when the content changes.
struct ObjectInfo {
  std::string etag;        // without quotes
  std::string checksum;    // its algorithm, a space, and its value
  std::string parts;       // empty if it was stored in one piece
  std::string encryption;  // the layout for SSE-C (docs/formats/sse-c.md)
  ObjectOrigin origin = ObjectOrigin::other;
  // Only in requests: the description counts for no other content than that with this inner ETag.
  std::optional<chunker::Etag> only_for;

  std::size_t bytes() const { return etag.size() + checksum.size() + parts.size() + encryption.size(); }
  bool operator==(const ObjectInfo&) const = default;
  VORTEX_FIELDS(etag, checksum, parts, encryption, origin, only_for, kExtensions)
};

enum class Versioning : std::uint8_t { off, enabled, suspended };
constexpr Versioning max_enum_value(Versioning) { return Versioning::suspended; }

// The id of the version that was stored while versioning was not enabled, and of a file without a label.
inline constexpr std::string_view kNullVersion = "null";

// Identifies a version of an object. A file that has one has a single name, and its content never changes.
struct VersionLabel {
  std::uint64_t sequence = 0;  // greater for later versions of a key
  std::uint64_t random = 0;
  bool null = false;
  bool marker = false;      // a delete marker
  std::string imported_id;  // that it had in another store; empty for the null version

  // Its name among the noncurrent versions, which also serves as an id. Names of later versions are less.
  std::string name() const;
  std::string id() const { return null ? std::string(kNullVersion) : imported_id.empty() ? name() : imported_id; }
  bool has_id(std::string_view text) const { return text == id() || text == name(); }
  bool is_valid() const;
  bool operator==(const VersionLabel&) const = default;
  VORTEX_FIELDS(sequence, random, null, marker, imported_id, kExtensions)
};

// Nothing if the text is not the name of a version.
std::optional<VersionLabel> parse_version_name(std::string_view text);
// Whether the text can be the id that a version had in another store. Those of this cluster cannot.
bool is_imported_version_id(std::string_view text);
bool is_version_id(std::string_view text);

}  // namespace vnetfs::node
