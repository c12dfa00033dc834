// The records in which a recovered partition notes what it has lost, so that it can be named to the administrator.
#pragma once

#include "dht/tables/table_remains.h"

namespace vnetfs::dht {

inline constexpr std::uint8_t kLossKind = 0xd4;

struct Loss {
  enum class Kind : std::uint8_t {
    blocks,      // the records in `range`
    changes,     // commands of the log, which may have concerned any record
    checkpoint,  // sessions, unfinished transactions and snapshot epochs
    record,      // the one with `key`
    siblings,    // those in `range` with the partition key of `key`
    outdated,    // the record with `key` may lack its last change, or its deletion
    retained,    // a version of that record which a snapshot epoch has
  };
  Kind kind = Kind::blocks;
  Key key;
  Hole range;
  VORTEX_FIELDS(kind, key, range)

  // Losses are stored by recovery and kind. `rebuilt_at`: the index at which the log of the recovered group begins.
  static ByteVector first_name(Version rebuilt_at, Kind kind);
  ByteVector name(Version rebuilt_at) const;
};
constexpr Loss::Kind max_enum_value(Loss::Kind) { return Loss::Kind::retained; }

}  // namespace vnetfs::dht
