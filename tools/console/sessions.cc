#include "tools/console/sessions.h"

#include <algorithm>

#include "base/hash.h"

namespace vnetfs::console {

std::string Sessions::open(std::string key, Duration life) {
  make_space();
  Id secret;
  env_.random().fill(secret.bytes);
  std::string token = secret.hex();
  sessions_[sha256(as_bytes(token))] = Session{std::move(key), env_.now(), env_.now() + life};
  return token;
}

void Sessions::make_space() {
  std::erase_if(sessions_, [now = env_.now()](const auto& each) { return each.second.expires <= now; });
  if (sessions_.size() < kSessionsMax) return;
  std::map<std::string_view, std::size_t> counts;
  for (const auto& [hash, session] : sessions_) ++counts[session.key];
  auto goes_before = [&counts](const auto& a, const auto& b) {
    const std::size_t of_a = counts[a.second.key], of_b = counts[b.second.key];
    return of_a != of_b ? of_a > of_b : a.second.opened < b.second.opened;
  };
  sessions_.erase(std::ranges::min_element(sessions_, goes_before));
}

std::string Sessions::key_of(std::string_view token) const {
  auto found = sessions_.find(sha256(as_bytes(token)));
  return found != sessions_.end() && env_.now() < found->second.expires ? found->second.key : std::string();
}

void Sessions::close(std::string_view token) { sessions_.erase(sha256(as_bytes(token))); }

void Sessions::close_all_of(const std::string& key) {
  std::erase_if(sessions_, [&key](const auto& each) { return each.second.key == key; });
}

}  // namespace vnetfs::console
