#include "node/server/sessions/key_limit.h"

#include "base/decrease.h"

namespace vnetfs::node {

namespace {
// Entries that are compared with the records before a request is refused.
constexpr unsigned kComparedMax = 16;
// And with each request while there are many entries, so that outdated ones disappear faster than they are added.
constexpr unsigned kComparedEach = 2;
}  // namespace

Task<Status> KeyLimit::raise(Id file, Id session, std::size_t count, Duration timeout) {
  for (unsigned i = 0; i < kComparedEach && counts_.size() > max_; ++i) {
    // The partition of another file need not be available.
    Status compared = co_await compare(next_of_all(), timeout / 8);
    if (compared.is(Code::cancelled)) co_return compared;
  }
  const KeyTag key = key_tag(session);
  const Entry entry(key, file, session);
  for (unsigned i = 0; !fits(entry, count); ++i) {
    if (i == kComparedMax || !keys_.contains(key))
      co_return Error(Code::too_large, "this access key has " + std::to_string(max_) + " " + what_ +
                                           " through this node, which is the maximum");
    CO_RETURN_IF_ERROR(co_await compare(next_of(key), timeout));
  }
  set(file, session, count);
  co_return Status();
}

void KeyLimit::set(const Id& file, const Id& session, std::size_t count) {
  const KeyTag key = key_tag(session);
  const auto entry = counts_.try_emplace(Entry(key, file, session), 0).first;
  std::size_t& total = keys_[key].total;
  decrease(total, entry->second);
  total += count;
  entry->second = count;
  if (count == 0) counts_.erase(entry);
  if (total == 0) keys_.erase(key);
}

bool KeyLimit::fits(const Entry& entry, std::size_t count) const {
  const auto key = keys_.find(std::get<KeyTag>(entry));
  const auto known = counts_.find(entry);
  const std::size_t total = key == keys_.end() ? 0 : key->second.total;
  return total - (known == counts_.end() ? 0 : known->second) + count <= max_;
}

Task<Status> KeyLimit::compare(Entry entry, Duration timeout) {
  const Id file = std::get<1>(entry), session = std::get<2>(entry);
  CO_ASSIGN_OR_RETURN(const std::size_t count, co_await read_(file, session, timeout));
  const auto known = counts_.find(entry);
  if (known != counts_.end() && count < known->second) set(file, session, count);
  co_return Status();
}

KeyLimit::Entry KeyLimit::next_of(KeyTag key) {
  Entry& last = keys_.at(key).compared;
  auto next = counts_.upper_bound(last);
  if (next == counts_.end() || std::get<KeyTag>(next->first) != key) next = counts_.lower_bound(Entry(key, Id(), Id()));
  CHECK_MSG(next != counts_.end() && std::get<KeyTag>(next->first) == key, "a key with a total has entries");
  return last = next->first;
}

KeyLimit::Entry KeyLimit::next_of_all() {
  const auto next = counts_.upper_bound(compared_);
  return compared_ = (next == counts_.end() ? counts_.begin() : next)->first;
}

}  // namespace vnetfs::node
