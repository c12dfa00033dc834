#include "chunker/manifest_edit.h"

#include <algorithm>
#include <map>
#include <utility>

namespace vnetfs::chunker {
namespace {

// A change on one level of the tree: `records` replace the records for [begin, end) of the old file.
struct Change {
  std::uint64_t begin = 0, end = 0;
  std::vector<Record> records;
};

// The nodes that an edit creates, without duplicates.
class NewNodes {
 public:
  // Adds new nodes. Returns `too_large` if the edit exceeds kEditBytesMax.
  Status keep(std::vector<ManifestNode> cut) {
    for (ManifestNode& node : cut) {
      cut_bytes_ += node.bytes.size();
      if (cut_bytes_ > kEditBytesMax)
        return Error(Code::too_large,
                     "the edit would rewrite too much of the manifest; split it, or write the file again");
      if (by_id_.try_emplace(node.id, nodes_.size()).second) nodes_.push_back(std::move(node));
    }
    return {};
  }
  const ManifestNode* find(const ChunkId& id) const {
    auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : &nodes_[found->second];
  }
  // Returns the nodes below `level`. Those above are no longer referenced.
  std::vector<ManifestNode> take_below(std::uint8_t level) {
    std::erase_if(nodes_, [level](const ManifestNode& node) { return node.level >= level; });
    return std::move(nodes_);
  }

