// Builds a manifest from a stream of extents, in bounded memory.
#pragma once

#include <vector>

#include "chunker/manifest.h"

namespace vnetfs::chunker {

// Divides the records of one level into nodes.
class NodeCutter {
 public:
  // `offset` is the position of the first record in the file.
  NodeCutter(std::uint8_t level, std::uint64_t offset) : level_(level), offset_(offset) {}
  // Appends finished nodes to `nodes`, and their references to `references`.
  void add(const Record& record, std::vector<ManifestNode>& nodes, std::vector<Record>& references);
  void flush(std::vector<ManifestNode>& nodes, std::vector<Record>& references);
  // True if the last record ended a node.
  bool between_nodes() const { return pending_.empty(); }

 private:
  std::uint8_t level_;
  std::uint64_t offset_;  // of the next record
  std::vector<Record> pending_;
};

class ManifestBuilder {
 public:
  void add(const Extent& extent);
  // Returns the nodes finished so far. They must be stored before the manifest is used. Call regularly to limit memory.
  std::vector<ManifestNode> take_nodes();
  // Call once, followed by a final take_nodes().
  Manifest finish();

 private:
  struct Level {
    explicit Level(std::uint8_t number) : cutter(number, 0) {}
    std::vector<Record> head;  // all records, while they fit into the root
    bool overflowed = false;
    NodeCutter cutter;
  };
  void add(std::size_t level, const Record& record);

  std::vector<Level> levels_;
  std::vector<ManifestNode> nodes_;
  std::uint64_t size_ = 0, holes_ = 0;
};

}  // namespace vnetfs::chunker
