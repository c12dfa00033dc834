// The expected bytes of all messages, for messages_test.cc. Those of net/messages/NAME.h are in
// golden_messages/NAME.inc.
#pragma once

namespace vnetfs::net {

// clang-format off
inline constexpr const char* kGoldenMessages =
#include "tests/unit/net/golden_messages/access.inc"
#include "tests/unit/net/golden_messages/admin.inc"
#include "tests/unit/net/golden_messages/basic.inc"
#include "tests/unit/net/golden_messages/feed.inc"
#include "tests/unit/net/golden_messages/file_records.inc"
#include "tests/unit/net/golden_messages/file_system.inc"
#include "tests/unit/net/golden_messages/kademlia.inc"
#include "tests/unit/net/golden_messages/leases.inc"
#include "tests/unit/net/golden_messages/ledger.inc"
#include "tests/unit/net/golden_messages/levels.inc"
#include "tests/unit/net/golden_messages/members.inc"
#include "tests/unit/net/golden_messages/mount_reports.inc"
#include "tests/unit/net/golden_messages/notifications.inc"
#include "tests/unit/net/golden_messages/old_disks.inc"
#include "tests/unit/net/golden_messages/peer_checks.inc"
#include "tests/unit/net/golden_messages/quotas.inc"
#include "tests/unit/net/golden_messages/raft.inc"
#include "tests/unit/net/golden_messages/read_records.inc"
#include "tests/unit/net/golden_messages/records.inc"
#include "tests/unit/net/golden_messages/recovery.inc"
#include "tests/unit/net/golden_messages/removal.inc"
#include "tests/unit/net/golden_messages/repair.inc"
#include "tests/unit/net/golden_messages/status.inc"
#include "tests/unit/net/golden_messages/tenants.inc"
#include "tests/unit/net/golden_messages/tiers.inc"
    ;
// clang-format on

}  // namespace vnetfs::net