 private:
  std::size_t cut_bytes_ = 0;
  std::vector<ManifestNode> nodes_;
  std::map<ChunkId, std::size_t> by_id_;
};

// The records before `begin` and those from `end` on. `records` begin at offset `at`.
struct SplitRecords {
  std::vector<Record> before, after;
};
SplitRecords split(std::uint8_t level, const std::vector<Record>& records, std::uint64_t at, std::uint64_t begin,
                   std::uint64_t end) {
  SplitRecords sides;
  for (const Record& record : records) {
    if (at < begin) sides.before.push_back(record);
    if (at >= end) sides.after.push_back(record);
    at += record_length(level, record);
  }
  return sides;
}

// Extends the range to whole extents, and adds their parts outside the range to the replacement.
Task<Result<Change>> align_to_extents(ManifestReader& reader, std::uint64_t begin, std::uint64_t end,
                                      std::vector<Extent> replacement) {
  Change change{begin, end};
  const std::uint64_t size = reader.manifest().size;
  if (begin < size) {
    CO_ASSIGN_OR_RETURN(ExtentLookup found, co_await reader.find(begin, 1, 1));
    const FileExtent& first = found.extents.at(0);
    if (first.offset < begin) {
      replacement.insert(replacement.begin(), first.extent.part(0, begin - first.offset));
      change.begin = first.offset;
    }
  }
  // For an empty range within an extent, `begin` and `end` are in the same extent, and both parts are kept.
  if (end < size) {
    CO_ASSIGN_OR_RETURN(ExtentLookup found, co_await reader.find(end, 1, 1));
    const FileExtent& last = found.extents.at(0);
    if (last.offset < end) {
      std::uint64_t used = end - last.offset;
      replacement.push_back(last.extent.part(used, last.extent.length - used));
      change.end = last.offset + last.extent.length;
    }
  }
  for (const Extent& extent : replacement) change.records.push_back(encode_extent(extent));
  co_return std::move(change);
}

// The bytes in holes outside of [begin, end). Only files with holes pay for counting, and only for so many extents: the
// others are assumed to be holes if they are replaced, and data if they are kept.
Task<Result<std::uint64_t>> holes_outside(ManifestReader& reader, std::uint64_t begin, std::uint64_t end) {
  constexpr std::size_t kCountedMax = 16'384;
  const std::uint64_t size = reader.manifest().size, all = reader.manifest().holes;
  if (all == 0 || begin == end) co_return all;
  const bool counts_kept = end == size && begin < end - begin;
  const std::uint64_t from = counts_kept ? 0 : begin, to = counts_kept ? begin : end;
  if (from == to) co_return std::uint64_t(0);
  CO_ASSIGN_OR_RETURN(const ExtentLookup found, co_await reader.find(from, to - from, kCountedMax));
  std::uint64_t holes = 0;
  for (const auto& [offset, extent] : found.extents)
    if (extent.is_hole()) holes += std::min(offset + extent.length, to) - std::max(offset, from);
  co_return counts_kept ? holes : all - std::min(all, holes + (to - std::min(to, found.covered_to)));
}

// Rewrites the nodes of one level, from the one that contains the beginning of the change until a node boundary
// coincides with an old one. If the data behind is `moved`, that is the end of the file. Returns the change of the next
// level.
Task<Result<Change>> rewrite_nodes(ManifestReader& reader, std::uint8_t level, Change change, bool moved,
                                   NewNodes& new_nodes) {
  const std::uint64_t size = reader.manifest().size;
  Change above;
  std::vector<ManifestNode> cut;
  CO_ASSIGN_OR_RETURN(const auto* first, co_await reader.locate(level, change.begin));
  above.begin = first->begin;
  NodeCutter cutter(level, above.begin);
  const SplitRecords first_sides = split(level, first->records, above.begin, change.begin, change.end);
  for (const Record& record : first_sides.before) cutter.add(record, cut, above.records);
  for (const Record& record : change.records) {
    cutter.add(record, cut, above.records);
    CO_RETURN_IF_ERROR(new_nodes.keep(std::exchange(cut, {})));
  }
  std::uint64_t at = change.end;
  while (at < size) {
    CO_ASSIGN_OR_RETURN(const auto* next, co_await reader.locate(level, at));
    if (!moved && cutter.between_nodes() && next->begin == at) break;
    const SplitRecords sides = split(level, next->records, next->begin, at, at);
    for (const Record& record : sides.after) cutter.add(record, cut, above.records);
    CO_RETURN_IF_ERROR(new_nodes.keep(std::exchange(cut, {})));
    at = next->end;
  }
  if (at == size) cutter.flush(cut, above.records);
  CO_RETURN_IF_ERROR(new_nodes.keep(std::move(cut)));
  above.end = at;
  co_return std::move(above);
}

// Returns the bytes of a new node, or loads an existing one.
Task<Result<ByteVector>> bytes_of(NodeSource& source, ChunkId id, const NewNodes& new_nodes) {
  const ManifestNode* made = new_nodes.find(id);
  if (made != nullptr) co_return made->bytes;
  co_return co_await source.load(id);
}

// Removes levels that are no longer needed: moves the records of the root's children to the root if all of them fit.
Task<Status> remove_levels(NodeSource& source, Manifest& manifest, const NewNodes& new_nodes) {
  // With more children there are more than kRootRecordsMax records, since only the last node may have fewer than the
  // minimum.
  constexpr std::size_t kChildrenMax = (kRootRecordsMax - 1) / kNodeRecordsMin + 1;
  while (manifest.level > 0 && manifest.records.size() <= kChildrenMax) {
    auto below = static_cast<std::uint8_t>(manifest.level - 1);
    std::vector<Record> records;
    std::uint64_t offset = 0;
    for (std::size_t i = 0; i < manifest.records.size() && records.size() <= kRootRecordsMax; ++i) {
      const NodeReference reference = *decode_reference(manifest.records[i]);
      CO_ASSIGN_OR_RETURN(ByteVector bytes, co_await bytes_of(source, reference.node, new_nodes));
      const bool last = i + 1 == manifest.records.size();
      CO_ASSIGN_OR_RETURN(auto decoded, decode_node(bytes, below, reference, offset, last));
      offset += reference.length;
      records.insert(records.end(), decoded.begin(), decoded.end());
    }
    if (records.size() > kRootRecordsMax) break;
    manifest.records = std::move(records);
    manifest.level = below;
  }
  co_return Status();
}

// Adds levels below a root with too many records.
Status add_levels(Manifest& manifest, NewNodes& new_nodes) {
  while (manifest.records.size() > kRootRecordsMax) {
    if (manifest.level == kManifestLevelMax) return Error(Code::too_large, "the manifest would have too many levels");
    std::vector<Record> references;
    std::vector<ManifestNode> cut;
    NodeCutter cutter(manifest.level, 0);
    for (const Record& record : manifest.records) {
      cutter.add(record, cut, references);
      RETURN_IF_ERROR(new_nodes.keep(std::exchange(cut, {})));
    }
    cutter.flush(cut, references);
    RETURN_IF_ERROR(new_nodes.keep(std::move(cut)));
    manifest.records = std::move(references);
    ++manifest.level;
  }
  return {};
}

}  // namespace

Task<Result<ManifestEdit>> splice(NodeSource& source, Manifest manifest, std::uint64_t begin, std::uint64_t end,
                                  std::vector<Extent> replacement) {
  if (begin > end || begin > kFileSizeMax) co_return Error(Code::invalid_argument, "invalid range");
  if (begin > manifest.size) {
    replacement.insert(replacement.begin(), Extent::hole(begin - manifest.size));
    begin = manifest.size;
  }
  end = std::clamp(end, begin, manifest.size);
  ManifestEdit edit;
  if (begin == end && replacement.empty()) {
    edit.manifest = std::move(manifest);
    co_return std::move(edit);
  }
  edit.manifest.size = manifest.size - (end - begin);
  for (const Extent& extent : replacement) {
    if (extent.length > kFileSizeMax - edit.manifest.size)
      co_return Error(Code::too_large, "the file would be too large");
    edit.manifest.size += extent.length;
    if (extent.is_hole()) edit.manifest.holes += extent.length;
  }
  // Splitting extents at both ends of the range may add two.
  CO_ASSIGN_OR_RETURN(RecordTotals totals, sum_records(manifest.level, manifest.records));
  if (replacement.size() + 2 > kExtentsMax - totals.extents)
    co_return Error(Code::too_large, "the file would have too many extents");
  const bool moved = end < manifest.size && edit.manifest.size != manifest.size;
  const std::uint8_t level = manifest.level;
  NewNodes new_nodes;
  ManifestReader reader(source, std::move(manifest));
  CO_ASSIGN_OR_RETURN(const std::uint64_t holes_kept, co_await holes_outside(reader, begin, end));
  edit.manifest.holes = std::min(edit.manifest.holes + holes_kept, edit.manifest.size);
  CO_ASSIGN_OR_RETURN(Change change, co_await align_to_extents(reader, begin, end, std::move(replacement)));
  for (std::uint8_t at = 0; at < level; ++at) {
    CO_ASSIGN_OR_RETURN(change, co_await rewrite_nodes(reader, at, std::move(change), moved, new_nodes));
  }
  SplitRecords sides = split(level, reader.manifest().records, 0, change.begin, change.end);
  edit.manifest.level = level;
  edit.manifest.records = std::move(sides.before);
  auto& records = edit.manifest.records;
  records.insert(records.end(), change.records.begin(), change.records.end());
  records.insert(records.end(), sides.after.begin(), sides.after.end());
  CO_RETURN_IF_ERROR(add_levels(edit.manifest, new_nodes));
  CO_RETURN_IF_ERROR(co_await remove_levels(source, edit.manifest, new_nodes));
  if (edit.manifest.records.empty()) edit.manifest.level = 0;
  edit.manifest.update_etag();
  // Removing levels may have left unreferenced nodes.
  edit.new_nodes = new_nodes.take_below(edit.manifest.level);
  co_return std::move(edit);
}

}  // namespace vnetfs::chunker
