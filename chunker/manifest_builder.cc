#include "chunker/manifest_builder.h"

#include <utility>

#include "base/check.h"

namespace vnetfs::chunker {

void NodeCutter::add(const Record& record, std::vector<ManifestNode>& nodes, std::vector<Record>& references) {
  pending_.push_back(record);
  const bool ends = ends_node(pending_.size(), record, offset_);
  offset_ += record_length(level_, record);
  if (ends) flush(nodes, references);
}

void NodeCutter::flush(std::vector<ManifestNode>& nodes, std::vector<Record>& references) {
  if (pending_.empty()) return;
  NodeReference reference;
  for (const Record& record : pending_) {
    reference.length += record_length(level_, record);
    reference.extents += record_extents(level_, record);
  }
  nodes.push_back(encode_node(level_, pending_));
  reference.node = nodes.back().id;
  references.push_back(encode_reference(reference));
  pending_.clear();
}

void ManifestBuilder::add(const Extent& extent) {
  CHECK(extent.length <= kFileSizeMax - size_);
  size_ += extent.length;
  if (extent.is_hole()) holes_ += extent.length;
  add(0, encode_extent(extent));
}

void ManifestBuilder::add(std::size_t level, const Record& record) {
  if (level == levels_.size()) levels_.emplace_back(static_cast<std::uint8_t>(level));
  Level& here = levels_[level];
  here.head.push_back(record);
  if (!here.overflowed && here.head.size() <= kRootRecordsMax) return;
  here.overflowed = true;
  std::vector<Record> output;
  for (const Record& each : here.head) here.cutter.add(each, nodes_, output);
  here.head.clear();
  // This may add a level, which invalidates `here`.
  for (const Record& each : output) add(level + 1, each);
}

std::vector<ManifestNode> ManifestBuilder::take_nodes() { return std::exchange(nodes_, {}); }

Manifest ManifestBuilder::finish() {
  std::size_t level = 0;
  for (; level < levels_.size() && levels_[level].overflowed; ++level) {
    std::vector<Record> output;
    levels_[level].cutter.flush(nodes_, output);
    for (const Record& each : output) add(level + 1, each);
  }
  Manifest manifest;
  manifest.level = static_cast<std::uint8_t>(level);
  manifest.size = size_;
  manifest.holes = holes_;
  if (level < levels_.size()) manifest.records = std::move(levels_[level].head);
  manifest.update_etag();
  return manifest;
}

}  // namespace vnetfs::chunker
