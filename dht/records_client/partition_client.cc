#include "dht/records_client/partition_client.h"

#include <algorithm>

namespace vnetfs::dht {

bool was_not_executed(Code code) {
  static constexpr Code kRefusals[] = {Code::busy,           Code::unreachable,      Code::not_leader,
                                       Code::not_found,      Code::invalid_argument, Code::too_large,
                                       Code::no_space,       Code::damaged,          Code::unsupported_version,
                                       Code::unknown_method, Code::unauthenticated,  Code::permission_denied,
                                       Code::wrong_cluster,  Code::expired,          Code::in_use};
  return std::ranges::count(kRefusals, code) > 0;
}

bool may_retry(Code code) {
  static constexpr Code kTransient[] = {Code::busy,      Code::unreachable, Code::not_leader,     Code::not_found,
                                        Code::timed_out, Code::closed,      Code::outcome_unknown};
  return std::ranges::count(kTransient, code) > 0;
}

Task<Status> pause_before_retry(Backoff& backoff, Error error) {
  if (!may_retry(error.code())) co_return error;
  if (!backoff.expired()) CO_RETURN_IF_ERROR(co_await backoff.pause(error.retry_after_ms()));
  if (backoff.expired()) co_return Error(Code::timed_out, "last attempt: " + error.to_string());
  co_return Status();
}

}  // namespace vnetfs::dht
