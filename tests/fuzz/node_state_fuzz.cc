// The input as the files in which a node keeps its own state.
#include "base/check.h"
#include "base/data_key.h"
#include "base/hash.h"
#include "dht/cluster/node_state.h"
#include "dht/members/member_directory.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

void try_files(ByteView file) {
  if (auto state = decode_state(file); state.ok()) CHECK(decode_state(encode_state(*state)).ok());
  const UserKeys keys = {*UserKey::from_key_file(ByteVector(SecretKey::kSize, 7))};
  CHECK(!unwrap_data_key({to_vector(file)}, keys, "data").ok());
  auto members = decode_contacts(file);
  if (!members.ok()) return;
  // Unknown extensions are skipped, so the input may have more bytes.
  const ByteVector known = encode_contacts(*members);
  CHECK(equal(encode_contacts(*decode_contacts(known)), known));
  MemberDirectory directory;
  for (const Member& member : *members) (void)directory.merge(member);
  CHECK(directory.size() <= members->size());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ByteView input(data, size);
  try_files(input);
  // With a valid checksum, to reach the code after it.
  ByteVector sealed = to_vector(input);
  std::uint64_t sum = xxh3(sealed);
  Encoder encoder(sealed);
  encoder.put(sum);
  try_files(sealed);
  return 0;
}
