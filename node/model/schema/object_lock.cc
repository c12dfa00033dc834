#include "node/model/schema/object_lock.h"

#include "node/model/schema/file_description.h"

namespace vnetfs::node {

std::string_view to_string(RetentionMode mode) {
  if (mode == RetentionMode::none) return "none";
  return mode == RetentionMode::governance ? "governance" : "compliance";
}

Status validate(const RetentionTerm& term) {
  if (term.mode == RetentionMode::none ? term.until == 0 : term.until > 0) return Status();
  return Error(Code::invalid_argument, "a retention needs both a mode and an end");
}

Status validate(const DirectoryLock& lock) {
  const bool retains = lock.mode != RetentionMode::none;
  if (retains == (lock.period_s > 0) && lock.period_s <= kRetentionDaysMax * kSecondsInDay && (lock.own || !retains))
    return Status();
  return Error(Code::invalid_argument, "a default retention needs a mode, and a period from one second to 100 years");
}

Error file_is_locked(const std::string& what, const ObjectLock& lock) {
  const std::string why = lock.legal_hold ? " has a legal hold"
                                          : " is retained in " + std::string(to_string(lock.retention.mode)) +
                                                " mode until " + time_text(lock.retention.until) + " UTC";
  return Error(Code::permission_denied, Reason::object_lock, "protected by an object lock: " + what + why);
}

bool is_file_locked(const Error& error) { return error.is(Reason::object_lock); }

}  // namespace vnetfs::node
