// The records that a leader has reserved for a change that keeps losing against faster ones. They are only in memory:
// conditions keep all changes correct, and a reservation only lets one of them get through.
#pragma once

#include <map>

#include "base/time.h"
#include "dht/records.h"

namespace vnetfs::dht {

// A record stays free for as long as its last reservation has lasted, so other changes get at least half of the time.
class Reservations {
 public:
  // Unless it is released earlier. A coordinator that dies can block the records of its transaction for as long.
  static constexpr Duration kLastsMax = seconds(2);

  // Does nothing if the record is reserved or must stay free, or if too many are reserved.
  void reserve(Key key, Instant now);
  void release(const Key& key, Instant now);
  // Whether the batch writes a record that is reserved.
  bool concern(const Batch& batch, Instant now) const;

 private:
  static constexpr std::size_t kRecordsMax = 1024;
  struct Period {
    Instant begin, end;
  };
  std::map<Key, Period> periods_;
};

}  // namespace vnetfs::dht
