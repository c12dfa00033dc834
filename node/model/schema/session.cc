#include "node/model/schema/session.h"

#include <algorithm>
#include <array>

#include "base/endian.h"
#include "base/hash.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kKeyTagAt = Id::kSize - sizeof(KeyTag);
}  // namespace

KeyTag key_tag(const std::string& access_key) { return sha256(as_bytes(access_key)).prefix(); }
KeyTag key_tag(const Id& session) { return load_le<KeyTag>(session.bytes.data() + kKeyTagAt); }

Id session_id(const std::string& access_key, const Id& secret) {
  ByteVector text = to_vector(as_bytes("vortex client session"));
  Encoder encoder(text);
  encoder(secret, access_key);
  Id id = sha256(text);
  store_le(id.bytes.data() + kKeyTagAt, key_tag(access_key));
  return id;
}

const Id& session_partition_key(std::uint8_t group) {
  static const auto keys = [] {
    std::array<Id, kSessionGroups> all;
    for (std::uint8_t number = 0; number < kSessionGroups; ++number) {
      ByteVector text = to_vector(as_bytes("vortex client sessions"));
      text.push_back(number);
      all[number] = sha256(text);
    }
    return all;
  }();
  return keys.at(group);
}

dht::Key session_key(const Id& session) {
  return key_of(session_partition_key(group_of(session)), RecordKind::session, session.bytes);
}

std::optional<Id> session_in(ByteView key_name) {
  auto name = name_in(key_name, RecordKind::session);
  if (!name || name->size() != Id::kSize) return std::nullopt;
  Id id;
  std::copy(name->begin(), name->end(), id.bytes.begin());
  return id;
}

dht::Key lock_hold_key(const Id& file, const Id& hold) { return key_of(file, RecordKind::lock_hold, hold.bytes); }

Result<std::vector<Id>> sessions_named(ByteView key_name, ByteView value) {
  std::vector<Id> sessions;
  if (name_in(key_name, RecordKind::open_file)) {
    ASSIGN_OR_RETURN(OpenFileRecord open, decode_record<OpenFileRecord>(value));
    sessions = std::move(open.sessions);
  } else if (name_in(key_name, RecordKind::write_lease)) {
    ASSIGN_OR_RETURN(const WriteLease lease, decode_record<WriteLease>(value));
    sessions.push_back(lease.session);
  } else {
    ASSIGN_OR_RETURN(FileLocks locks, decode_record<FileLocks>(value));
    for (const AdvisoryLock& held : locks.held) sessions.push_back(held.session);
    for (const WaitingLock& waiting : locks.waiting) sessions.push_back(waiting.lock.session);
  }
  std::sort(sessions.begin(), sessions.end());
  sessions.erase(std::unique(sessions.begin(), sessions.end()), sessions.end());
  return sessions;
}

}  // namespace vnetfs::node
