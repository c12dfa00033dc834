// The header If of WebDAV requests (RFC 4918, section 10.4): conditions on locks and ETags. It also proves that the
// client knows the locks whose tokens it names.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace vnetfs::gateway {

struct IfCondition {
  bool negated = false;
  bool etag = false;  // otherwise it is a lock token
  std::string value;  // without brackets and quotes
};

// All of its conditions must hold.
struct IfList {
  std::string path;  // of the resource; empty: that of the request
  std::vector<IfCondition> conditions;
};

struct IfHeader {
  std::vector<IfList> lists;  // one of them must hold
  std::set<std::string> tokens() const;
};

// An empty header has no lists. Fails with `bad_message`.
Result<IfHeader> parse_if(std::string_view header);

}  // namespace vnetfs::gateway
