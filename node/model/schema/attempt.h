// Attempts of a client session to change the locks of a file, or the sessions that keep it open. The client cancels
// those that were not answered, so that none takes effect after a later one. node/server/sessions/README.md explains
// it.
#pragma once

#include <optional>

#include "base/endian.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

// Like the id of its session, it ends with the tag of the access key.
inline Id attempt_id(Id session, std::uint64_t number) {
  store_le(session.bytes.data(), load_le<std::uint64_t>(session.bytes.data()) ^ number);
  return session;
}

// Removed by the garbage collector, like the records of operations.
struct CancelledAttempt {
  static constexpr std::uint8_t kFormat = 1;
  TenantTag tenant;
  VORTEX_FIELDS(kExtensions, tenant)
};
inline dht::Key cancelled_attempt_key(const Id& file, const Id& attempt) {
  return key_of(file, RecordKind::operation, attempt.bytes);
}

// Returns the number of the condition; none for a change that is not an attempt of a client.
inline std::optional<std::size_t> require_not_cancelled(BatchPlan& plan, const Id& file,
                                                        const std::optional<Id>& attempt) {
  if (!attempt) return std::nullopt;
  return plan.require_absent(cancelled_attempt_key(file, *attempt));
}
// The result of an attempt when that condition fails.
inline Error attempt_cancelled() { return Error(Code::precondition_failed, "the client has cancelled this request"); }

}  // namespace vnetfs::node
