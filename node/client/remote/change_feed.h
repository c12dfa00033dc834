// Reads what has changed below a directory (docs/guides/changes.md).
#pragma once

#include "node/client/remote/remote_metadata_client.h"
#include "node/model/protocol/feed_messages.h"

namespace vnetfs::node {

class ChangeFeed {
 public:
  static constexpr Duration kPollEvery = milliseconds(200);

  // The references must outlive it. `timeout` applies to each request.
  ChangeFeed(Env& env, RemoteMetadataClient& files, Duration timeout) : env_(env), files_(files), timeout_(timeout) {}

  // One page of the changes after the cursor; if there are none, it waits for some, up to `wait`. An empty cursor
  // stands for the present. For DIR/.snapshots/NAME, the feed of DIR ends at that snapshot. `expired`: the changes are
  // not known any more, or the cursor is that of another directory.
  Task<Result<FeedPage>> read(std::string path, std::string cursor, Duration wait = Duration(0));
  // Whether the last read() failed with `expired` because the cursor has passed changes that the feed does not contain,
  // as after a return to old disks.
  bool rolled_back() const { return rolled_back_; }

 private:
  Env& env_;
  RemoteMetadataClient& files_;
  const Duration timeout_;
  bool rolled_back_ = false;
};

}  // namespace vnetfs::node
