#include "node/model/schema/trash.h"

#include <algorithm>

#include "dht/partition/limits.h"

namespace vnetfs::node {

namespace {

constexpr std::string_view kTrashBinText = "vortex trash";
constexpr std::size_t kTrashPathBytes = 900;
static_assert(1 + kTrashPathBytes + 1 + TrashLabel::kBytes <= dht::kRecordNameMax);

// With a slash at the end, the text of a directory is the beginning of exactly those of the paths below it.
ByteVector trash_prefix(std::string_view path) {
  std::string text(path);
  if (!text.ends_with('/')) text += '/';
  text.resize(std::min(text.size(), kTrashPathBytes));
  return key_of(Id(), RecordKind::trash, as_bytes(text)).name;
}

}  // namespace

std::vector<Id> trash_bins(std::uint32_t partitions) {
  std::vector<Id> bins(partitions);
  Id key;
  std::ranges::copy(kTrashBinText, key.bytes.begin());
  for (std::uint32_t number = 0, found = 0; found < partitions; ++number) {
    store_le(key.bytes.data() + dht::kPartitionedBytes - sizeof(number), number);
    Id& bin = bins[dht::partition_of(key, partitions)];
    if (bin != Id()) continue;
    bin = key;
    ++found;
  }
  return bins;
}

dht::Key trash_key(const Id& bin, std::string_view path, const TrashLabel& label) {
  dht::Key key{.partition_key = bin, .name = trash_prefix(path)};
  key.name.push_back(0);
  Encoder encoder(key.name);
  encoder.put(label);
  return key;
}

std::optional<TrashLabel> trash_label_in(ByteView key_name) {
  const std::optional<ByteView> name = name_in(key_name, RecordKind::trash);
  if (!name || name->size() <= TrashLabel::kBytes) return std::nullopt;
  auto label = decode<TrashLabel>(name->last(TrashLabel::kBytes));
  if (!label.ok()) return std::nullopt;
  return *label;
}

bool is_listed_in_trash(ByteView key_name) {
  const std::optional<ByteView> name = name_in(key_name, RecordKind::trash);
  return name && as_text(*name).starts_with('/');
}

TrashRange trash_range(std::string_view path, bool below) {
  TrashRange range{.begin = trash_prefix(path)};
  if (!below) range.begin.push_back(0);
  range.end = range.begin;
  while (range.end.back() == 0xff) range.end.pop_back();
  ++range.end.back();
  return range;
}

}  // namespace vnetfs::node
