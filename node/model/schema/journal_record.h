// What a change of the namespace appends to the journal of its partition (docs/design/change-feed.md).
#pragma once

#include "node/model/schema/keys.h"

namespace vnetfs::node {

enum class ChangeKind : std::uint8_t {
  created,     // it may replace a file; a directory that was moved into the tree has entries already
  modified,    // the content was changed or replaced
  attributes,  // also the number of links
  removed,     // or moved out of the tree, with everything below it
  renamed,     // it may replace a file, or an empty directory
  rescan,      // anything below this directory may have changed: the paths are too long or too many to report
};
constexpr ChangeKind max_enum_value(ChangeKind) { return ChangeKind::rescan; }
constexpr const char* to_string(ChangeKind kind) {
  constexpr const char* kNames[] = {"created", "modified", "attributes", "removed", "renamed", "rescan"};
  return kNames[static_cast<std::size_t>(kind)];
}

// A file as it was after the change. For a directory or a removed name, only the first two fields are certain to be
// set.
struct ChangedFile {
  Id id;
  FileType type = FileType::regular;
  std::uint64_t version = 0, size = 0;
  chunker::Etag etag{};
  // The events of S3 need the following fields.
  std::optional<VersionLabel> label;
  std::string object_etag;
  ObjectOrigin origin = ObjectOrigin::other;
  bool stays = false;  // a file that is removed has become a noncurrent version

  static ChangedFile of(const Inode& file);
  VORTEX_FIELDS(id, type, version, size, etag, label, object_etag, origin, stays, kExtensions)
};

struct JournalDirectory {
  Id id;
  std::string path;  // empty if it is unknown or too long
  VORTEX_FIELDS(id, path)
};

struct JournalName {
  std::uint8_t directory = 0;  // its index in the record
  std::string name;            // empty: the directory itself
  VORTEX_FIELDS(directory, name)
};

struct JournalChange {
  ChangeKind kind = ChangeKind::created;
  ChangedFile file;
  std::optional<JournalName> at;  // none: only other names are concerned
  std::optional<JournalName> from;
  bool other_names = false;  // the file has changed under all its names, which link_key() finds
  VORTEX_FIELDS(kind, file, at, from, other_names, kExtensions)
};

struct JournalRecord {
  static constexpr std::uint8_t kFormat = 1;
  FileTime time = 0;
  std::vector<JournalDirectory> directories;
  std::vector<JournalChange> changes;
  VORTEX_FIELDS(time, directories, changes, kExtensions)

  // Adds the directory, without its path, unless the record has it.
  JournalName name(const Id& directory, std::string entry);
  bool consistent() const;
};

// An inode with a record of its own has an empty record for each of its names.
dht::Key link_key(const Id& file, const Id& directory, std::string_view name);
struct LinkName {
  Id directory;
  std::string name;
};
// Nothing for the key of another record.
std::optional<LinkName> link_name_in(const dht::Key& key);

}  // namespace vnetfs::node
