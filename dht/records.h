// The interface to metadata: linearizable records in an ordered map that is divided into partitions. Callers need not
// know where partitions are or how their replicas agree.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "base/result.h"
#include "base/task.h"
#include "base/time.h"

namespace vnetfs::dht {

// Grows with every change of a record and is never reused, even if the record is deleted and created again. 0: the
// record does not exist.
using Version = std::uint64_t;

// An epoch of the whole cluster whose records stay readable until it is forgotten (docs/design/snapshots.md). Later
// epochs have greater ids.
using SnapshotEpoch = std::uint64_t;

// Records with equal partition keys are in the same partition, ordered by name. A directory part, a file and a chunk
// each have a partition key of their own.
struct Key {
  Id partition_key;
  ByteVector name;
  auto operator<=>(const Key&) const = default;
  VORTEX_FIELDS(partition_key, name)
};

struct Record {
  Key key;
  Version version = 0;
  ByteVector value;
  VORTEX_FIELDS(key, version, value)
};

enum class Must : std::uint8_t {
  have_version,  // the record has exactly this version; 0: it does not exist
  exist,         // the record exists, in any version
  range_empty,   // no record with this partition key has a name in [key.name, end); an empty end: no upper bound
  range_unused,  // the same, and no kept epoch with an id above `version` has such a record either
};
constexpr Must max_enum_value(Must) { return Must::range_unused; }
constexpr bool is_range(Must must) { return must >= Must::range_empty; }

struct Condition {
  Key key;
  Must must = Must::have_version;
  Version version = 0;
  ByteVector end;
  VORTEX_FIELDS(key, must, version, end)
};

struct Write {
  Key key;
  std::optional<ByteVector> value;  // none: deletes the record; deleting a missing record is not an error
  VORTEX_FIELDS(key, value)
};

// If all conditions hold, all writes take effect together, otherwise none. Keys may belong to different partitions;
// then the batch is a transaction, with the same guarantees and more round trips. A key may be written only once.
struct Batch {
  std::vector<Condition> conditions;
  std::vector<Write> writes;
  // Adds files or data of clients. Such batches are refused with `no_space` while the disks of the partition's nodes
  // are nearly full, so that there is space for all others: those that remove data, repair it or change the cluster.
  // Not a field of the encoding (see encode_command).
  bool adds_data = false;
  // Fails with `in_use`, and changes nothing, while a record that it writes is reserved. Not encoded either.
  bool gives_way = false;
  VORTEX_FIELDS(conditions, writes)
};

struct Commit {
  bool done = false;
  // If done: the new version of each write (of a deletion: higher than any version the record had).
  std::vector<Version> versions;
  // If not done: the index of the first condition that failed, and the record found instead (for a range: its first).
  std::uint32_t failed = 0;
  std::optional<Record> found;
  VORTEX_FIELDS(done, versions, failed, found)
};

struct Page {
  std::vector<Record> records;
  // The name to continue from; empty after the last record.
  ByteVector next;
  VORTEX_FIELDS(records, next)
};

struct ScanLimits {
  std::uint32_t records = 1000;
  std::uint32_t bytes = 256 * 1024;
};

enum class Reserve : std::uint8_t { begin, end };

// Every call is linearizable and retries until it succeeds or the timeout passes. `busy` and `timed_out` mean that
// nothing was changed; `outcome_unknown` (commit only) that the batch may or may not have taken effect.
class Records {
 public:
  virtual ~Records() = default;
  virtual Task<Result<std::optional<Record>>> get(Key key, Duration timeout) = 0;
  // Records with this partition key and a name in [from, end), in order. Each page is consistent in itself. An empty
  // `end`: no upper bound.
  virtual Task<Result<Page>> scan(Id partition_key, ByteVector from, ByteVector end, ScanLimits limits,
                                  Duration timeout) = 0;
  virtual Task<Result<Commit>> commit(Batch batch, Duration timeout) = 0;
  // Asks to keep batches that give way from the record, for a short time (records_client/reservations.h). This is a
  // single attempt, and promises nothing.
  virtual Task<void> reserve(Key, Reserve, Duration) { co_return; }
};

}  // namespace vnetfs::dht
