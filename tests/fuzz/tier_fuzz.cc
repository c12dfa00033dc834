// What the store of a tier may return as a name or as an object, and the classes of a policy.
#include "base/check.h"
#include "node/model/schema/storage_class.h"
#include "node/server/tiers/object_format.h"

using namespace vnetfs;
using namespace vnetfs::node;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView input(data, size);
  const ObjectFormat format{SecretKey()};
  CHECK(!format.parse(as_text(input)));
  // The end of a name is not authenticated.
  std::string name = format.name(ChunkId(), TierObject());
  const std::string end = to_hex(input.first(std::min<std::size_t>(size, 5)));
  name.replace(name.size() - end.size(), end.size(), end);
  if (const auto found = format.parse(name))
    CHECK(format.open(found->first, found->second, {found->second.stored_size - 1, 1}, input).is(Code::damaged));

  ClassPolicy policy, again;
  if (policy.set_after(as_text(input)).ok()) CHECK(again.set_after(policy.after_text()).ok() && again == policy);
  return 0;
}
