// Open directories. An NFS server opens a directory anew for each request, and continues at the offset that its client
// names. Counting entries up to there would take long, and skip some if others were removed meanwhile. So in an
// exported mount, an offset names its listing too, and listings that were closed before their end are kept.
#pragma once

#include <algorithm>
#include <deque>
#include <memory>

#include "node/client/mount/directory_stream.h"

namespace vnetfs::mount {

struct Listing {
  static constexpr int kPositionBits = 32;

  std::unique_ptr<node::DirectoryStream> stream;
  std::int64_t base = 0;  // is added to positions to make offsets; 0 unless the mount is exported
  bool unfinished = false;
};

class ClosedListings {
 public:
  // Keeps the listing if it may be continued.
  void add(Listing listing) {
    if (listing.base == 0 || !listing.unfinished) return;
    if (closed_.size() == kClosedMax) closed_.pop_front();
    closed_.push_back(std::move(listing));
  }

  // Replaces the listing by the one that has issued the offset, if that is kept. Returns the position.
  std::int64_t resume(Listing& listing, std::int64_t offset) {
    const std::int64_t base = offset >> Listing::kPositionBits << Listing::kPositionBits;
    const auto found = std::ranges::find(closed_, base, &Listing::base);
    if (found != closed_.end() && &found->stream->directory() == &listing.stream->directory()) {
      listing = std::move(*found);
      closed_.erase(found);
    }
    return offset - base;
  }

  void clear() { closed_.clear(); }

 private:
  static constexpr std::size_t kClosedMax = 128;
  std::deque<Listing> closed_;  // the oldest first
};

}  // namespace vnetfs::mount
