#include "node/model/schema/quota.h"

#include <algorithm>

#include "base/units.h"

namespace vnetfs::node {

TreeUsage operator+(const TreeUsage& a, const TreeUsage& b) {
  return {a.bytes + std::min(b.bytes, kUnlimited - a.bytes), a.files + std::min(b.files, kUnlimited - a.files)};
}

TreeUsage operator-(const TreeUsage& a, const TreeUsage& b) {
  return {a.bytes - std::min(a.bytes, b.bytes), a.files - std::min(a.files, b.files)};
}

bool exceeds(const TreeUsage& used, const TreeUsage& added, const TreeUsage& limit) {
  const TreeUsage after = used + added;
  return !added.empty() && (after.bytes > limit.bytes || (added.files > 0 && after.files > limit.files));
}

Error quota_exceeded(const std::string& path, const TreeUsage& limit, bool bytes) {
  const std::string amount =
      bytes ? format_size(limit.bytes) : std::to_string(limit.files) + (limit.files == 1 ? " file" : " files");
  return Error(Code::no_space, Reason::quota_exceeded, "quota exceeded: " + path + " is limited to " + amount);
}

bool is_quota_exceeded(const Error& error) { return error.is(Reason::quota_exceeded); }

}  // namespace vnetfs::node
