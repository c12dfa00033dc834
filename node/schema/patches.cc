#include "node/schema/patches.h"

#include <algorithm>
#include <vector>

#include "base/decrease.h"

namespace vnetfs::node {

namespace {

struct EncodedPatch {
  std::uint64_t offset = 0;
  ByteVector bytes;
  VORTEX_FIELDS(offset, bytes)
};

auto as_distance(std::uint64_t count) { return static_cast<std::ptrdiff_t>(count); }

}  // namespace

Result<Patches> Patches::decode(ByteView bytes) {
  ASSIGN_OR_RETURN(std::vector<EncodedPatch> encoded, vnetfs::decode<std::vector<EncodedPatch>>(bytes));
  Patches patches;
  std::uint64_t end = 0;
  for (EncodedPatch& patch : encoded) {
    const bool valid = !patch.bytes.empty() && patch.offset >= end && patch.offset <= UINT64_MAX / 2;
    if (!valid) return Error(Code::damaged, "the small changes of a file are not in order");
    end = patch.offset + patch.bytes.size();
    patches.size_ += patch.bytes.size();
    patches.patches_.emplace_hint(patches.patches_.end(), patch.offset, std::move(patch.bytes));
  }
  return patches;
}

ByteVector Patches::encode() const {
  std::vector<EncodedPatch> encoded;
  encoded.reserve(patches_.size());
  for (const auto& [offset, bytes] : patches_) {
    EncodedPatch& patch = encoded.emplace_back();
    patch.offset = offset;
    patch.bytes = bytes;
  }
  return vnetfs::encode(encoded);
}

void Patches::write(std::uint64_t offset, ByteView bytes) {
  if (bytes.empty()) return;
  const std::uint64_t end = offset + bytes.size();
  auto after = patches_.upper_bound(offset);
  if (after != patches_.begin()) {
    auto before = std::prev(after);
    ByteVector& old = before->second;
    const std::uint64_t from = offset - before->first;
    if (from < old.size() && end - before->first <= old.size()) {
      std::copy(bytes.begin(), bytes.end(), old.begin() + as_distance(from));
      return;
    }
    if (from < old.size()) {
      decrease(size_, old.size() - from);
      old.resize(from);
      if (old.empty()) patches_.erase(before);
    }
  }
  // Patches that begin within the new one: the last of them may continue behind it.
  ByteVector rest;
  for (auto next = patches_.lower_bound(offset); next != patches_.end() && next->first < end;) {
    const ByteVector& old = next->second;
    decrease(size_, old.size());
    if (next->first + old.size() > end) rest.assign(old.begin() + as_distance(end - next->first), old.end());
    next = patches_.erase(next);
  }
  size_ += bytes.size() + rest.size();
  // A patch that ends where this one begins continues: this is the rule with appends.
  auto behind = patches_.lower_bound(offset);
  const bool continues =
      behind != patches_.begin() && std::prev(behind)->first + std::prev(behind)->second.size() == offset;
  ByteVector& into = continues ? std::prev(behind)->second : patches_[offset];
  into.insert(into.end(), bytes.begin(), bytes.end());
  into.insert(into.end(), rest.begin(), rest.end());
}

std::map<std::uint64_t, ByteVector>::const_iterator Patches::containing(std::uint64_t offset) const {
  auto after = patches_.upper_bound(offset);
  if (after == patches_.begin()) return patches_.end();
  auto patch = std::prev(after);
  return offset - patch->first < patch->second.size() ? patch : patches_.end();
}

void Patches::apply(std::uint64_t offset, MutableBytes bytes) const {
  const std::uint64_t end = offset + bytes.size();
  auto patch = containing(offset);
  if (patch == patches_.end()) patch = patches_.lower_bound(offset);
  for (; patch != patches_.end() && patch->first < end; ++patch) {
    const std::uint64_t from = std::max(offset, patch->first), to = std::min(end, patch->first + patch->second.size());
    std::copy(patch->second.begin() + as_distance(from - patch->first),
              patch->second.begin() + as_distance(to - patch->first), bytes.begin() + as_distance(from - offset));
  }
}

bool Patches::cover(std::uint64_t offset, std::uint64_t length) const {
  auto patch = containing(offset);
  return patch != patches_.end() && offset + length <= patch->first + patch->second.size();
}

std::uint64_t Patches::next(std::uint64_t offset) const {
  if (containing(offset) != patches_.end()) return offset;
  auto after = patches_.lower_bound(offset);
  return after == patches_.end() ? UINT64_MAX : after->first;
}

std::uint64_t Patches::end_at(std::uint64_t offset) const {
  auto patch = containing(offset);
  return patch == patches_.end() ? offset : patch->first + patch->second.size();
}

}  // namespace vnetfs::node
