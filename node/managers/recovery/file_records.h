// Finds the files in the records of a partition.
#pragma once

#include <optional>

#include "net/messages/file_records.h"
#include "node/model/schema/trash.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

// A record that contains an inode, or that is a name of a file whose inode is a record of its own.
struct FileRecord {
  dht::Record record;
  Id file;
  std::optional<Inode> inode;
  std::optional<TrashRecord> trashed;  // if it is a record of the trash

  // Nothing for other records, and for names in the trash that contain no inode.
  static std::optional<FileRecord> of(dht::Record record);
  bool is_inode_record() const { return name_in(record.key, RecordKind::header).has_value(); }
  // The partition key of the inode's content record.
  const Id& content_at() const { return trashed ? trashed->partition_key : record.key.partition_key; }
};

// For the leader of the partition; `not_leader` on other nodes.
Task<Result<net::ListFileRecordsResponse>> list_file_records(Env& env, Metadata& metadata,
                                                             net::ListFileRecordsRequest request);

}  // namespace vnetfs::node
