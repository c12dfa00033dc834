#include "dht/kademlia/routing_table.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/check.h"

namespace vnetfs::dht {

namespace {
auto position_of(std::vector<RoutingTable::VerifiedContact>& known, const NodeId& id) {
  return std::ranges::partition_point(known, [&id](const auto& entry) { return entry.contact.id < id; });
}

template <class Entries>
auto entry_of(Entries& entries, const NodeId& id) {
  return std::find_if(entries.begin(), entries.end(), [&id](const auto& entry) { return entry.contact.id == id; });
}

}  // namespace

RoutingTable::RoutingTable(const NodeId& self, TableLimits limits) : self_(self), limits_(limits) {
  CHECK(limits.bucket_max > 0 && limits.table_max >= limits.bucket_max);
}

std::size_t RoutingTable::bucket_of(const NodeId& id) const {
  return static_cast<std::size_t>(self_.distance(id).leading_zeros());
}

RoutingTable::Bucket* RoutingTable::bucket_at(const NodeId& id) {
  std::size_t index = bucket_of(id);
  return index < buckets_.size() ? &buckets_[index] : nullptr;
}

RoutingTable::Bucket& RoutingTable::make_bucket(std::size_t index) {
  if (index >= buckets_.size()) buckets_.resize(index + 1);
  return buckets_[index];
}

// Drops empty buckets at the end.
void RoutingTable::shrink() {
  while (!buckets_.empty() && buckets_.back().known.empty() && buckets_.back().replacements.empty())
    buckets_.pop_back();
}

RoutingTable::AddResult RoutingTable::verified(const Contact& contact, Instant now) {
  if (contact.id == self_ || !callable(contact)) return AddResult::refused;
  last_heard_ = std::max(last_heard_, now);
  Bucket& bucket = make_bucket(bucket_of(contact.id));
  if (VerifiedContact* known = known_contact(contact.id)) {
    known->contact.address = contact.address;
    known->heard = now;
    known->failures = 0;
    return AddResult::in_bucket;
  }
  return add(bucket, contact, now) ? AddResult::in_bucket : add_replacement(bucket, contact, now);
}

RoutingTable::AddResult RoutingTable::named(const Contact& contact) {
  if (contact.id == self_ || !callable(contact)) return AddResult::refused;
  Bucket& bucket = make_bucket(bucket_of(contact.id));
  AddResult result = find(contact.id) ? AddResult::in_bucket : add_replacement(bucket, contact, std::nullopt);
  shrink();
  return result;
}

// Adds a new contact if the bucket has space or can make some.
bool RoutingTable::add(Bucket& bucket, const Contact& contact, Instant now) {
  if (is_full(bucket) && !make_space(bucket, contact)) return false;
  drop_replacement(bucket, contact.id);
  auto position = position_of(bucket.known, contact.id);
  bucket.known.insert(position, VerifiedContact{contact, now, now, 0, Instant()});
  ++size_;
  return true;
}

// Removes a failed contact, or the newest one of a network that exceeds its share in favour of a network that does not.
bool RoutingTable::make_space(Bucket& bucket, const Contact& contact) {
  auto worst = bucket.known.end();
  for (auto entry = bucket.known.begin(); entry != bucket.known.end(); ++entry)
    if (entry->failures > 0 && (worst == bucket.known.end() || entry->failures > worst->failures)) worst = entry;
  if (worst == bucket.known.end()) {
    std::string origin = origin_of(contact.address);
    std::map<std::string, std::size_t> shares;
    for (const VerifiedContact& entry : bucket.known) ++shares[origin_of(entry.contact.address)];
    auto mine = shares.find(origin);
    if (mine != shares.end() && mine->second >= kOriginShare) return false;
    for (auto entry = bucket.known.begin(); entry != bucket.known.end(); ++entry) {
      if (shares[origin_of(entry->contact.address)] <= kOriginShare) continue;
      if (worst == bucket.known.end() || entry->since > worst->since) worst = entry;
    }
  }
  if (worst == bucket.known.end()) return false;
  remove(bucket, worst);
  return true;
}

void RoutingTable::remove(Bucket& bucket, std::vector<VerifiedContact>::iterator position) {
  bucket.known.erase(position);
  --size_;
}

// When the cache is full, verified entries replace unverified ones; otherwise new entries replace the oldest.
RoutingTable::AddResult RoutingTable::add_replacement(Bucket& bucket, const Contact& contact,
                                                      std::optional<Instant> verified) {
  auto position = entry_of(bucket.replacements, contact.id);
  if (position != bucket.replacements.end()) {
    bool moved = position->contact.address != contact.address;
    if (!verified && position->verified) return AddResult::replacement;
    Replacement replacement{contact, verified || position->verified, position->tried && !moved,
                            verified.value_or(position->heard)};
    bucket.replacements.erase(position);
    bucket.replacements.push_back(std::move(replacement));
    return AddResult::replacement;
  }
  if (!verified) {
    std::string origin = origin_of(contact.address);
    auto unproven = static_cast<std::size_t>(
        std::count_if(bucket.replacements.begin(), bucket.replacements.end(),
                      [&](const Replacement& s) { return !s.verified && origin_of(s.contact.address) == origin; }));
    if (is_full(bucket) && unproven >= kOriginReplacements) return AddResult::refused;
  }
  if (bucket.replacements.size() >= limits_.replacements_max || replacements_ >= limits_.table_max) {
    if (bucket.replacements.empty()) return AddResult::refused;
    auto out = std::ranges::find(bucket.replacements, false, &Replacement::verified);
    if (out == bucket.replacements.end()) {
      if (!verified) return AddResult::refused;
      out = bucket.replacements.begin();
    }
    bucket.replacements.erase(out);
    --replacements_;
  }
  bucket.replacements.push_back(Replacement{contact, verified.has_value(), false, verified.value_or(Instant())});
  ++replacements_;
  return AddResult::replacement;
}

void RoutingTable::drop_replacement(Bucket& bucket, const NodeId& id) {
  replacements_ -= std::erase_if(bucket.replacements, [&id](const Replacement& it) { return it.contact.id == id; });
}

void RoutingTable::heard(const NodeId& id, Instant now) {
  last_heard_ = std::max(last_heard_, now);
  if (VerifiedContact* known = known_contact(id)) known->heard = std::max(known->heard, now);
}

// Moves the verified replacement with the latest response into the bucket.
bool RoutingTable::promote(Bucket& bucket) {
  if (is_full(bucket)) return false;
  auto best = std::find_if(bucket.replacements.rbegin(), bucket.replacements.rend(),
                           [](const Replacement& replacement) { return replacement.verified; });
  if (best == bucket.replacements.rend()) return false;
  Replacement replacement = *best;
  return add(bucket, replacement.contact, replacement.heard);
}

void RoutingTable::failed(const NodeId& id) {
  Bucket* bucket = bucket_at(id);
  if (!bucket) return;
  drop_replacement(*bucket, id);
  auto position = position_of(bucket->known, id);
  if (position != bucket->known.end() && position->contact.id == id) {
    ++position->failures;
    bool replaced = std::ranges::any_of(bucket->replacements, &Replacement::verified);
    // If no other contact was heard since, the fault may be on this side.
    bool theirs = last_heard_ > position->heard;
    if (replaced || (position->failures >= kFailuresMax && theirs)) {
      remove(*bucket, position);
      promote(*bucket);
    }
  }
  shrink();
}

void RoutingTable::dismiss(const NodeId& id) {
  if (Bucket* bucket = bucket_at(id)) drop_replacement(*bucket, id);
  shrink();
}

void RoutingTable::forget(const NodeId& id) {
  Bucket* bucket = bucket_at(id);
  if (!bucket) return;
  drop_replacement(*bucket, id);
  auto position = position_of(bucket->known, id);
  if (position != bucket->known.end() && position->contact.id == id) {
    remove(*bucket, position);
    promote(*bucket);
  }
  shrink();
}

void RoutingTable::set_limits(TableLimits limits) {
  CHECK(limits.bucket_max > 0 && limits.table_max >= limits.bucket_max);
  limits_ = limits;
  auto worse = [](const VerifiedContact& a, const VerifiedContact& b) {
    return a.failures != b.failures ? a.failures < b.failures : a.since < b.since;
  };
  for (Bucket& bucket : buckets_) {
    while (bucket.known.size() > limits_.bucket_max)
      remove(bucket, std::max_element(bucket.known.begin(), bucket.known.end(), worse));
    while (promote(bucket)) continue;
    while (!bucket.replacements.empty() &&
           (bucket.replacements.size() > limits_.replacements_max || replacements_ > limits_.table_max)) {
      bucket.replacements.erase(bucket.replacements.begin());
      --replacements_;
    }
  }
  // The farthest buckets are the largest.
  for (Bucket& bucket : buckets_)
    while (size_ > limits_.table_max && !bucket.known.empty())
      remove(bucket, std::max_element(bucket.known.begin(), bucket.known.end(), worse));
  shrink();
}

// Visits buckets by distance from the target: first the target's own; then all later ones together, as they are equally
// far except for bits that only sorting can compare; then the earlier ones backwards.
void RoutingTable::gather(const Id& target, std::size_t count, bool doubtful, std::vector<Contact>& result) const {
  std::vector<const Contact*> found;
  auto take = [&](const Bucket& bucket) {
    for (const VerifiedContact& entry : bucket.known)
      if ((entry.failures > 0) == doubtful) found.push_back(&entry.contact);
    if (doubtful)
      for (const Replacement& replacement : bucket.replacements) found.push_back(&replacement.contact);
  };
  const std::size_t home = bucket_of(target);
  if (home < buckets_.size()) take(buckets_[home]);
  if (found.size() < count)
    for (std::size_t i = home + 1; i < buckets_.size(); ++i) take(buckets_[i]);
  for (std::size_t i = std::min(home, buckets_.size()); i > 0 && found.size() < count; --i) take(buckets_[i - 1]);

  auto nearer = [&target](const Contact* a, const Contact* b) { return closer(target, a->id, b->id); };
  const std::size_t kept = std::min(count, found.size());
  std::ranges::partial_sort(found, found.begin() + static_cast<std::ptrdiff_t>(kept), nearer);
  result.reserve(result.size() + kept);
  for (std::size_t i = 0; i < kept; ++i) result.push_back(*found[i]);
}

std::vector<Contact> RoutingTable::closest(const Id& target, std::size_t count) const {
  std::vector<Contact> result;
  gather(target, count, false, result);
  return result;
}

std::vector<Contact> RoutingTable::candidates(const Id& target, std::size_t count) const {
  std::vector<Contact> result = closest(target, count);
  if (result.size() < count) gather(target, count - result.size(), true, result);
  return result;
}

RoutingTable::VerifiedContact* RoutingTable::known_contact(const NodeId& id) {
  Bucket* bucket = bucket_at(id);
  if (!bucket) return nullptr;
  auto position = position_of(bucket->known, id);
  return position != bucket->known.end() && position->contact.id == id ? &*position : nullptr;
}

bool RoutingTable::has_space(const NodeId& id) const {
  std::size_t index = bucket_of(id);
  return index >= buckets_.size() ? size_ < limits_.table_max : open(buckets_[index]);
}

bool RoutingTable::open(const Bucket& bucket) const {
  if (!is_full(bucket)) return true;
  return std::any_of(bucket.known.begin(), bucket.known.end(),
                     [](const VerifiedContact& entry) { return entry.failures > 0; });
}

std::optional<Contact> RoutingTable::next_to_verify() {
  // The nearest buckets matter most.
  for (std::size_t i = buckets_.size(); i > 0; --i) {
    Bucket& bucket = buckets_[i - 1];
    auto replacement = std::find_if(bucket.replacements.rbegin(), bucket.replacements.rend(),
                                    [](const Replacement& s) { return !s.tried; });
    if (replacement == bucket.replacements.rend() || !open(bucket)) continue;
    replacement->tried = true;
    return replacement->contact;
  }
  return std::nullopt;
}

bool RoutingTable::worth_verifying(const NodeId& id) {
  Bucket* bucket = bucket_at(id);
  if (!bucket || !open(*bucket)) return false;
  auto replacement = entry_of(bucket->replacements, id);
  if (replacement == bucket->replacements.end() || replacement->tried) return false;
  return replacement->tried = true;
}

std::optional<Contact> RoutingTable::most_silent(Instant now, Duration silence, bool only_replaceable) {
  VerifiedContact* oldest = nullptr;
  for (Bucket& bucket : buckets_) {
    if (only_replaceable && std::ranges::none_of(bucket.replacements, &Replacement::verified)) continue;
    for (VerifiedContact& entry : bucket.known)
      if (!oldest || entry.quiet() < oldest->quiet()) oldest = &entry;
  }
  if (!oldest || now < oldest->quiet() + silence) return std::nullopt;
  oldest->checked = now;
  return oldest->contact;
}

std::size_t RoutingTable::memory_bytes() const {
  auto text = [](const Contact& contact) {
    return contact.address.host.capacity() > 15 ? contact.address.host.capacity() + 1 : 0;
  };
  std::size_t sum = sizeof(*this) + buckets_.capacity() * sizeof(Bucket);
  for (const Bucket& bucket : buckets_) {
    sum += bucket.known.capacity() * sizeof(VerifiedContact) + bucket.replacements.capacity() * sizeof(Replacement);
    for (const VerifiedContact& entry : bucket.known) sum += text(entry.contact);
    for (const Replacement& replacement : bucket.replacements) sum += text(replacement.contact);
  }
  return sum;
}

void RoutingTable::check_invariants() const {
  std::size_t sum = 0, replacements = 0;
  std::set<NodeId> seen;
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    const Bucket& bucket = buckets_[i];
    CHECK(bucket.known.size() <= limits_.bucket_max && bucket.replacements.size() <= limits_.replacements_max);
    sum += bucket.known.size();
    replacements += bucket.replacements.size();
    for (const VerifiedContact& entry : bucket.known) {
      CHECK(bucket_of(entry.contact.id) == i && seen.insert(entry.contact.id).second);
      CHECK(entry.since <= entry.heard && callable(entry.contact) && entry.contact.id != self_);
    }
    for (const Replacement& replacement : bucket.replacements)
      CHECK(bucket_of(replacement.contact.id) == i && seen.insert(replacement.contact.id).second &&
            callable(replacement.contact));
    CHECK(std::ranges::is_sorted(bucket.known, {}, [](const VerifiedContact& entry) { return entry.contact.id; }));
  }
  CHECK(sum == size_ && size_ <= limits_.table_max && replacements == replacements_ &&
        replacements_ <= limits_.table_max);
}

}  // namespace vnetfs::dht
