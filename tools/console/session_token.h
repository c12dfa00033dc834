// A session of the console is a cookie that is signed with its access key, so every node can verify it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "net/messages/secret.h"

namespace vnetfs::console {

struct SessionToken {
  std::string key;  // its id
  std::uint64_t id = 0;
  std::uint64_t sign_outs = 0;   // of the key, before this session
  std::uint64_t expires_ms = 0;  // wall time

  // The fields and their signature, separated by dots.
  std::string sign(const net::Secret& secret) const;
  // Does not verify the signature.
  static std::optional<SessionToken> parse(std::string_view text);
};

}  // namespace vnetfs::console
