// Stores small local files, many with one request.
#pragma once

#include <sys/stat.h>

#include <string>
#include <vector>

#include "base/semaphore.h"
#include "tools/remote/new_directories.h"
#include "tools/remote/parallel_transfers.h"
#include "tools/remote/transfer.h"

namespace vnetfs::remote {

// Its memory is limited by the number and size of the requests, whatever the number of files is.
class SmallFiles {
 public:
  SmallFiles(Remote& to, StoreParameters parameters, Transfer& done, ParallelTransfers& transfers,
             NewDirectories& directories)
      : to_(to),
        parameters_(std::move(parameters)),
        done_(done),
        transfers_(transfers),
        directories_(directories),
        requests_(to.env.loop(), kRequestsAtOnce) {}

  // Whether a file of this size can be stored in its directory entry.
  bool fits(std::uint64_t size) const {
    return size <= kInlineMax && parameters_.replicas == 0 && !parameters_.if_version && !parameters_.offset;
  }
  // False when a transfer has failed. Its directory must have been added.
  Task<bool> add(std::string source, std::string path, const struct stat& about);
  Task<bool> flush();

 private:
  struct File {
    std::string source, path;
    struct stat about {};
    std::vector<node::Xattr> xattrs;
  };
  using Pending = std::vector<File>;
  static constexpr std::size_t kFilesInRequest = 256;
  // More would only queue at the nodes, and time out there.
  static constexpr std::size_t kRequestsAtOnce = 8;
  static constexpr std::size_t kBytesInRequest = 512 * kKiB;
  static constexpr std::size_t kPerFile = 256;

  Task<Status> store(Pending files, Permit);

  Remote& to_;
  const StoreParameters parameters_;
  Transfer& done_;
  ParallelTransfers& transfers_;
  NewDirectories& directories_;
  Semaphore requests_;
  Instant moved_{};  // when a file was stored last
  Pending pending_;
  std::size_t bytes_ = 0;
};

}  // namespace vnetfs::remote
