#include "node/server/tiers/tier_list.h"

#include <algorithm>

#include "base/hash.h"
#include "base/limits.h"
#include "node/model/schema/record_codec.h"

namespace vnetfs::node {

namespace {
constexpr FileFrame kTiersFrame = {"tiers", 0x52545856, 1, FileFrame::Layout::sized, 0};  // "VXTR"
}  // namespace

dht::Key TierList::record_key() {
  static const Id partition_key = sha256(as_bytes("vortex tiers"));
  return {partition_key, to_vector(as_bytes("object stores"))};
}

const Tier* TierList::find(const std::string& name) const {
  const auto found = std::ranges::find(tiers, name, &Tier::name);
  return found == tiers.end() ? nullptr : &*found;
}

bool TierList::merge(const TierList& other) {
  bool changed = false;
  for (const Tier& tier : other.tiers) {
    const auto own = std::ranges::find(tiers, tier.name, &Tier::name);
    if (own != tiers.end() && own->revision >= tier.revision) continue;
    (own == tiers.end() ? tiers.emplace_back() : *own) = tier;
    changed = true;
  }
  return changed;
}

Task<Result<TierList>> load_tier_list(Disk& disk, std::string directory, const Cipher* cipher) {
  const auto file = co_await read_file(disk, directory + "/tiers", 2 * kRecordValueMax);
  if (file.is(Code::not_found)) co_return TierList();
  if (!file.ok()) co_return file.error();
  CO_ASSIGN_OR_RETURN(const ByteVector body, open_frame(kTiersFrame, *file, cipher));
  co_return decode_record<TierList>(body);
}

Task<Status> save_tier_list(Disk& disk, const std::string& directory, const Cipher* cipher, const TierList& list) {
  return replace_file(disk, directory + "/tiers", add_frame(kTiersFrame, encode_record(list), cipher));
}

}  // namespace vnetfs::node
