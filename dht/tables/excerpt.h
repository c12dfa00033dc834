// The records of a key range, as one replica sends them to another whose tables are damaged there.
#pragma once

#include "dht/tables/record_view.h"
#include "dht/tables/table_remains.h"

namespace vnetfs::dht {

// What can be read of a replica. The remains of damaged tables stand in their place.
struct ReadableRecords {
  RecordView view;
  std::vector<Hole> holes;
  Positions positions;
};

struct Excerpt {
  ByteVector block;       // of the kind `piece`
  ByteVector end;         // it covers the wanted keys below this one
  bool complete = false;  // the sender has applied all wanted versions, and has no damage among them
  Version complete_after = 0;
  VORTEX_FIELDS(block, end, complete, complete_after)
};

// The versions that belong into the beginning of another replica's hole. `settled`: see Partition::settled().
Task<Result<Excerpt>> read_excerpt(Env& env, ReadableRecords records, Version settled, Hole wanted);
// The block of an excerpt. `bad_message` if it has anything that was not wanted.
Result<BlockPtr> open_excerpt(const Excerpt& excerpt, const Hole& wanted);

}  // namespace vnetfs::dht
