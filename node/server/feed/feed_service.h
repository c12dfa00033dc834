// Serves the change feed (docs/design/change-feed.md).
#pragma once

#include "node/model/protocol/feed_messages.h"
#include "node/server/feed/journal_reader.h"
#include "node/server/metadata/metadata.h"
#include "node/server/service/file_service.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

class FeedService {
 public:
  // The arguments must outlive it. Registers message handlers, so the dispatcher must not be in use yet.
  FeedService(net::Dispatcher& dispatcher, dht::Membership& membership, Metadata& metadata, FileService& files);

  Task<Result<FeedPage>> read(Caller caller, net::ReadChangesRequest request, Duration timeout);

 private:
  Task<Result<net::FindNamesResponse>> find_names(Caller caller, net::FindNamesRequest request, Duration timeout);
  net::GetJournalEndsResponse led_ends();
  Task<Result<JournalPositions>> find_ends(dht::Records& records, Duration timeout);

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  FileService& files_;
  Tree& tree_;
  ResponseMemory memory_;
  Counter& served_;
};

}  // namespace vnetfs::node
