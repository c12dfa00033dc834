// Opens segment files on demand, and limits the number of open files.
#pragma once

#include <memory>
#include <string>

#include "base/env.h"
#include "wal/value_store/catalog.h"

namespace vnetfs::wal::values {

class SegmentFiles {
 public:
  SegmentFiles(Env& env, Catalog& catalog, std::size_t open_max) : env_(env), catalog_(catalog), open_max_(open_max) {}

  // Returns null if the file must be opened first.
  std::shared_ptr<File> opened(Segment& segment) {
    segment.used_at = ++ticks_;
    return segment.file;
  }
  Task<Result<std::shared_ptr<File>>> open(std::shared_ptr<Segment> segment);
  // Creates the file. Its name is durable after the next sync of the directory.
  Task<Status> create(std::shared_ptr<Segment> segment);
  void close(Segment& segment);

 private:
  void make_space();

  Env& env_;
  Catalog& catalog_;
  std::size_t open_max_;
  std::size_t open_ = 0;
  std::uint64_t ticks_ = 0;
};

}  // namespace vnetfs::wal::values
