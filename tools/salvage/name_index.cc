#include "tools/salvage/name_index.h"

#include <algorithm>

#include "base/hash.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/path.h"
#include "node/model/schema/trash.h"

namespace vnetfs::salvage {
namespace {

using node::RecordKind;

ByteVector name_key(const Id& directory, std::string_view name) {
  return concatenated(directory.bytes, as_bytes(name));
}

// Like the numbered backups of cp: "report.txt.~1~".
std::string numbered_name(const std::string& name, std::uint64_t number) {
  const std::string suffix = ".~" + std::to_string(number) + "~";
  return name.substr(0, kNameMax - suffix.size()) + suffix;
}

}  // namespace

// What has survived of a directory.
struct NameIndex::Facts {
  std::optional<dht::Key> header;  // in the trash: the record of its removal
  node::FileTime modified = 0;     // according to its parts
  bool is_named = false;           // by an entry of its parent
  bool has_entries = false;
  bool has_children = false;  // directories whose headers name it as their parent
  bool in_trash = false, visited = false;
  VORTEX_FIELDS(header, modified, is_named, has_entries, has_children, in_trash, visited)
};

struct NameIndex::Name {
  dht::Key record;             // an entry, or a record of the trash; without a name: the id of a directory
  std::uint8_t depth = 0;      // of the part with the entry
  std::uint64_t numbered = 0;  // in the trash: the last number that was appended to this name
  VORTEX_FIELDS(record, depth, numbered)
};

struct NameIndex::PartOwner {
  Id directory;
  std::uint8_t depth = 0;
  VORTEX_FIELDS(directory, depth)
};

template <class F>
void NameIndex::change(const Id& directory, F f) {
  Facts facts = directories_.find_as<Facts>(directory.bytes).value_or(Facts());
  f(facts);
  directories_.put(directory.bytes, encode(facts));
}

NameIndex::NameIndex(Metadata& metadata, ScratchSpace& scratch)
    : metadata_(metadata), owners_(scratch), directories_(scratch), names_(scratch) {
  directories_.put(node::kRootDirectory.bytes, encode(Facts()));
  const ScratchRecords& records = metadata.records();
  records.visit_section(RecordKind::part, [this](const dht::PackedRecord& record) { add_parts(record); });
  records.visit_section(RecordKind::entry, [this](const dht::PackedRecord& record) { add_entry(record); });
  records.visit_section(RecordKind::header, [this](const dht::PackedRecord& record) { add_header(record); });
  add_trash(scratch);
}

NameIndex::PartOwner NameIndex::owner_of(const Id& partition_key) const {
  return owners_.find_as<PartOwner>(partition_key.bytes).value_or(PartOwner{partition_key, 0});
}

// A fork names the directory of its parts, too.
void NameIndex::add_parts(const dht::PackedRecord& record) {
  auto add = [this](const Id& directory, node::Part part) {
    if (part.depth > 0)
      owners_.put(node::partition_key_of(directory, part).bytes, encode(PartOwner{directory, part.depth}));
  };
  if (node::name_in(record.key().name, RecordKind::part)) {
    const auto header = metadata_.decoded<node::PartHeader>(record.key());
    if (header.ok()) add(header->directory, header->part);
  } else if (node::name_in(record.key().name, RecordKind::fork)) {
    const auto fork = metadata_.decoded<node::PartFork>(record.key());
    if (!fork.ok()) return;
    for (const node::Part part : {fork->part, fork->part.child_of(0), fork->part.child_of(1)})
      add(fork->directory, part);
  }
}

void NameIndex::add_entry(const dht::PackedRecord& record) {
  const std::optional<ByteView> name = node::name_in(record.key().name, RecordKind::entry);
  if (!name || !node::check_name(as_text(*name)).ok()) return;
  const PartOwner owner = owner_of(record.key().partition_key);
  // Large entries are those of files. Other records than those of the file system may have similar names.
  const auto entry = record.in_file() ? Result<node::Entry>(node::Entry()) : node::decode_entry(record.value());
  if (entry.ok() && std::exchange(last_filled_, owner.directory) != owner.directory)
    change(owner.directory, [](Facts& facts) { facts.has_entries = true; });
  if (entry.ok() && entry->kind == node::EntryKind::directory)
    change(entry->id, [](Facts& facts) { facts.is_named = true; });
  // While a part is split, entries move to deeper ones.
  const ByteVector key = name_key(owner.directory, as_text(*name));
  const std::optional<Name> other = names_.find_as<Name>(key);
  if (!other || other->depth < owner.depth) names_.put(key, encode(Name{record.key().copy(), owner.depth}));
}

void NameIndex::add_header(const dht::PackedRecord& record) {
  const Id& id = record.key().partition_key;
  if (node::name_in(record.key().name, RecordKind::modified)) {
    const auto time = metadata_.decoded<node::PartModified>(record.key());
    if (time.ok())
      change(owner_of(id).directory, [&](Facts& facts) { facts.modified = std::max(facts.modified, time->at); });
  }
  if (!node::name_in(record.key().name, RecordKind::header)) return;
  const auto header = metadata_.decoded<node::DirectoryHeader>(record.key());
  if (!header.ok() || header->id != id) return;
  bool is_named = false;
  change(id, [&](Facts& facts) {
    facts.header = record.key().copy();
    is_named = facts.is_named;
  });
  if (is_named || id == node::kRootDirectory) return;
  // A directory knows its parent and its name, so it does not depend on its entry.
  change(header->parent, [](Facts& facts) { facts.has_children = true; });
  const bool free = node::check_name(header->name).ok() && !names_.find(name_key(header->parent, header->name));
  names_.put(name_key(header->parent, free ? header->name : id.hex()), encode(Name{dht::Key{id, ByteVector()}}));
}

Id NameIndex::trash_directory() { return sha256(as_bytes(kTrashDirectory)); }

// Directories keep their names, and then the latest removal of each path.
void NameIndex::add_trash(ScratchSpace& scratch) {
  ScratchMap latest_first(scratch);
  metadata_.records().visit_section(RecordKind::trash, [&latest_first](const dht::PackedRecord& record) {
    const auto label = node::trash_label_in(record.key().name);
    if (label && node::is_listed_in_trash(record.key().name))
      latest_first.put(concatenated(ordered_key(~static_cast<std::uint64_t>(label->removed)), record.sort_key()));
  });
  for (const bool directories : {true, false}) {
    for (auto item = latest_first.first(); item; item = latest_first.after(item->key)) {
      const dht::Key key = dht::key_in(ByteView(item->key).subspan(sizeof(std::uint64_t))).copy();
      if (!add_trashed(key, directories).ok() && !directories) ++unreadable_in_trash_;
    }
  }
}

Status NameIndex::add_trashed(const dht::Key& key, bool directories) {
  ASSIGN_OR_RETURN(const auto trashed, metadata_.decoded<node::TrashRecord>(key));
  ASSIGN_OR_RETURN(const node::Entry entry, node::decode_entry(trashed.entry));
  ASSIGN_OR_RETURN(const node::Path former, node::Path::parse(trashed.path));
  if (former.root()) return Code::damaged;
  for (const std::string& name : former.names) RETURN_IF_ERROR(node::check_name(name));
  const bool is_file = entry.kind != node::EntryKind::directory;
  const ByteVector implied = encode(Facts{.in_trash = true});
  Id parent = trash_directory();
  if (!directories_.find(parent.bytes)) directories_.put(parent.bytes, implied);
  for (std::size_t i = 0; i + is_file < former.names.size(); ++i) {
    const ByteVector place = name_key(parent, former.names[i]);
    parent = sha256(place);
    if (directories_.find(parent.bytes)) continue;
    directories_.put(parent.bytes, implied);
    names_.put(place, encode(Name{dht::Key{parent, ByteVector()}}));
  }
  if (directories && !is_file) change(parent, [&key](Facts& facts) { facts.header = facts.header.value_or(key); });
  if (directories || !is_file) return Status();
  const ByteVector wanted = name_key(parent, former.names.back());
  ByteVector place = wanted;
  if (std::optional<Name> taken = names_.find_as<Name>(wanted)) {
    while (names_.find(place)) place = name_key(parent, numbered_name(former.names.back(), ++taken->numbered));
    names_.put(wanted, encode(*taken));
  }
  names_.put(place, encode(Name{key}));
  return Status();
}

std::optional<NameIndex::Directory> NameIndex::directory(const Id& id) {
  const std::optional<Facts> facts = directories_.find_as<Facts>(id.bytes);
  if (!facts || facts->visited) return std::nullopt;
  Result<node::DirectoryHeader> header = Code::not_found;
  if (facts->header && facts->in_trash) {
    const auto trashed = metadata_.decoded<node::TrashRecord>(*facts->header);
    if (trashed.ok()) header = node::decode_record<node::DirectoryHeader>(trashed->header);
  } else if (facts->header) {
    header = metadata_.decoded<node::DirectoryHeader>(*facts->header);
  }
  Directory found;
  if (header.ok()) {
    found.inode = node::to_inode(std::move(*header));
    if (facts->modified != 0) found.inode->attributes.modified = facts->modified;
  } else if (!facts->in_trash && id != node::kRootDirectory) {
    found.state = facts->has_entries ? State::partial : State::lost;
  }
  return found;
}

void NameIndex::mark_visited(const Id& id) {
  change(id, [](Facts& facts) { facts.visited = true; });
}

std::optional<Id> NameIndex::next_unvisited(const std::optional<Id>& after, bool only_tops) const {
  auto item = after ? directories_.after(after->bytes) : directories_.first();
  for (; item; item = directories_.after(item->key)) {
    const Facts facts = decode<Facts>(item->value).value();
    if (facts.visited || (only_tops && (facts.is_named || facts.header))) continue;
    if (facts.has_entries || facts.has_children) return leading_id(item->key);
  }
  return std::nullopt;
}

Result<node::Entry> NameIndex::read_entry(const dht::Key& key, Id& partition_key) {
  partition_key = key.partition_key;
  if (key.name.empty()) return node::entry_of(node::EntryKind::directory, key.partition_key, node::FileType::directory);
  if (node::name_in(key, RecordKind::entry)) {
    ASSIGN_OR_RETURN(const ByteVector value, metadata_.value(key));
    return node::decode_entry(value);
  }
  ASSIGN_OR_RETURN(const auto trashed, metadata_.decoded<node::TrashRecord>(key));
  partition_key = trashed.partition_key;
  return node::decode_entry(trashed.entry);
}

std::optional<NameIndex::Child> NameIndex::next_child(const Id& directory, const std::string& after) {
  const auto item = names_.after(name_key(directory, after));
  if (!item || leading_id(item->key) != directory) return std::nullopt;
  Id partition_key;
  Result<node::Entry> entry = read_entry(decode<Name>(item->value)->record, partition_key);
  return Child{std::string(as_text(item->key).substr(Id::kSize)), std::move(entry), partition_key};
}

}  // namespace vnetfs::salvage
