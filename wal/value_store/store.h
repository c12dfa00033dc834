// The value store: immutable values with 256-bit ids, in append-only segment files in one directory. A node stores its
// chunks in one value store and the private values of its metadata replicas in another.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "wal/value_store/copy_number.h"
#include "wal/value_store/options.h"
#include "wal/value_store/reports.h"
#include "wal/value_store/scrubber.h"

namespace vnetfs::wal::values {

class Reclaimer;

struct PutResult {
  CopyNumber number;
  bool existed = false;      // the value existed and was verified; it keeps its bytes and gets a new copy number
  std::uint32_t length = 0;  // of the stored value: an existing one may differ in form
  std::uint16_t form = 0;
};

struct Value {
  Buffer bytes;
  std::uint32_t length = 0;  // of the whole value
  std::uint16_t form = 0;
  CopyNumber number;
};

struct ValueInfo {
  std::uint32_t length = 0;
  std::uint16_t form = 0;
  CopyNumber number;
};

enum class Erased : std::uint8_t {
  done,    // erased durably
  absent,  // it did not exist
  newer,   // kept: its copy number is above the given one, or is unreadable and may be
};

struct ValueStoreStats {
  std::uint64_t values = 0, touched = 0;
  std::uint64_t live_bytes = 0, stored_bytes = 0;  // of live records; of all segments
  std::uint64_t segments = 0, index_bytes = 0;
  std::uint64_t disk_available = 0;
  std::uint64_t damaged = 0, quarantined = 0, quarantine_bytes = 0;
  std::uint64_t reclaimed_segments = 0, checkpoints = 0, syncs = 0;
};

// Loop thread only. Ids should be uniformly distributed, like hashes. The value of an id never changes.
//
// Errors: `no_space` affects puts only. `damaged` means that this node's copy is damaged or unreadable. A failed sync
// ends the process. After stop() every call returns `closed`.
//
// A damaged copy is quarantined, and never dropped. For has(), stat() and touch() it does not exist, and put() replaces
// it. list() and erase() include it, and get() returns what is intact.
class ValueStore {
 public:
  // Creates the store if the directory is new. Errors: `in_use` if another process has opened it,
  // `unsupported_version`, `damaged` if the directory is no value store, `bad_config` if the cipher is not that of the
  // store; then nothing is changed.
  static Task<Result<std::unique_ptr<ValueStore>>> open(Env& env, std::string directory,
                                                        ValueStoreOptions options = ValueStoreOptions());
  ~ValueStore();
  ValueStore(const ValueStore&) = delete;
  ValueStore& operator=(const ValueStore&) = delete;

  // Waits for running operations, syncs, and writes an index checkpoint. Required before destruction.
  Task<Status> stop();

  // Stores a value. It can be read at once, and is durable after the next sync(). `form` is stored with the value for
  // the caller. `matches`: options.matches_id has accepted these bytes, which need not be verified again.
  Task<Result<PutResult>> put(Id id, Buffer bytes, std::uint16_t form = 0, bool matches = false);
  // Gives an existing value a new copy number, without its bytes being sent again. Returns `not_found` if it does not
  // exist.
  Task<Result<PutResult>> touch(Id id);
  // Makes these copies durable, together with everything else that was put. Returns `forgotten` if they were put before
  // the last start, since unsynced copies may have been lost.
  Task<Status> sync(std::uint64_t epoch, std::vector<std::uint64_t> sequences);
  Task<Status> sync();

  // Reads a range, which is cut at the end of the value. Returns `invalid_argument` if it begins beyond the end.
  Task<Result<Value>> get(Id id, std::uint64_t offset = 0, std::uint64_t length = kValueBytesMax);
  // Reads all that is left of a value, also of a quarantined one. The caller must verify what it makes of that.
  Task<Result<Remains>> remains(Id id);
  Task<Result<ValueInfo>> stat(Id id);
  bool has(const Id& id) const;
  // Nothing unless the copy is quarantined. If its header is unreadable, number and length are upper bounds, and the
  // form is 0.
  std::optional<ValueInfo> quarantined(const Id& id) const;
  // True if options.matches_id has accepted the value recently.
  bool recently_verified(const Id& id) const;
  // At most `max` ids above `after`, in order.
  std::vector<Id> list(const std::optional<Id>& after, std::size_t max) const;

  // Erases all copies up to the given copy number. Durable on return: they will not reappear.
  Task<Result<Erased>> erase(Id id, CopyNumber up_to);

  Task<Result<ScrubReport>> scrub(ScrubOptions options);
  // Reclaims space until no segment is worth it. Happens automatically with options.background.
  Task<Result<ReclaimReport>> reclaim();
  void set_reclaim_rate(double bytes_per_second);
  // The caller has found that it needs nothing from the regions that opening could not read. Their segments can be
  // reclaimed from now on.
  void release_gaps();
  // Writes an index checkpoint. Also automatic.
  Task<Status> checkpoint();
  // Makes the segments that are being written immutable, so that they can be reclaimed.
  void seal_segments();

  std::uint64_t epoch() const;
  // An error if a failed write could not be undone: then all operations fail until the store is opened again.
  Status state() const;
  const OpenReport& open_report() const { return report_; }
  ValueStoreStats stats() const;

 private:
  class Operation;
  ValueStore(Env& env, std::string directory, ValueStoreOptions options);
  Task<Status> start();
  Task<Result<PutResult>> put_locked(Id id, Buffer bytes, std::uint16_t form, bool matches);
  Task<Result<PutResult>> append_value(Id id, Buffer bytes, std::uint16_t form, bool matches);
  Task<Result<PutResult>> replace_quarantined(Id id, Buffer bytes, std::uint16_t form, bool matches);
  // `known`: bytes that match the id; may be empty.
  Task<Result<std::optional<PutResult>>> touch_locked(Id id, Buffer known);
  Task<Result<Erased>> erase_locked(Id id, CopyNumber up_to);
  template <class T>
  Task<Result<T>> in_group(Task<Result<T>> work);
  Task<Result<ReclaimReport>> reclaim_all();
  Task<void> maintain();
  bool checkpoint_due() const;
  void operation_ended();

  std::unique_ptr<StoreCore> core_;
  std::unique_ptr<Reclaimer> reclaimer_;
  OpenReport report_;
  std::uint64_t operations_ = 0;
  std::uint64_t quick_bytes_ = 0;
  bool stopped_ = false;
  bool reclaiming_ = false;
  WaitPoint drained_;
  TaskGroup group_;
};

}  // namespace vnetfs::wal::values
