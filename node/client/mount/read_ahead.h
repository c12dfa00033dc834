// Reads a file in segments, ahead of the programs that read it in order.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/env.h"
#include "base/task_group.h"
#include "net/link_meter.h"

namespace vnetfs::node {

class ReadAhead {
 public:
  // Returns exactly the bytes of this range, which is inside the file.
  using Fetch = std::function<Task<Result<Buffer>>(std::uint64_t offset, std::uint64_t length)>;

  // `size`: of the file. Segments are fetched by tasks in `group`, which may outlive this object.
  ReadAhead(Env& env, TaskGroup& group, std::uint64_t size, Fetch fetch, const net::LinkMeter& link)
      : env_(env), group_(group), size_(size), fetch_(std::move(fetch)), link_(link) {}

  // Returns the bytes of the range, truncated at the end of the file. Any number of calls at once; keep the object
  // until they have returned.
  Task<Result<std::vector<Buffer>>> read(std::uint64_t offset, std::uint64_t length);

 private:
  struct Segment;
  using SegmentPtr = std::shared_ptr<Segment>;
  // Reads that follow each other.
  struct Stream {
    std::uint64_t next = 0;    // where they continue
    std::uint64_t window = 0;  // size of the next segment; 0 for random access
    std::uint64_t used = 0;    // the number of its last read
    bool continued = false;    // it has had more than one
  };
  static Task<void> fill(Fetch fetch, SegmentPtr segment);
  SegmentPtr begin_segment(Stream& stream, std::uint64_t offset, std::uint64_t end);
  SegmentPtr segment_at(Stream& stream, std::uint64_t offset, std::uint64_t end);
  Stream& note_read(std::uint64_t offset, std::uint64_t end);
  void forget_unused();
  void fetch_ahead(Stream& stream, std::uint64_t end);

  Env& env_;
  TaskGroup& group_;
  const std::uint64_t size_;
  const Fetch fetch_;
  const net::LinkMeter& link_;
  std::map<std::uint64_t, SegmentPtr> segments_;  // by offset; they do not overlap
  std::list<Stream> streams_{Stream()};           // the last one used first; never empty
  std::uint64_t reads_ = 0;
};

}  // namespace vnetfs::node
