// Bytes from anywhere as the files in which a node keeps its starts, what it knows of others' logs, and recoveries.
#include "base/check.h"
#include "base/hash.h"
#include "dht/groups/recoveries.h"
#include "dht/groups/starts.h"

using namespace vnetfs;
using namespace vnetfs::dht::groups;

namespace {

void try_files(ByteView file) {
  if (auto block = decode_starts(file); block.ok()) CHECK(*decode_starts(encode_starts(*block)) == *block);
  if (auto marks = decode_marks(file); marks.ok()) CHECK(*decode_marks(encode_marks(*marks)) == *marks);
  if (auto all = decode_recoveries(file); all.ok())
    CHECK(encode(*decode_recoveries(encode_recoveries(*all))) == encode(*all));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ByteView input(data, size);
  try_files(input);
  // With a sum that fits, so that what is behind it is reached.
  ByteVector sealed = to_vector(input);
  std::uint64_t sum = xxh3(sealed);
  Encoder encoder(sealed);
  encoder.put(sum);
  try_files(sealed);
  return 0;
}
