// Reads all metadata records, for the deep check.
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Returns records of a partition, starting at a key. Sent by an administrator to the partition's leader; others respond
// with `not_leader`.
struct ReadRecordsRequest {
  std::uint32_t partition = 0;
  Id partition_key;
  ByteVector name;
  std::uint64_t epoch = 0;   // of a snapshot; 0: the present
  bool one_section = false;  // end with the section of the name
  VORTEX_FIELDS(partition, partition_key, name, epoch, one_section)
};
struct ReadRecord {
  Id partition_key;
  ByteVector name;
  ByteVector value;
  VORTEX_FIELDS(partition_key, name, value)
};
struct ReadRecordsResponse {
  std::vector<ReadRecord> records;
  bool more = false;  // continue at this key
  Id next_partition_key;
  ByteVector next_name;
  VORTEX_FIELDS(records, more, next_partition_key, next_name)
};

// clang-format off
#define VORTEX_READ_RECORDS_MESSAGES(X) \
  X(186, ReadRecords, ReadRecordsRequest, ReadRecordsResponse, kFrameBodyMax, 0, 0, frame, true, admin, normal)
// clang-format on
VORTEX_READ_RECORDS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
