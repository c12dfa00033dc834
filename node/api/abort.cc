#include <cstdio>

#include "node/api/vortex/vortex.h"

namespace vortex {

void abort_with(const Error& error) {
  std::fprintf(stderr, "vortex: %s\n", error.message.c_str());
  std::abort();
}

}  // namespace vortex
