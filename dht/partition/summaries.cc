#include "dht/partition/summaries.h"

#include <algorithm>

#include "dht/partition/journal.h"

namespace vnetfs::dht {

namespace {

Key note_key(std::uint8_t kind, const Key& source) {
  Key key{source.partition_key, {}};
  key.name.reserve(1 + source.name.size());
  key.name.push_back(kind);
  key.name.insert(key.name.end(), source.name.begin(), source.name.end());
  return key;
}

void add_to_total(Summary& summary, bool subtract, std::vector<DerivedChange>& changes) {
  for (Addend& addend : summary.addends) {
    auto change = std::ranges::find(changes, addend.total, &DerivedChange::key);
    if (change == changes.end()) change = changes.insert(change, {.key = std::move(addend.total), .added = Sums()});
    for (std::size_t i = 0; i < addend.adds.of.size(); ++i)
      change->added->of[i] += subtract ? -addend.adds.of[i] : addend.adds.of[i];
  }
}

}  // namespace

Sums sums_in(ByteView value) {
  Sums sums;
  Decoder in(value);
  for (std::uint64_t& sum : sums.of) in.get(sum);
  return in.finished() ? sums : Sums();
}

std::optional<ByteVector> DerivedChange::value_after(const PackedRecord* old) const {
  if (!added) return note;
  Sums sums = old && !old->in_file() ? sums_in(old->value()) : Sums();
  for (std::size_t i = 0; i < sums.of.size(); ++i) sums.of[i] += added->of[i];
  if (sums == Sums()) return std::nullopt;
  ByteVector value;
  value.reserve(sizeof sums.of);
  Encoder out(value);
  for (const std::uint64_t sum : sums.of) out.put(sum);
  return value;
}

void derive(const Summarizer& summarizer, const Write& write, const PackedRecord* replaced,
            std::vector<DerivedChange>& changes) {
  if (is_journal_append(write)) {
    Summary appended = summarize_append(write);
    return add_to_total(appended, false, changes);
  }
  if (!summarizer.applies_to(write.key.name)) return;
  Summary before = replaced ? summarizer.summarize(write.key, replaced->value()) : Summary();
  Summary after = write.value ? summarizer.summarize(write.key, *write.value) : Summary();
  if (before.addends != after.addends) {
    add_to_total(before, true, changes);
    add_to_total(after, false, changes);
  }
  if (before.note_kind != 0 && before.note_kind != after.note_kind)
    changes.push_back({.key = note_key(before.note_kind, write.key)});
  if (after.note_kind != 0 && (before.note_kind != after.note_kind || before.note != after.note))
    changes.push_back({.key = note_key(after.note_kind, write.key), .note = std::move(after.note)});
}

}  // namespace vnetfs::dht
