// Finds records of the namespace that this program cannot read, for code that would otherwise take them as absent.
// Records of other kinds, including those of chunks, pass.
#pragma once

#include "base/bytes.h"
#include "base/id.h"
#include "dht/records.h"

namespace vnetfs::node {

// Looks only at the format number, which is fast enough for every scan.
bool has_known_format(ByteView name, ByteView value);
// Decodes the record.
Status check_readable(const Id& partition_key, ByteView name, ByteView value);
inline Status check_readable(const dht::Record& record) {
  return check_readable(record.key.partition_key, record.key.name, record.value);
}

}  // namespace vnetfs::node
