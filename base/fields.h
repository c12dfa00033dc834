// How a type declares its encoding (base/codec.h).
#pragma once

#include <type_traits>

// Inside a struct: the encoded fields, in this order. New ones go behind kExtensions.
#define VORTEX_FIELDS(...)              \
  template <class Visitor>              \
  void visit_fields(Visitor& v) {       \
    v(__VA_ARGS__);                     \
  }                                     \
  template <class Visitor>              \
  void visit_fields(Visitor& v) const { \
    v(__VA_ARGS__);                     \
  }

namespace vnetfs {

// In VORTEX_FIELDS(a, b, kExtensions, c), the fields behind it were added later. Older readers skip them, and in what
// older writers have encoded they keep their defaults. A struct that lies within others needs the marker from the
// start. A whole message or record may get it together with its first new field.
struct Extensions {};
inline constexpr Extensions kExtensions;

// An encoded enum declares its greatest value with this function, found by argument-dependent lookup:
//   constexpr Health max_enum_value(Health) { return Health::dead; }
template <class E>
concept WireEnum = std::is_enum_v<E> && requires(E e) { max_enum_value(e); };

}  // namespace vnetfs
