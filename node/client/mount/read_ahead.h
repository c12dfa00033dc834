// Reads a file in segments, ahead of a program that reads it in order.
#pragma once

#include <functional>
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
  static Task<void> fill(Fetch fetch, SegmentPtr segment);
  SegmentPtr begin_segment(std::uint64_t offset, std::uint64_t end);
  SegmentPtr segment_at(std::uint64_t offset, std::uint64_t end);
  void note_read(std::uint64_t offset, std::uint64_t end);
  void fetch_ahead(std::uint64_t end);

  Env& env_;
  TaskGroup& group_;
  const std::uint64_t size_;
  const Fetch fetch_;
  const net::LinkMeter& link_;
  std::map<std::uint64_t, SegmentPtr> segments_;  // by offset; they do not overlap
  std::uint64_t next_ = 0;                        // where a program that reads in order continues
  std::uint64_t window_ = 0;                      // size of the next segment; 0 for random access
};

}  // namespace vnetfs::node
