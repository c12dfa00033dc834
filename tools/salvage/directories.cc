#include "tools/salvage/directories.h"

#include <algorithm>

namespace vnetfs::salvage {

namespace {

using node::RecordKind;

struct PartOwner {
  Id directory;
  std::uint8_t depth = 0;
};

// The directories of the parts that have a partition key of their own. A fork names them, too.
std::map<Id, PartOwner> find_parts(Metadata& metadata) {
  std::map<Id, PartOwner> owners;
  auto add = [&owners](const Id& directory, node::Part part) {
    if (part.depth > 0) owners[node::partition_key_of(directory, part)] = PartOwner{directory, part.depth};
  };
  metadata.records().visit(dht::Key(), [&](const dht::PackedRecord& record) {
    if (node::name_in(record.key().name, RecordKind::part)) {
      auto header = read_record<node::PartHeader>(metadata, &record);
      if (header.ok()) add(header->directory, header->part);
    } else if (node::name_in(record.key().name, RecordKind::fork)) {
      auto fork = read_record<node::PartFork>(metadata, &record);
      if (!fork.ok()) return true;
      for (const node::Part part : {fork->part, fork->part.child_of(0), fork->part.child_of(1)})
        add(fork->directory, part);
    }
    return true;
  });
  return owners;
}

}  // namespace

std::map<Id, Directory> find_directories(Metadata& metadata) {
  const std::map<Id, PartOwner> owners = find_parts(metadata);
  std::map<Id, Directory> directories;
  directories[node::kRootDirectory];
  metadata.records().visit(dht::Key(), [&](const dht::PackedRecord& record) {
    const Id& key = record.key().partition_key;
    const auto part = owners.find(key);
    const PartOwner owner = part != owners.end() ? part->second : PartOwner{key, 0};
    const auto kind = static_cast<RecordKind>(record.key().name.front());
    if (kind == RecordKind::header) {
      auto header = read_record<node::DirectoryHeader>(metadata, &record);
      if (!header.ok() || header->id != key) return true;
      if (key != node::kRootDirectory) directories[header->parent].children.push_back(key);
      directories[key].header = std::move(*header);
    } else if (kind == RecordKind::modified) {
      auto modified = read_record<node::PartModified>(metadata, &record);
      if (modified.ok())
        directories[owner.directory].modified = std::max(directories[owner.directory].modified, modified->at);
    } else if (kind == RecordKind::entry) {
      // Large entries are those of files. Other records than those of the file system may have similar names.
      auto entry = record.in_file() ? Result<node::Entry>(node::Entry()) : node::decode_entry(record.value());
      if (!entry.ok() && !directories.contains(owner.directory)) return true;
      directories[owner.directory].parts[key] = owner.depth;
      if (entry.ok() && entry->kind == node::EntryKind::directory) directories[entry->id].has_entry = true;
    }
    return true;
  });
  return directories;
}

std::map<std::string, const dht::PackedRecord*> entries_of(const Directory& directory, const dht::RecordMap& records) {
  // While a part is split, entries move to deeper ones.
  std::multimap<std::uint8_t, Id> by_depth;
  for (const auto& [key, depth] : directory.parts) by_depth.emplace(depth, key);
  std::map<std::string, const dht::PackedRecord*> entries;
  for (const auto& part : by_depth) {
    records.visit(node::key_of(part.second, RecordKind::entry), [&](const dht::PackedRecord& record) {
      const std::optional<ByteView> name = node::name_in(record.key().name, RecordKind::entry);
      if (record.key().partition_key != part.second || !name) return false;
      entries[std::string(as_text(*name))] = &record;
      return true;
    });
  }
  return entries;
}

}  // namespace vnetfs::salvage
