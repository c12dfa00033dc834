// Version labels that a client chooses before the commit, so that it can announce their ids.
#pragma once

#include "base/hash.h"
#include "base/id.h"
#include "node/model/schema/object_info.h"

namespace vnetfs::node {

// `home`: the directory with the versions of the key. In it, sequence numbers only grow. The label is valid in no other
// directory that takes its path later, and its number is odd, while nodes choose even ones. So no id is used twice.
inline VersionLabel announced_label(std::uint64_t sequence, const Id& home) { return {sequence, xxh3(home.bytes) | 1}; }

}  // namespace vnetfs::node
