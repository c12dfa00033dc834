// Limits the memory that changes of files use on a member: the chunk lists that they read and write can be large.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "base/limits.h"
#include "base/result.h"
#include "chunker/manifest_edit.h"
#include "node/model/protocol/edit_request.h"

namespace vnetfs::node {

class EditMemory {
 public:
  // The memory for all changes together. A single access key gets half of what the others leave. A part is reserved for
  // administrators and small changes.
  static constexpr std::size_t kBytesMax = 512 * kMiB;
  explicit EditMemory(std::size_t bytes_max = kBytesMax) : bytes_max_(bytes_max) {}

  // What one change uses.
  class Part {
   public:
    // The access key is empty for members, which count as administrators.
    Part(EditMemory& memory, std::string access_key, bool administrator)
        : memory_(memory), access_key_(std::move(access_key)), administrator_(administrator || access_key_.empty()) {}
    ~Part() { set(0); }
    Part(const Part&) = delete;
    Part& operator=(const Part&) = delete;
    // Changes the size of this part. `busy` when other changes use the rest, `too_large` when this one alone would need
    // more than its access key gets; then it stays as it was.
    Status resize(std::size_t bytes);
    void release() { set(0); }

   private:
    void set(std::size_t bytes);
    EditMemory& memory_;
    const std::string access_key_;
    const bool administrator_;
    std::size_t bytes_ = 0;
  };

  std::size_t used() const { return used_; }

 private:
  const std::size_t bytes_max_;
  std::size_t used_ = 0;
  std::map<std::string, std::size_t> by_key_;
};

// The extents that a change writes are in memory twice while they are inserted, and so are the new manifest nodes when
// they are stored.
inline constexpr std::size_t kExtentMemory = 2 * sizeof(chunker::Extent), kNodeMemory = 2;
static_assert(kEditExtentsMax * kExtentMemory + chunker::kEditBytesMax * kNodeMemory <= EditMemory::kBytesMax / 32 * 15,
              "the largest change is possible");

}  // namespace vnetfs::node
