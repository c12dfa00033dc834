// Takes the writes of a program from the memory that it shares with the mount. The program may change anything there
// at any time.
#pragma once

#include <functional>

#include "base/bytes.h"
#include "tools/preload/protocol.h"

namespace vnetfs::mount {

class AreaWrites {
 public:
  // The range is within the largest size of a file, and not empty.
  using Consumer = std::function<void(std::uint64_t offset, ByteView bytes)>;

  // Opens the area for writes. It must outlive this object.
  explicit AreaWrites(preload::Area& area);

  // Passes on the writes that were completed since the last call. It ignores an invalid one, and all that follow it.
  void take(const Consumer& consume);
  // The same; the program cannot complete any further one.
  void close(const Consumer& consume);

 private:
  void take_until(std::uint32_t state, const Consumer& consume);

  preload::Area& area_;
  std::uint32_t writes_ = 0;  // taken; at most kWritesMax
  std::uint64_t bytes_ = 0;   // of these; at most kAreaBytes
};

}  // namespace vnetfs::mount
