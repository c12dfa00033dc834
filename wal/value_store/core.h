// The internal state of an open value store, shared by reading, writing, reclaiming, scrubbing and quarantine.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "base/metrics.h"
#include "base/semaphore.h"
#include "wal/value_store/appender.h"
#include "wal/value_store/key_locks.h"
#include "wal/value_store/options.h"
#include "wal/value_store/quarantine.h"
#include "wal/value_store/remains.h"
#include "wal/value_store/segment_files.h"
#include "wal/value_store/space.h"
#include "wal/value_store/syncer.h"

namespace vnetfs::wal::values {

struct StoreCore {
  StoreCore(Env& e, std::string directory_path, ValueStoreOptions o);

  // Marks the store as failed after a failed sync, and ends the process.
  void fail(const Error& error);
  Status usable() const;
  std::string path(const std::string& name) const { return directory + "/" + name; }
  // Calls fail() after an error.
  Task<Status> sync_directory();
  // Running reads keep the file open.
  void remove_segment(Segment& segment);
  CopyNumber next_number();
  // Gives a value of the index a new copy number. The caller must hold its lock.
  Task<Result<CopyNumber>> append_touch(Id id);
  // Counts and logs the damage, and calls options.on_damage.
  void report(const Damage& damage);
  // Logs that the value is intact again, and calls options.on_readable.
  void report_readable(const Id& id);

  bool encrypted() const { return options.cipher != nullptr; }
  // Whether checksumming or encrypting so many bytes takes longer than handing them to the pool.
  bool needs_pool(std::size_t bytes) const { return bytes >= (encrypted() ? 192 : 512) * kKiB; }
  Labels labels() const { return Labels(1, std::pair<std::string, std::string>("store", options.name)); }

  // Writes a new index checkpoint. A call during a running one waits for it and writes another.
  Task<Status> checkpoint();
  // Deletes older index checkpoints. One that cannot be deleted is ignored, and deleted later.
  Task<void> drop_indexes_before(std::uint32_t number);

  Env& env;
  const ValueStoreOptions options;
  const std::string directory;
  Catalog catalog;
  SegmentFiles files;
  Syncer syncer;
  Space space;
  KeyLocks locks;
  Semaphore writing;  // bytes of puts in flight
  // Values that were recently verified against their ids. Changes need the lock of the id.
  LruCache<Id, bool> verified{16 * 1024};
  std::unique_ptr<Appender> appender;
  std::unique_ptr<FileLock> lock;
  StoreId store{};
  std::uint64_t epoch = 0, last_sequence = 0;
  std::uint32_t next_segment = 1;
  // Written since the last index checkpoint, so that a restart would have to read it.
  std::uint64_t tail_records = 0, tail_bytes = 0;
  std::function<void()> on_tail_growth;
  std::uint32_t index_number = 0;      // of the newest index checkpoint, 0: none
  std::vector<std::uint32_t> indexes;  // numbers of existing index checkpoint files
  std::uint64_t quarantine_bytes = 0;  // size of the quarantine directory
  Quarantine quarantine{*this};
  Event maintenance{env.loop()};  // wakes the task that reclaims space and writes index checkpoints
  std::uint64_t foreground = 0;   // running client operations
  std::uint64_t damage_count = 0, reclaimed_segments = 0, checkpoints = 0;
  Status broken;
  bool stopping = false;
  Event checkpoint_done;
  bool checkpointing = false;
};

// --- reading records ---

// The copy may be damaged, or the error was transient.
template <class T>
bool maybe_damaged(const Result<T>& result) {
  return result.is(Code::damaged) || result.is(Code::io_error);
}

// An error of the disk, as the store reports it. If the system denies access to a file, the disk is unusable; a client
// would take `permission_denied` for a lack of rights, and not try another node.
inline Error as_disk_error(Error error) {
  return error.is(Code::permission_denied) ? Error(Code::io_error, std::string(error.message())) : error;
}

struct StoredValue {
  RecordHeader header;
  Buffer bytes;
};
// Reads a short value if it is in the page cache. Returns nothing if disk access is needed or anything is wrong;
// read_value() then reports the error.
std::optional<StoredValue> read_cached_value(StoreCore& core, Segment& segment, const Id& id, Location location,
                                             std::uint64_t offset, std::uint64_t length);
// Reads and verifies bytes [offset, offset + length) of the value, cut at its end. Returns `damaged` if they do not
// match their checksums.
Task<Result<StoredValue>> read_value(StoreCore& core, std::shared_ptr<Segment> segment, Id id, Location location,
                                     std::uint64_t offset, std::uint64_t length);
Task<Result<RecordHeader>> read_header(StoreCore& core, std::shared_ptr<Segment> segment, Id id, Location location);
Task<Result<Remains>> read_remains(StoreCore& core, Id id, Location location);

}  // namespace vnetfs::wal::values
