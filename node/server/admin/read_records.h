// Pages of raw records, for checks that compare the records of all partitions.
#pragma once

#include "net/messages/read_records.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::node {

// Leaves out empty records, those that contain secrets, and the ledger. `not_leader`, `busy`.
Task<Result<net::ReadRecordsResponse>> read_led_records(Env& env, Metadata& metadata, net::ReadRecordsRequest request,
                                                        Instant deadline);

}  // namespace vnetfs::node
