// Finds the intact blocks of a damaged table, so that cursors can read around the others.
#pragma once

#include <vector>

#include "dht/tables/table.h"

namespace vnetfs::dht {

// The sort keys in [from, end), of which a table may have had versions in blocks that are damaged.
struct Hole {
  ByteVector from, end;
  Version newest = 0;  // no lost version is higher
  ByteVector filter;   // contains the lost keys and their prefixes; empty if it is lost, too
  VORTEX_FIELDS(from, end, newest, filter)

  static Hole of_all_keys(Version newest);
  bool overlaps(ByteView other_from, ByteView other_end) const;
  bool may_have_held(ByteView key) const;
};

// The least sort key above this one.
ByteVector key_behind(ByteView key);
// Sorted, without overlaps and without filters.
std::vector<Hole> coalesce(std::vector<Hole> holes);

struct TableRemains {
  TablePtr table;  // has only the intact data blocks, whose values may still be damaged; null if there is none
  std::vector<Hole> holes;
};

// Reads the whole file, and needs none of its index blocks. The new index is in memory: about 1% of the file's size.
Task<Result<TableRemains>> find_remains(TablePtr damaged);

}  // namespace vnetfs::dht
