// Turns records of the journal into what one caller may know about one tree.
#pragma once

#include <map>
#include <set>

#include "node/model/protocol/feed_messages.h"
#include "node/server/namespace/namespace.h"

namespace vnetfs::node {

// Limits for one file: its names in the tree, and the directories that are read to find them.
inline constexpr std::uint32_t kNamesFoundMax = 1000, kLinkDirectoriesMax = 4096;
// What one record of the journal adds to a response, at most.
inline constexpr std::size_t kChangesBytesMax = 256 * kKiB;

std::size_t estimated_size(const std::vector<FeedChange>& changes);

// A ChangeFilter serves one request: it reads the place of each directory once.
class ChangeFilter {
 public:
  // The references must outlive it.
  ChangeFilter(Env& env, dht::Records& records, const Caller& caller, const Namespace::Base& top, Duration timeout)
      : loop_(env.loop()),
        records_(records),
        caller_(caller),
        top_id_(top.id),
        top_(top.path.to_string()),
        timeout_(timeout),
        ancestors_(env, records, Ancestors::ForOneRequest()) {}

  Task<Result<std::vector<FeedChange>>> changes_in(const JournalRecord& record);
  // The paths in the tree of an inode with a record of its own. `too_large` if they are too many.
  Task<Result<std::vector<std::string>>> paths_of(Id file);

 private:
  bool may_see(const std::string& directory, const std::string& name) const;
  // Empty if the name is not in the tree, or hidden from the caller.
  std::string visible(const std::string& directory, const std::string& name) const;
  // Empty if the directory is not in the tree.
  Task<Result<std::string>> present_path(Id directory);
  Task<Status> locate(const JournalRecord& record, const JournalName& name, std::string& path, std::string& present);
  Task<Status> add(const JournalRecord& record, const JournalChange& change, std::vector<FeedChange>& changes);

  Loop& loop_;
  dht::Records& records_;
  const Caller& caller_;
  const Id top_id_;
  const std::string top_;
  const Duration timeout_;
  Ancestors ancestors_;
  std::map<Id, Result<std::vector<std::string>>> links_;
  std::map<std::string, Id> rescans_;  // that the current record needs
  std::set<std::string> rescanned_;
};

}  // namespace vnetfs::node
