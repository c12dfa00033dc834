// The table of error codes, and Error, which carries a code and a message.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace vnetfs {

// X(name, number, exit status of the command line, whether a retry may help, default text).
// Numbers are sent over the network and never reused.
//   stale            a record or file has changed or gone since the caller read it: read it again
//   superseded       the request is from an earlier term, configuration, epoch or process than the receiver knows
//   secret_replaced  the member must catch up before it can connect
//   forgotten        the node no longer has what it kept for the caller, such as a staged copy: begin again
#define VORTEX_ERRORS(X)                                      \
  X(internal, 1, 1, false, "internal error")                  \
  X(cancelled, 2, 8, false, "cancelled")                      \
  X(timed_out, 3, 8, true, "timed out")                       \
  X(busy, 4, 8, true, "busy, try again")                      \
  X(unreachable, 5, 5, true, "unreachable")                   \
  X(closed, 6, 5, true, "connection closed")                  \
  X(end_of_stream, 7, 1, false, "end of stream")              \
  X(invalid_argument, 8, 2, false, "invalid argument")        \
  X(bad_config, 9, 2, false, "invalid configuration")         \
  X(bad_message, 10, 1, false, "malformed message")           \
  X(unsupported_version, 11, 1, false, "unsupported version") \
  X(unknown_method, 12, 1, false, "unknown method")           \
  X(too_large, 13, 1, false, "too large")                     \
  X(wrong_cluster, 14, 6, false, "wrong cluster")             \
  X(unauthenticated, 15, 6, false, "not authenticated")       \
  X(permission_denied, 16, 6, false, "permission denied")     \
  X(expired, 17, 6, false, "expired")                         \
  X(not_found, 18, 3, false, "not found")                     \
  X(exists, 19, 4, false, "already exists")                   \
  X(precondition_failed, 20, 4, false, "precondition failed") \
  X(not_empty, 21, 4, false, "directory not empty")           \
  X(is_directory, 22, 1, false, "is a directory")             \
  X(not_directory, 23, 1, false, "not a directory")           \
  X(invalid_path, 24, 2, false, "invalid path")               \
  X(too_few_nodes, 25, 5, true, "too few nodes")              \
  X(damaged, 26, 7, false, "data damaged")                    \
  X(outcome_unknown, 27, 9, false, "outcome unknown")         \
  X(no_space, 28, 10, false, "no space left")                 \
  X(metadata_full, 29, 10, false, "metadata memory full")     \
  X(io_error, 30, 1, false, "input/output error")             \
  X(in_use, 31, 1, false, "in use by another process")        \
  X(not_leader, 32, 8, true, "not the leader")                \
  X(stale, 33, 8, true, "stale")                              \
  X(unsupported, 34, 1, false, "not supported")               \
  X(failed, 35, 1, false, "failed")                           \
  X(superseded, 36, 8, true, "superseded")                    \
  X(secret_replaced, 37, 8, true, "cluster secret replaced")  \
  X(forgotten, 38, 8, true, "forgotten by the node")

enum class Code : std::uint16_t {
#define X(name, number, exit_status, retry, text) name = number,
  VORTEX_ERRORS(X)
#undef X
};

// Tells apart errors with the same code, so that no program depends on the words of a message. Numbers are sent over
// the network and never reused. A program that does not know a reason acts on the code alone.
enum class Reason : std::uint8_t {
  none = 0,
  // With `no_space`:
  quota_exceeded = 1,
  tenant_overuse = 2,  // the files, trash and unfinished stores of a tenant take all that its quota allows
  index_full = 3,      // the index of chunks has reached its memory limit
  // With `permission_denied`:
  object_lock = 4,
  directory_lock = 5,  // a directory with object lock cannot be moved
  mirror_target = 6,
  customer_key = 7,   // the file is encrypted with SSE-C
  bucket_policy = 8,  // a bucket would leave its policy behind
  missing_right = 9,  // the access key lacks a right for a path
  needs_read_all = 10,
  other_tenant = 11,  // the user or group is not one of the caller's tenant
  not_owner = 12,
  // With other codes:
  key_expired = 13,
  read_only = 14,
  copy_into_itself = 15,
};

struct CodeInfo {
  Code code;
  const char* name;
  int exit_status;
  bool retry_may_help;
  const char* text;
};

// The row of a code. A number that is not in the table (from a newer version) is read as `internal`.
const CodeInfo& code_info(Code code);
Code code_from_number(std::uint16_t number);

class [[nodiscard]] Error {
 public:
  Error(Code code);  // NOLINT(google-explicit-constructor)
  Error(Code code, std::string message);
  Error(Code code, Reason reason, std::string message);
  // Not inline: every coroutine would contain many copies of this rarely executed code.
  Error(const Error& other);
  Error(Error&& other) noexcept;
  Error& operator=(const Error& other);
  Error& operator=(Error&& other) noexcept;
  ~Error();

  Code code() const { return code_; }
  bool is(Code code) const { return code_ == code; }
  Reason reason() const { return reason_; }
  bool is(Reason reason) const { return reason_ == reason; }
  // As sent over the network: the code in the low byte, and the reason in the high one. Never 0.
  std::uint16_t number() const;
  static Error from_number(std::uint16_t number, std::string message);
  // The message, or the default text of the code if there is none.
  std::string_view message() const;
  // "not_found: /a/b"
  std::string to_string() const;

  // How long the peer asks to wait before a retry; 0 if it did not say.
  std::uint32_t retry_after_ms() const { return retry_after_ms_; }
  Error&& with_retry_after(std::uint32_t ms) && {
    retry_after_ms_ = ms;
    return std::move(*this);
  }
  // Aborts the process, because the value of a failed Result was accessed.
  [[noreturn]] void fail_value_access() const;
  // Prepends "context: " to the message. Add it once, at a module boundary.
  Error&& with_context(std::string_view context) &&;

 private:
  Code code_;
  Reason reason_ = Reason::none;
  std::uint32_t retry_after_ms_ = 0;
  std::string message_;
};

}  // namespace vnetfs
