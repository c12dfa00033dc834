#include "base/real/read_ahead.h"

#include "base/clock.h"
#include "base/limits.h"
#include "tests/unit/test.h"

using namespace vnetfs;

TEST_CASE("large ranges are read in pieces only while the disk is fast") {
  constexpr int kNoFile = -1;
  constexpr std::size_t kLarge = 4 * kMiB, kSmall = ReadAhead::kRangeMin - 1;
  ReadAhead reads;
  EXPECT_EQ(reads.begin(kNoFile, 0, kLarge), kLarge);
  reads.end(kLarge, milliseconds(8));
  EXPECT_EQ(reads.begin(kNoFile, 0, kSmall), kSmall);
  reads.end(kSmall, seconds(1));
  EXPECT_EQ(reads.begin(kNoFile, 0, kLarge), ReadAhead::kPiece);
  reads.end(kLarge, milliseconds(30));
  EXPECT_EQ(reads.begin(kNoFile, 0, kLarge), kLarge);
  reads.end(kLarge, milliseconds(8));
  EXPECT_EQ(reads.begin(kNoFile, 0, kLarge), ReadAhead::kPiece);
}
