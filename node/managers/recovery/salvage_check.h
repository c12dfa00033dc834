// Makes a partition consistent in itself after it has lost single records. One that has only gone back in time is.
#pragma once

#include <map>
#include <set>

#include "dht/tables/record_view.h"
#include "node/managers/recovery/directory_restorer.h"

namespace vnetfs::node {

// A SalvageCheck serves one pass. It keeps about 250 bytes in memory for each small file of the partition.
class SalvageCheck {
 public:
  // The references must outlive it. `ranges`: from Losses::unchecked_ranges().
  SalvageCheck(Env& env, DirectoryRestorer& directories, const Losses& losses, std::vector<dht::Loss> ranges,
               net::RestoredRecords& counts)
      : env_(env), directories_(directories), losses_(losses), ranges_(std::move(ranges)), counts_(counts) {}

  // `orphans`: as for DirectoryRestorer::restore_name().
  Task<Status> run(dht::RecordView view, bool orphans);

 private:
  struct Owner {
    dht::Key key;  // of the record with the inode
    chunker::Etag etag{};
  };
  struct Edited {
    dht::Key key;                     // of the inode
    std::set<std::uint64_t> awaited;  // the numbers of the edit records that have not come yet
  };
  Task<Status> take(dht::Record record);
  Task<Status> take_edit(dht::Record record, std::uint64_t number);
  Task<Status> give_up_edits(dht::Record owner, const std::set<std::uint64_t>& lost);
  Task<Status> note_missing_names(dht::Key part);
  Task<Status> give_up_content(dht::Record owner);
  Task<Status> adopt_content(dht::Record content);

  Env& env_;
  DirectoryRestorer& directories_;
  const Losses& losses_;
  const std::vector<dht::Loss> ranges_;
  net::RestoredRecords& counts_;
  bool orphans_ = false;
  std::map<Id, Part> parts_;                // that accept entries, by partition key
  std::set<Id> placed_;                     // partition keys whose directory was checked
  std::multimap<dht::Key, Owner> awaited_;  // by the keys of the content records that have not come yet
  std::map<Id, Edited> edited_;             // by inode id
};

}  // namespace vnetfs::node
