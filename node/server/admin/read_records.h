// Pages of raw records, for checks that compare the records of all partitions.
#pragma once

#include "dht/groups/host.h"
#include "net/messages/read_records.h"

namespace vnetfs::node {

// Leaves out empty records, those that contain secrets, and the ledger. `not_leader`.
Task<Result<net::ReadRecordsResponse>> read_led_records(Env& env, dht::groups::Host& host,
                                                        net::ReadRecordsRequest request, Instant deadline);

}  // namespace vnetfs::node
