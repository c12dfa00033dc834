// The expected state of a value store. Lives outside the machine, so that crashes do not affect it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/dice.h"
#include "wal/value_store/store.h"

namespace vnetfs::wal::values {

// The id of the n-th value, and the only content that may ever be read under it.
Id model_id(std::uint64_t key);
Buffer model_bytes(std::uint64_t key);

// Tracks one operation at a time on each key, before and after it. Contradictions are recorded as faults.
class ValueModel {
 public:
  struct Key {
    enum class State { absent, present, unknown } durable = State::absent;  // the state after a crash at this moment
    std::optional<bool> visible = false;  // the result of a read at this moment; empty: either
    std::vector<CopyNumber> numbers;      // acknowledged copy numbers, in order
    CopyNumber durable_number;            // the highest one covered by a sync
    bool staged = false;                  // put since the last sync of it
    bool busy = false;                    // an operation is in progress
    bool erasing = false;                 // the operation may erase the value
  };

  explicit ValueModel(std::size_t keys) : keys_(keys) {}
  Key& key(std::uint64_t n) { return keys_[n]; }
  std::size_t size() const { return keys_.size(); }

  // All changes of the model go through events, so that another process can record and replay them.
  struct Event {
    enum class Kind : std::uint8_t {
      put_begins,
      put_ended,
      erase_begins,
      erase_ended,
      synced,
      got,
      seen_after_crash,
      fault
    };
    Kind kind = Kind::put_begins;
    std::uint64_t n = 0;
    Code code = Code::internal;  // the error code
    bool ok = false;
    std::uint8_t flags = 0;  // put: existed; erase: Erased; got: whether the bytes were correct
    CopyNumber number;       // put: its own; erase: up to; synced: which
  };
  void happened(const Event& event);
  std::function<void(const Event&)> journal;

  void put_begins(std::uint64_t n);
  void put_ended(std::uint64_t n, const Result<PutResult>& result);
  void erase_begins(std::uint64_t n);
  void erase_ended(std::uint64_t n, CopyNumber up_to, const Result<Erased>& result);
  // The keys that a sync starting now must make durable.
  std::vector<std::pair<std::uint64_t, CopyNumber>> sync_begins() const;
  void synced(const std::vector<std::pair<std::uint64_t, CopyNumber>>& covered);
  void got(std::uint64_t n, const Result<Value>& result);
  // The first read after a crash: what is found is durable from now on.
  void seen_after_crash(std::uint64_t n, const Result<Value>& result);
  // The process died: what was only visible is lost.
  void crashed();
  void fault(std::string text) { faults_.push_back(std::move(text)); }
  const std::vector<std::string>& faults() const { return faults_; }
  std::string first_fault() const { return faults_.empty() ? std::string() : faults_.front(); }

  std::uint64_t reads = 0, puts = 0, erasures = 0, syncs = 0;

 private:
  void emit(const Event& event);
  void on_put_ended(Key& key, const Event& event);
  void on_erase_ended(Key& key, const Event& event);
  void on_synced(Key& key, const Event& event);
  void on_got(Key& key, const Event& event, const char* when);
  std::vector<Key> keys_;
  std::vector<std::string> faults_;
};

// Executes random operations on the store until it is cancelled.
Task<void> random_client(Env& env, ValueStore& store, ValueModel& model, sim::Dice dice);
// Runs checkpoints, seals segments and reclaims space at random until it is cancelled.
Task<void> random_maintenance(Env& env, ValueStore& store, sim::Dice dice);
// Reads every value once after the store was opened.
Task<Status> verify_after_crash(ValueStore& store, ValueModel& model);

}  // namespace vnetfs::wal::values
