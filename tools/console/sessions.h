// The sessions of the console at one node. They are kept in memory, and end when the node stops.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "base/env.h"
#include "base/id.h"

namespace vnetfs::console {

inline constexpr std::size_t kSessionsMax = 1024;

class Sessions {
 public:
  explicit Sessions(Env& env) : env_(env) {}

  // Returns the secret token. If there are too many sessions, the key with the most loses its oldest one, so that a
  // key cannot push out the few sessions of others.
  std::string open(std::string key, Duration life);
  // The id of the session's access key; empty if there is no such session, or if it has expired.
  std::string key_of(std::string_view token) const;
  void close(std::string_view token);
  void close_all_of(const std::string& key);

 private:
  struct Session {
    std::string key;
    Instant opened, expires;
  };
  void make_space();

  Env& env_;
  // By the hash of the token, so that the time of a lookup tells nothing about tokens.
  std::map<Id, Session> sessions_;
};

}  // namespace vnetfs::console
