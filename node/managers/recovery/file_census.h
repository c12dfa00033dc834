// Repairs what a transaction leaves that only some of its partitions have lost, and that no single record shows:
//
// - An inode in two places, after a move or a link. Removing either would release the chunks of both. So all but one
//   become files of their own, without references: a pass of the check must follow, which restores these.
// - An inode with more names than its count of links. It would be removed while it has a name.
// - The hold of an epoch without its snapshot. It could not be released, and would keep all deleted data.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "net/messages/file_records.h"
#include "node/managers/recovery/losses.h"
#include "node/model/schema/trash.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

// A record that contains an inode, or that is a name of a file whose inode is a record of its own.
struct FileRecord {
  dht::Record record;
  Id file;
  std::optional<Inode> inode;
  std::optional<TrashRecord> trashed;  // if it is a record of the trash

  static bool may_be_named(ByteView name);
  // Nothing for other records, and for names in the trash that contain no inode.
  static std::optional<FileRecord> of(dht::Record record);
  bool is_inode_record() const { return name_in(record.key, RecordKind::header).has_value(); }
  // The partition key of the inode's content record.
  const Id& content_at() const { return trashed ? trashed->partition_key : record.key.partition_key; }
};

// Must run on the leader of the partition; fails with `not_leader` on other nodes.
Task<Result<net::ListFileRecordsResponse>> list_file_records(Env& env, Metadata& metadata,
                                                             net::ListFileRecordsRequest request);

class FileCensus {
 public:
  // Asks the leader of the partition, until that succeeds.
  using List = std::function<Task<Result<net::ListFileRecordsResponse>>(net::ListFileRecordsRequest)>;
  // The references must outlive it.
  FileCensus(Env& env, Metadata& metadata, const Losses& losses, std::uint32_t partitions, List list)
      : env_(env), metadata_(metadata), losses_(losses), partitions_(partitions), list_(std::move(list)) {}

  // Goes through the files of the cluster. Adds the number of those that it has repaired, or must see again.
  Task<Status> run(std::uint64_t& repaired);
  // Goes through the holds of epochs, and adds to `repaired` like run(). Lost directories should exist again by then.
  Task<Status> check_holds(std::uint64_t& repaired);

 private:
  // Files are counted by the first bytes of their ids; their records decide.
  struct Tally {
    std::uint64_t file = 0;
    std::int32_t inodes = 0, extra_names = 0;
  };
  using Take = std::function<void(net::FileRecordKey&)>;

  Task<Status> list_all(Take take);
  // Covers the files from `first` to `last`, which it lowers if they are too many.
  Task<Result<std::set<std::uint64_t>>> find_suspects(std::uint64_t first, std::uint64_t& last);
  // These return `stale` if a record has changed meanwhile.
  Task<Status> repair(Id file, std::vector<dht::Key> keys, std::uint64_t& repaired);
  Task<Status> separate(FileRecord copy, const FileRecord& kept);
  Task<Status> raise_links(FileRecord file, const std::vector<FileRecord>& names);
  Task<Status> commit(dht::Batch batch, const char* what, Id file);
  Task<Status> check_hold(dht::EpochHold hold, std::uint64_t& repaired);

  Env& env_;
  Metadata& metadata_;
  const Losses& losses_;
  const std::uint32_t partitions_;
  const List list_;
};

}  // namespace vnetfs::node
