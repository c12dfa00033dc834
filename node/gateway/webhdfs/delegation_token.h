// Hadoop's delegation tokens. One names an access key and is signed with it, so all nodes can verify it without a
// record. README.md has the format.
#pragma once

#include <optional>
#include <string>

#include "base/id.h"

namespace vnetfs::gateway::webhdfs {

struct DelegationToken {
  std::string key;                              // its id
  std::uint64_t issued_ms = 0, expires_ms = 0;  // since 1970
  Id signature;
  std::string kind, service;  // not signed: clients choose a token by them, and may change them

  // What the signature covers.
  std::string identifier() const;
  std::string to_text() const;
  static std::optional<DelegationToken> parse(std::string_view text);
  bool operator==(const DelegationToken&) const = default;
};

}  // namespace vnetfs::gateway::webhdfs
