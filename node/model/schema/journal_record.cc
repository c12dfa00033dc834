#include "node/model/schema/journal_record.h"

#include <algorithm>

#include "base/check.h"
#include "dht/partition/journal.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/object_origin.h"

namespace vnetfs::node {

static_assert(static_cast<std::uint8_t>(RecordKind::journal) == dht::kJournalKind &&
              static_cast<std::uint8_t>(RecordKind::journal_end) == dht::kJournalEndKind);

ChangedFile ChangedFile::of(const Inode& file) {
  // Any client can set these attributes, and a batch must fit its record.
  constexpr std::size_t kTextMax = 200;
  ChangedFile changed{file.id, file.type, file.version, file.size, file.etag};
  for (const Xattr& xattr : file.attributes.xattrs) {
    const std::string_view text = as_text(xattr.value);
    if (xattr.name == kVersionAttribute) changed.version_label = text.substr(0, kTextMax);
    if (xattr.name == kEtagAttribute && text.starts_with(to_hex(file.etag) + " "))
      changed.object_etag = text.substr(text.find(' ') + 1, kTextMax);
    static_assert(kEtagAttribute < kOriginAttribute);
    if (xattr.name == kOriginAttribute && !changed.object_etag.empty() && (text == kCopyOrigin || text == kPostOrigin))
      changed.object_etag.append(" ").append(text);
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
