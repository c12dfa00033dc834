// Errors, and the results of all calls.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#pragma GCC visibility push(default)
namespace vortex {

// The numbers are stable. New codes may be added.
enum class Code : std::uint16_t {
  internal = 1,
  cancelled = 2,
  timed_out = 3,
  busy = 4,
  unreachable = 5,
  closed = 6,
  end_of_stream = 7,
  invalid_argument = 8,
  bad_config = 9,
  bad_message = 10,
  unsupported_version = 11,
  unknown_method = 12,
  too_large = 13,
  wrong_cluster = 14,
  unauthenticated = 15,
  permission_denied = 16,
  expired = 17,
  not_found = 18,
  exists = 19,
  precondition_failed = 20,
  not_empty = 21,
  is_directory = 22,
  not_directory = 23,
  invalid_path = 24,
  too_few_nodes = 25,
  damaged = 26,
  outcome_unknown = 27,
  no_space = 28,
  metadata_full = 29,  // not returned any more
  io_error = 30,
  in_use = 31,
  not_leader = 32,
  stale = 33,
  unsupported = 34,
  failed = 35,
  superseded = 36,
  secret_replaced = 37,
  forgotten = 38
};

struct Error {
  Code code = Code::internal;
  std::string name;             // name of the code, such as "not_found"
  std::string message;          // a description for users
  bool retry_may_help = false;  // the same call may succeed later
  bool quota_exceeded = false;  // `no_space` because of a quota, not because the cluster is full
};

// Prints the error's message and aborts the program.
[[noreturn]] void abort_with(const Error& error);

// A value or an Error. Accessing the value of an error calls abort_with().
template <class T = void>
class [[nodiscard]] Result {
 public:
  Result(T value) : state_(std::in_place_index<0>, std::move(value)) {}      // NOLINT(google-explicit-constructor)
  Result(Error error) : state_(std::in_place_index<1>, std::move(error)) {}  // NOLINT(google-explicit-constructor)

  bool ok() const { return state_.index() == 0; }
  explicit operator bool() const { return ok(); }
  bool is(Code code) const { return !ok() && error().code == code; }
  T& value() & {
    if (!ok()) abort_with(*std::get_if<1>(&state_));
    return *std::get_if<0>(&state_);
  }
  const T& value() const& { return const_cast<Result*>(this)->value(); }
  T&& value() && { return std::move(value()); }
  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }
  const Error& error() const { return ok() ? (std::abort(), *std::get_if<1>(&state_)) : *std::get_if<1>(&state_); }

 private:
  std::variant<T, Error> state_;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  Result(Error error) : error_(std::move(error)) {}  // NOLINT(google-explicit-constructor)
  bool ok() const { return !error_.has_value(); }
  explicit operator bool() const { return ok(); }
  bool is(Code code) const { return !ok() && error_->code == code; }
  const Error& error() const { return error_.has_value() ? *error_ : (std::abort(), *error_); }

 private:
  std::optional<Error> error_;
};

using Status = Result<void>;
// The callback of an asynchronous call.
template <class T>
using Done = std::function<void(Result<T>)>;

}  // namespace vortex
#pragma GCC visibility pop
