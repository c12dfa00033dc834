// Reads some kinds of records from the leaders of all partitions, page by page.
#pragma once

#include <deque>

#include "net/messages/read_records.h"
#include "node/model/schema/keys.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

class ClusterRecordReader {
 public:
  // The references must outlive it. All records in the sections of `kinds` are returned. Epoch 0 is the
  // present, in which a record that moves between partitions can be missed.
  ClusterRecordReader(Env& env, dht::Membership& membership, Metadata& metadata, std::vector<RecordKind> kinds,
                      dht::SnapshotEpoch epoch);

  // In the order of each partition, without versions. Empty at the end.
  Task<Result<std::vector<dht::Record>>> next();

 private:
  Task<Result<net::ReadRecordsResponse>> read(net::ReadRecordsRequest request);

  Env& env_;
  dht::Membership& membership_;
  Metadata& metadata_;
  std::deque<net::ReadRecordsRequest> requests_;  // one for each section of each partition that is not complete
};

}  // namespace vnetfs::node
