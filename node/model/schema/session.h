// Client sessions, and what belongs to them: open files and locks. node/server/sessions/README.md explains them.
#pragma once

#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "node/model/schema/keys.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

// A client renews its session every `kSessionRenewed`, and relies on it until `kSessionTrusted` after it began the last
// successful renewal. Members end a session that they have seen unchanged for `kSessionSilent`.
inline constexpr Duration kSessionRenewed = seconds(3), kSessionTrusted = seconds(10), kSessionSilent = seconds(15);
// Clocks may run at different speeds.
static_assert(2 * kSessionRenewed < kSessionTrusted && kSessionTrusted * 5 / 4 < kSessionSilent);

// Exists until the session ends. Everything that belongs to the session is void from then on.
struct SessionRecord {
  static constexpr std::uint8_t kFormat = 1;
  static constexpr std::size_t kTextMax = 1024;
  std::string access_key, key_name;        // id and label of the client's access key
  std::string program, host, mount_point;  // as the client says
  std::uint64_t process = 0;
  FileTime opened = 0;
  std::uint64_t renewals = 0;
  TenantTag tenant;
  VORTEX_FIELDS(access_key, key_name, program, host, mount_point, process, opened, renewals, kExtensions, tenant)
};

// The client chooses a random secret. The id depends on its access key, too, so that other clients cannot use it.
Id session_id(const std::string& access_key, const Id& secret);
// The ids of all sessions of an access key end with the same tag, so that records need not name the key.
using KeyTag = std::uint64_t;
KeyTag key_tag(const std::string& access_key);
KeyTag key_tag(const Id& session);
// The records are in a few groups, each with its own partition key, so that they can be listed.
inline constexpr std::uint8_t kSessionGroups = 16;
inline std::uint8_t group_of(const Id& session) { return session.bytes[0] % kSessionGroups; }
const Id& session_partition_key(std::uint8_t group);
dht::Key session_key(const Id& session);
// The id in the name of a session record.
std::optional<Id> session_in(ByteView key_name);

// The sessions that have a file open. When its last name is removed, the file stays until they have released it.
struct OpenFileRecord {
  static constexpr std::uint8_t kFormat = 1;
  static constexpr std::size_t kSessionsMax = 4096;
  std::vector<Id> sessions;
  TenantTag tenant;
  VORTEX_FIELDS(sessions, kExtensions, tenant)
};

// Locks of fcntl() apply to a range; those of flock() to the whole file. They do not affect each other.
enum class LockKind : std::uint8_t { range = 0, whole = 1 };
constexpr LockKind max_enum_value(LockKind) { return LockKind::whole; }

struct AdvisoryLock {
  static constexpr std::uint64_t kEndMax = std::numeric_limits<std::uint64_t>::max();
  LockKind kind = LockKind::range;
  bool exclusive = false;
  Id session;
  std::uint64_t owner = 0;                 // chosen by the client: a process, or an open file
  std::uint64_t begin = 0, end = kEndMax;  // without `end`
  std::uint32_t process = 0;               // shown to those who ask who has the lock
  Id hold;                                 // see LockHold; the same in all locks of an owner
  // It stands for whatever its client grants to its programs, until the client is asked to name those locks.
  std::optional<WriteLease> lease;
  bool operator==(const AdvisoryLock&) const = default;
  VORTEX_FIELDS(kind, exclusive, session, owner, begin, end, process, hold, lease)
};
struct WaitingLock {
  AdvisoryLock lock;
  std::uint64_t ticket = 0;  // identifies the request within the session
  VORTEX_FIELDS(lock, ticket)
};

// The locks of a file. The record stays for some time after the last one was released: as long as it exists, its
// version keeps outdated changes from taking effect.
struct FileLocks {
  static constexpr std::uint8_t kFormat = 2;
  static constexpr std::size_t kLocksMax = 1024;  // of each list
  std::vector<AdvisoryLock> held;
  std::vector<WaitingLock> waiting;  // to find deadlocks
  TenantTag tenant;
  VORTEX_FIELDS(held, waiting, kExtensions, tenant)
};

// Exists from an owner's first lock on the file until the last one is released, so that changes can depend on it. Each
// time it has another random id.
struct LockHold {
  static constexpr std::uint8_t kFormat = 1;
  VORTEX_FIELDS()
};
dht::Key lock_hold_key(const Id& file, const Id& hold);

// The sessions that an OpenFileRecord or FileLocks names, without duplicates.
Result<std::vector<Id>> sessions_named(ByteView key_name, ByteView value);

}  // namespace vnetfs::node
