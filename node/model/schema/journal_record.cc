#include "node/model/schema/journal_record.h"

#include <algorithm>

#include "base/check.h"
#include "dht/partition/journal.h"

namespace vnetfs::node {

static_assert(static_cast<std::uint8_t>(RecordKind::journal) == dht::kJournalKind &&
              static_cast<std::uint8_t>(RecordKind::journal_end) == dht::kJournalEndKind);

ChangedFile ChangedFile::of(const Inode& file) {
  // Any client can send any ETag, and a batch must fit its record.
  constexpr std::size_t kTextMax = 200;
  ChangedFile changed{file.id, file.type, file.version, file.size, file.etag, file.attributes.label};
  if (const std::optional<ObjectInfo>& object = file.attributes.object) {
    changed.object_etag = object->etag.substr(0, kTextMax);
    changed.origin = object->origin;
  }
  return changed;
}

JournalName JournalRecord::name(const Id& directory, std::string entry) {
  auto known = std::ranges::find(directories, directory, &JournalDirectory::id);
  if (known == directories.end()) known = directories.insert(known, {.id = directory});
  CHECK(directories.size() <= UINT8_MAX);
  return {static_cast<std::uint8_t>(known - directories.begin()), std::move(entry)};
}

bool JournalRecord::consistent() const {
  auto valid = [this](const std::optional<JournalName>& each) { return !each || each->directory < directories.size(); };
  return std::ranges::all_of(changes, valid, &JournalChange::at) &&
         std::ranges::all_of(changes, valid, &JournalChange::from);
}

dht::Key link_key(const Id& file, const Id& directory, std::string_view name) {
  dht::Key key = key_of(file, RecordKind::link, directory.bytes);
  key.name.insert(key.name.end(), name.begin(), name.end());
  return key;
}

std::optional<LinkName> link_name_in(const dht::Key& key) {
  const std::optional<ByteView> bytes = name_in(key, RecordKind::link);
  if (!bytes || bytes->size() <= Id::kSize) return std::nullopt;
  LinkName link{.name = std::string(as_text(bytes->subspan(Id::kSize)))};
  std::ranges::copy(bytes->first(Id::kSize), link.directory.bytes.begin());
  return link;
}

}  // namespace vnetfs::node
