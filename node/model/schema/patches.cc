#include "node/model/schema/patches.h"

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

// This value replaces the number of patches if a log precedes them.
constexpr std::uint32_t kLogFollows = UINT32_MAX;

// Reads the log if there is one, and leaves `bytes` with the rest. False if it is invalid.
bool take_log(ByteView& bytes, std::optional<WriteLog>& log) {
  Decoder decoder(bytes);
  std::uint32_t count = 0;
  decoder(count);
  if (count != kLogFollows) return true;
  decoder(log.emplace());
  bytes = bytes.last(decoder.left());
  return decoder.ok();
}

auto as_distance(std::uint64_t count) { return static_cast<std::ptrdiff_t>(count); }

}  // namespace

Result<Patches> Patches::decode(ByteView bytes) {
  Patches patches;
  if (!take_log(bytes, patches.log)) return Error(Code::damaged, "the write log of a file cannot be read");
  ASSIGN_OR_RETURN(std::vector<EncodedPatch> encoded, vnetfs::decode<std::vector<EncodedPatch>>(bytes));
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

std::optional<WriteLog> Patches::log_in(ByteView bytes) {
  std::optional<WriteLog> log;
  if (!take_log(bytes, log)) log.reset();
  return log;
}

std::size_t Patches::encoded_size() const {
  const std::size_t of_log = log ? kCountSize + vnetfs::encode(*log).size() : 0;
  return of_log + kCountSize + size_ + kOverhead * patches_.size();
}

ByteVector Patches::encode() const {
  ByteVector encoded;
  Encoder encoder(encoded);
  if (log) encoder(kLogFollows, *log);
  encoded.reserve(encoded.size() + kCountSize + size_ + kOverhead * patches_.size());
  encoder(static_cast<std::uint32_t>(patches_.size()));
  for (const auto& [offset, bytes] : patches_) encoder(offset, bytes);
  return encoded;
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
