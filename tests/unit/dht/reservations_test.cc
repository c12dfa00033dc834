#include "dht/records_client/reservations.h"

#include "tests/unit/test.h"

namespace vnetfs::dht {

namespace {

Key reserved_key(std::uint16_t number) {
  return {.name = {static_cast<std::uint8_t>(number), static_cast<std::uint8_t>(number >> 8)}};
}

Batch batch_that_writes(std::uint16_t number) { return {.writes = {{reserved_key(number), ByteVector()}}}; }

}  // namespace

TEST_CASE("a reservation concerns the writers of its record until it is released") {
  Reservations reservations;
  const Instant begin{seconds(100)};
  reservations.reserve(reserved_key(1), begin);
  EXPECT(reservations.concern(batch_that_writes(1), begin));
  EXPECT(!reservations.concern(batch_that_writes(2), begin));
  EXPECT(!reservations.concern({.conditions = {{.key = reserved_key(1)}}}, begin));
  reservations.release(reserved_key(1), begin + milliseconds(10));
  EXPECT(!reservations.concern(batch_that_writes(1), begin + milliseconds(10)));
}

TEST_CASE("a record that is reserved again and again, and never released, is free half of the time") {
  constexpr int kSteps = 400;
  Reservations reservations;
  int free = 0;
  for (int step = 0; step < kSteps; ++step) {
    const Instant now{step * Reservations::kLastsMax / 20};
    reservations.reserve(reserved_key(1), now);
    free += !reservations.concern(batch_that_writes(1), now);
  }
  EXPECT_EQ(free, kSteps / 2);
}

TEST_CASE("the number of reservations is limited, and those that have ended make room") {
  constexpr std::uint16_t kMany = 2000;
  Reservations reservations;
  const Instant begin{seconds(100)}, later = begin + 2 * Reservations::kLastsMax;
  for (std::uint16_t number = 0; number <= kMany; ++number) reservations.reserve(reserved_key(number), begin);
  EXPECT(!reservations.concern(batch_that_writes(kMany), begin));
  reservations.reserve(reserved_key(kMany), later);
  EXPECT(reservations.concern(batch_that_writes(kMany), later));
}

}  // namespace vnetfs::dht
