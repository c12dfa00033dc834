// Runs a test with and without encryption.
#pragma once

#include "tests/unit/test.h"

namespace vnetfs::wal {

// Makes the calling test run twice. Returns whether this run is the encrypted one.
inline bool plain_or_encrypted() {
  bool encrypted = false;
  DOCTEST_SUBCASE("plain") { encrypted = false; }
  DOCTEST_SUBCASE("encrypted") { encrypted = true; }
  return encrypted;
}

}  // namespace vnetfs::wal
