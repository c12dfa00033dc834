#include "chunker/manifest_reader.h"

#include <algorithm>

#include "base/check.h"

namespace vnetfs::chunker {

Task<Result<const ManifestReader::LoadedNode*>> ManifestReader::locate(std::uint8_t level, std::uint64_t offset) {
  CHECK(level < manifest_.level && offset <= manifest_.size);
  path_.resize(manifest_.level);
  // The end of the file belongs to the last node.
  const std::uint64_t byte = std::min(offset, manifest_.size - 1);
  for (int at = manifest_.level; at > level; --at) {
    auto below = static_cast<std::size_t>(at - 1);
    if (path_[below] && path_[below]->begin <= byte && byte < path_[below]->end) continue;
    bool at_root = at == manifest_.level;
    const std::vector<Record>& records = at_root ? manifest_.records : path_[static_cast<std::size_t>(at)]->records;
    LoadedNode node;
    NodeReference reference;
    node.begin = at_root ? 0 : path_[static_cast<std::size_t>(at)]->begin;
    for (const Record& record : records) {
      node.end = node.begin + record_length(static_cast<std::uint8_t>(at), record);
      reference = *decode_reference(record);
      if (byte < node.end) break;
      node.begin = node.end;
    }
    node.id = reference.node;
    CO_ASSIGN_OR_RETURN(ByteVector bytes, co_await source_.load(node.id));
    const bool last = node.end == manifest_.size;
    CO_ASSIGN_OR_RETURN(node.records,
                        decode_node(bytes, static_cast<std::uint8_t>(below), reference, node.begin, last));
    path_[below] = std::move(node);
  }
  co_return &*path_[level];
}

Task<Result<ExtentLookup>> ManifestReader::find(std::uint64_t offset, std::uint64_t length, std::size_t extents_max) {
  ExtentLookup found;
  const std::uint64_t begin = std::min(offset, manifest_.size);
  const std::uint64_t end = begin + std::min(length, manifest_.size - begin);
  found.covered_to = begin;
  std::uint64_t noted_to = begin;  // nodes that begin before this offset are in found.nodes already
  while (found.covered_to < end && found.extents.size() < extents_max) {
    const std::uint64_t before = found.covered_to;
    const std::vector<Record>* records = &manifest_.records;
    std::uint64_t at = 0;
    if (manifest_.level > 0) {
      CO_ASSIGN_OR_RETURN(const LoadedNode* leaf, co_await locate(0, found.covered_to));
      records = &leaf->records;
      at = leaf->begin;
      for (const auto& node : path_)
        if (node->begin >= noted_to && node->begin < end) found.nodes.push_back(node->id);
      noted_to = leaf->end;
    }
    for (const Record& record : *records) {
      if (at >= end || found.extents.size() == extents_max) break;
      const FileExtent placed{at, *decode_extent(record)};
      at += placed.extent.length;
      if (at <= found.covered_to) continue;
      found.extents.push_back(placed);
      found.covered_to = std::min(at, end);
    }
    if (found.covered_to == before) co_return Error(Code::damaged, "manifest: the size exceeds the extents");
  }
  co_return std::move(found);
}

}  // namespace vnetfs::chunker
