// Subtraction for unsigned counters, which would otherwise wrap around unnoticed and disable the limit that they serve.
#pragma once

#include <concepts>
#include <type_traits>

#include "base/check.h"

namespace vnetfs {

// Aborts like CHECK if the counter is less than `amount`. Returns the new value.
template <std::unsigned_integral Counter>
Counter decrease(Counter& counter, std::type_identity_t<Counter> amount = 1, const char* file = __builtin_FILE(),
                 int line = __builtin_LINE()) {
  if (counter < amount) check_failed(file, line, "counter >= amount");
  return counter -= amount;
}

}  // namespace vnetfs
