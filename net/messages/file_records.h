// Lists which records contain or name which file, for the check after a recovery (docs/design/recovery.md).
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

struct FileRecordKey {
  Id file;
  bool has_inode = false;   // otherwise it is a name of a file whose inode is a record of its own
  std::uint32_t links = 0;  // of such an inode
  Id partition_key;
  ByteVector name;
  VORTEX_FIELDS(file, has_inode, links, partition_key, name)
};

// For the leader: covers some records of its partition, from this key on.
struct ListFileRecordsRequest {
  std::uint32_t partition = 0;
  Id partition_key;
  ByteVector name;
  VORTEX_FIELDS(partition, partition_key, name)
};
struct ListFileRecordsResponse {
  std::vector<FileRecordKey> files;
  bool more = false;
  Id next_partition_key;
  ByteVector next_name;
  VORTEX_FIELDS(files, more, next_partition_key, next_name)
};

// clang-format off
#define VORTEX_FILE_RECORDS_MESSAGES(X) \
  X(255, ListFileRecords, ListFileRecordsRequest, ListFileRecordsResponse, kFrameBodyMax, 0, 0, frame, true, member, normal)
// clang-format on
VORTEX_FILE_RECORDS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
