#include "wal/owners.h"

#include <algorithm>

namespace vnetfs::wal {

Owner* Owners::find(OwnerId id) {
  auto at = owners_.find(id);
  return at == owners_.end() ? nullptr : &at->second;
}

Owner& Owners::find_or_add(OwnerId id, Lsn end) {
  if (Owner* known = find(id)) return *known;
  return owners_[id] = Owner{.id = id, .truncated = end};
}

void Owners::wrote(Owner& owner, Lsn last) {
  if (!owner.spans.empty() && owner.spans.back().segment == last.segment()) {
    owner.spans.back().last = last;
    return;
  }
  owner.spans.push_back(Owner::Span{last.segment(), last});
  segments_.retain(last.segment());
}

void Owners::truncate(Owner& owner, Lsn before) {
  if (before <= owner.truncated) return;
  owner.truncated = before;
  auto keep = owner.spans.begin();
  for (; keep != owner.spans.end() && keep->last < before; ++keep) segments_.release(keep->segment);
  owner.spans.erase(owner.spans.begin(), keep);
}

void Owners::forget_if_unused(Owner& owner) {
  if (owner.sequence == 0 && owner.effects == 0 && owner.spans.empty()) owners_.erase(owner.id);
}

std::vector<OwnerState> Owners::table() const {
  std::vector<OwnerState> states;
  states.reserve(owners_.size());
  for (const auto& [id, owner] : owners_)
    if (owner.sequence != 0) states.push_back(OwnerState{id, owner.sequence, owner.truncated});
  std::sort(states.begin(), states.end(), [](const auto& a, const auto& b) { return a.owner < b.owner; });
  return states;
}

std::vector<RetainingOwner> Owners::retaining_owners(std::size_t count_max, SegmentId current) const {
  std::vector<RetainingOwner> result;
  for (const auto& [id, owner] : owners_) {
    if (owner.spans.empty()) continue;
    SegmentId first = owner.spans.front().segment;
    result.push_back(RetainingOwner{id, std::max(owner.truncated, Lsn(first, 0)), current - first + 1});
  }
  auto older = [](const RetainingOwner& a, const RetainingOwner& b) {
    return a.oldest != b.oldest ? a.oldest < b.oldest : a.owner < b.owner;
  };
  std::size_t count = std::min(count_max, result.size());
  std::partial_sort(result.begin(), result.begin() + static_cast<std::ptrdiff_t>(count), result.end(), older);
  result.resize(count);
  return result;
}

}  // namespace vnetfs::wal
