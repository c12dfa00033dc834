// Translates changes of files into the events of the objects in one bucket (docs/design/s3.md).
#pragma once

#include <deque>
#include <functional>

#include "node/model/notifications/object_event.h"
#include "node/model/protocol/feed_messages.h"
#include "node/model/protocol/listing.h"

namespace vnetfs::node {

class EventReader {
 public:
  struct Files {
    std::function<Task<Result<Inode>>(std::string path)> stat;
    std::function<Task<Result<DetailedListing>>(std::string path, std::string after)> list;
  };
  static constexpr std::uint32_t kPage = 1000;

  // `bucket`: its path. Changes elsewhere are ignored.
  EventReader(Files files, std::string bucket, std::vector<FeedChange> changes);
  // About a page of events; none at the end.
  Task<Result<std::vector<ObjectEvent>>> next();

 private:
  struct Pending {
    FeedChange change;
    std::optional<std::string> after;  // of a directory that is being listed: the last name so far
  };
  void translate_file(const FeedChange& change);
  Task<Status> translate_directory(FeedChange change);
  Task<Status> list_directory(const FeedChange& change, std::string after);
  bool is_inside(const std::string& path) const;

  const Files files_;
  const std::string bucket_;
  std::deque<Pending> pending_;
  std::vector<ObjectEvent> events_;
};

}  // namespace vnetfs::node
