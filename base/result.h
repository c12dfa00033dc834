// Result<T>: a value or an Error. Expected failures are returned, never thrown.
#pragma once

#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/error.h"

namespace vnetfs {

// A union instead of std::variant, which took a fifth of the compile time.
template <class T = void>
class [[nodiscard]] Result {
 public:
  using value_type = T;

  Result(T value) : value_(std::move(value)), ok_(true) {}       // NOLINT(google-explicit-constructor)
  Result(Error error) : error_(std::move(error)), ok_(false) {}  // NOLINT(google-explicit-constructor)
  Result(Code code) : error_(code), ok_(false) {}                // NOLINT(google-explicit-constructor)
  // An empty value, to be filled where it is.
  explicit Result(std::in_place_t) : value_(), ok_(true) {}
  template <class U>
    requires(std::is_constructible_v<T, U &&> && !std::is_same_v<std::remove_cvref_t<U>, Result> &&
             !std::is_same_v<std::remove_cvref_t<U>, Error> && !std::is_same_v<std::remove_cvref_t<U>, Code> &&
             !std::is_same_v<std::remove_cvref_t<U>, T>)
  Result(U&& value) : value_(std::forward<U>(value)), ok_(true) {}  // NOLINT(google-explicit-constructor)

  Result(const Result& other)
    requires(std::is_copy_constructible_v<T>)
      : ok_(other.ok_) {
    if (ok_) {
      std::construct_at(&value_, other.value_);
    } else {
      std::construct_at(&error_, other.error_);
    }
  }
  Result(Result&& other) noexcept : ok_(other.ok_) {
    if (ok_) {
      std::construct_at(&value_, std::move(other.value_));
    } else {
      std::construct_at(&error_, std::move(other.error_));
    }
  }
  Result& operator=(const Result& other)
    requires(std::is_copy_constructible_v<T>)
  {
    return *this = Result(other);
  }
  Result& operator=(Result&& other) noexcept {
    if (this == &other) return *this;
    std::destroy_at(this);
    return *std::construct_at(this, std::move(other));
  }
  ~Result() {
    if (ok_) {
      std::destroy_at(&value_);
    } else {
      std::destroy_at(&error_);
    }
  }

  bool ok() const { return ok_; }
  explicit operator bool() const { return ok(); }

  T& value() & { return checked(); }
  const T& value() const& { return const_cast<Result*>(this)->checked(); }
  T&& value() && { return std::move(checked()); }
  T& operator*() & { return checked(); }
  const T& operator*() const& { return const_cast<Result*>(this)->checked(); }
  T&& operator*() && { return std::move(checked()); }
  T* operator->() { return &checked(); }
  const T* operator->() const { return &const_cast<Result*>(this)->checked(); }

  const Error& error() const& {
    CHECK(!ok());
    return error_;
  }
  Error&& error() && {
    CHECK(!ok());
    return std::move(error_);
  }
  // True if this is an error with that code: `if (r.is(Code::not_found))`.
  bool is(Code code) const { return !ok() && error().is(code); }

 private:
  T& checked() {
    if (!ok()) error_.fail_value_access();
    return value_;
  }

  union {
    T value_;      // if ok_
    Error error_;  // otherwise
  };
  bool ok_;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  using value_type = void;

  Result() = default;
  Result(Error error) : error_(std::move(error)) {}  // NOLINT(google-explicit-constructor)
  Result(Code code) : error_(Error(code)) {}         // NOLINT(google-explicit-constructor)

  bool ok() const { return !error_.has_value(); }
  explicit operator bool() const { return ok(); }
  const Error& error() const& {
    CHECK(!ok());
    return *error_;
  }
  Error&& error() && {
    CHECK(!ok());
    return std::move(*error_);
  }
  bool is(Code code) const { return !ok() && error_->is(code); }

 private:
  std::optional<Error> error_;
};

using Status = Result<void>;

}  // namespace vnetfs

// Return the error from the enclosing function, if there is one. The CO_ forms are for coroutines; their expression may
// hold a co_await of a call whose arguments obey the coroutine rules (tests/checks/README.md).
#define VORTEX_CAT_(a, b) a##b
#define VORTEX_CAT(a, b) VORTEX_CAT_(a, b)

#define RETURN_IF_ERROR(...)                                            \
  do {                                                                  \
    auto vortex_status_ = __VA_ARGS__;                                  \
    if (!vortex_status_.ok()) return std::move(vortex_status_).error(); \
  } while (false)

#define CO_RETURN_IF_ERROR(...)                                            \
  do {                                                                     \
    auto vortex_status_ = __VA_ARGS__;                                     \
    if (!vortex_status_.ok()) co_return std::move(vortex_status_).error(); \
  } while (false)

//   ASSIGN_OR_RETURN(auto file, open(path));
#define ASSIGN_OR_RETURN(target, ...) \
  ASSIGN_OR_RETURN_(VORTEX_CAT(vortex_result_, __LINE__), return, target, __VA_ARGS__)
#define CO_ASSIGN_OR_RETURN(target, ...) \
  ASSIGN_OR_RETURN_(VORTEX_CAT(vortex_result_, __LINE__), co_return, target, __VA_ARGS__)
#define ASSIGN_OR_RETURN_(result, leave, target, ...) \
  auto result = __VA_ARGS__;                          \
  if (!result.ok()) leave std::move(result).error();  \
  target = std::move(result).value()
