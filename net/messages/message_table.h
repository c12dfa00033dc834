// The table of all messages. To add one, add a struct with VORTEX_FIELDS and a row to a file of net/messages/, and its
// encoding to tests/unit/net/golden_messages/ (the failing test prints it). Include this only if you need all messages;
// otherwise include the file in net/messages/.
#pragma once

#include "net/messages/access.h"
#include "net/messages/admin.h"
#include "net/messages/basic.h"
#include "net/messages/feed.h"
#include "net/messages/file_records.h"
#include "net/messages/file_system.h"
#include "net/messages/kademlia.h"
#include "net/messages/leases.h"
#include "net/messages/ledger.h"
#include "net/messages/levels.h"
#include "net/messages/members.h"
#include "net/messages/mount_reports.h"
#include "net/messages/notifications.h"
#include "net/messages/old_disks.h"
#include "net/messages/peer_checks.h"
#include "net/messages/quotas.h"
#include "net/messages/raft.h"
#include "net/messages/read_records.h"
#include "net/messages/records.h"
#include "net/messages/recovery.h"
#include "net/messages/removal.h"
#include "net/messages/repair.h"
#include "net/messages/status.h"
#include "net/messages/tenants.h"
#include "net/messages/tiers.h"

#define VORTEX_MESSAGES(X)         \
  VORTEX_BASIC_MESSAGES(X)         \
  VORTEX_CHUNK_MESSAGES(X)         \
  VORTEX_MEMBERS_MESSAGES(X)       \
  VORTEX_LEVELS_MESSAGES(X)        \
  VORTEX_PEER_CHECKS_MESSAGES(X)   \
  VORTEX_OLD_DISKS_MESSAGES(X)     \
  VORTEX_KADEMLIA_MESSAGES(X)      \
  VORTEX_RAFT_MESSAGES(X)          \
  VORTEX_RECORDS_MESSAGES(X)       \
  VORTEX_LEASES_MESSAGES(X)        \
  VORTEX_STATUS_MESSAGES(X)        \
  VORTEX_ADMIN_MESSAGES(X)         \
  VORTEX_ACCESS_MESSAGES(X)        \
  VORTEX_READ_RECORDS_MESSAGES(X)  \
  VORTEX_REPAIR_MESSAGES(X)        \
  VORTEX_REMOVAL_MESSAGES(X)       \
  VORTEX_RECOVERY_MESSAGES(X)      \
  VORTEX_NOTIFICATION_MESSAGES(X)  \
  VORTEX_QUOTAS_MESSAGES(X)        \
  VORTEX_TENANTS_MESSAGES(X)       \
  VORTEX_TIERS_MESSAGES(X)         \
  VORTEX_LEDGER_MESSAGES(X)        \
  VORTEX_FEED_MESSAGES(X)          \
  VORTEX_MIRROR_MESSAGES(X)        \
  VORTEX_FILE_RECORDS_MESSAGES(X)  \
  VORTEX_MOUNT_REPORTS_MESSAGES(X) \
  VORTEX_CHANGE_MESSAGES(X)        \
  VORTEX_LOOKUP_MESSAGES(X)        \
  VORTEX_CHUNK_READ_MESSAGES(X)    \
  VORTEX_UPLOAD_MESSAGES(X)        \
  VORTEX_SESSION_MESSAGES(X)       \
  VORTEX_TRASH_MESSAGES(X)         \
  VORTEX_CLIENT_LEASE_MESSAGES(X)
