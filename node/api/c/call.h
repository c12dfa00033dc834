// What every function of the C API does around its call of the C++ API.
#pragma once

#include <algorithm>
#include <exception>
#include <initializer_list>

#include "node/api/c/views.h"

namespace vortex::c {

// The pointers that must not be null.
using Required = std::initializer_list<const void*>;

Error invalid_argument(std::string message);
vortex_error* error_for(const std::exception& exception) noexcept;

template <class T>
auto* hand_over(T value, const void* parent = nullptr) {
  Arena arena(parent);
  const auto object = view(*arena.keep(std::move(value)), arena);
  return std::move(arena).hand_over(object);
}

// `body` returns a Status.
template <class Body>
vortex_error* call(Required required, Body body) noexcept {
  try {
    const bool complete = !std::ranges::contains(required, nullptr);
    const Status status = complete ? body() : invalid_argument("a required argument is NULL");
    return status ? nullptr : hand_over(status.error());
  } catch (const std::exception& exception) {
    return error_for(exception);
  }
}

// `body` returns a Result, whose value goes to `out`. A new handle keeps `parent` alive.
template <class Out, class Body>
vortex_error* call(Required required, Out* out, Body body, const void* parent = nullptr) noexcept {
  if (out != nullptr) *out = Out();
  return call(required, [&]() -> Status {
    auto result = body();
    if (!result) return result.error();
    if (out == nullptr) return Status();
    if constexpr (std::is_pointer_v<Out>) {
      *out = hand_over(std::move(*result), parent);
    } else if constexpr (std::is_same_v<decltype(result), Result<Version>>) {
      *out = result->number;
    } else {
      *out = *result;
    }
    return Status();
  });
}

// Copies options of the size that the caller was compiled with. Refuses them if a field that is unknown here is set.
Status copy_options(const void* given, std::span<std::byte> known);

template <class Options>
Result<Options> read_options(const Options* given) {
  static_assert(std::has_unique_object_representations_v<Options>, "padding would be taken for a later field");
  Options known{};
  const Status copied = copy_options(given, std::as_writable_bytes(std::span(&known, 1)));
  if (!copied) return copied.error();
  return known;
}

Result<StoreOptions> read_store_options(const vortex_store_options* given);

// Lets the pointer of an empty buffer pass as a Required argument even if it is null.
inline const void* unless_empty(const void* data, size_t size) { return size == 0 ? "" : data; }
inline std::span<const std::byte> bytes_at(const void* data, size_t size) {
  return {static_cast<const std::byte*>(data), size};
}
inline std::span<std::byte> bytes_at(void* data, size_t size) { return {static_cast<std::byte*>(data), size}; }
inline const char* or_empty(const char* text) { return text == nullptr ? "" : text; }
inline std::optional<uint64_t> unless_zero(uint64_t number) {
  return number == 0 ? std::nullopt : std::optional(number);
}

}  // namespace vortex::c
