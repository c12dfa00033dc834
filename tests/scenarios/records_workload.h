// Clients that use all operations on records concurrently and record a history; and a bank built on transactions.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "dht/leases/read_leases.h"
#include "dht/records.h"
#include "dht/records_client/epoch_coordinator.h"
#include "tests/checkers/history.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

struct RecordsPlan {
  std::size_t places = 5;
  std::size_t names = 3;  // per partition key
  std::size_t accounts = 6;
  std::uint64_t deposit = 100;  // initial balance of each account
  Duration timeout = seconds(4);
  Duration pause_max = milliseconds(60);  // between two operations of a client
  std::size_t value_size = 24;
  std::size_t large_size = 3000;  // now and then
};

// Lives outside the world: the history of all clients, including those that died.
class RecordsWorkload {
 public:
  RecordsWorkload(World& world, RecordsPlan plan) : world_(world), plan_(plan) {}

  // Runs until it is cancelled. Each client has its own number, also after a restart.
  Task<void> client(Env& env, dht::Records& records);
  // Keeps the records that it has read under leases. Reads of these are part of the history.
  Task<void> caching_client(Env& env, dht::Records& records, dht::ReadLeases& leases);
  // Transfers money between accounts and checks the total.
  Task<void> transfer_client(Env& env, dht::Records& records);
  // Writes each number to two records, one after the other. At every epoch they were written in this order.
  Task<void> pairs_client(Env& env, dht::Records& records);
  // Keeps epochs, and checks what they contain: the total of all accounts, and the pairs.
  Task<void> epochs_client(Env& env, dht::Records& records, dht::PartitionClient& partitions,
                           dht::EpochCoordinator& keeper);
  // Reads all accounts atomically, with a long timeout, and checks the total.
  Task<Status> audit(Env& env, dht::Records& records, Duration timeout);
  // Reads every key once, so that the history contains the final state.
  Task<Status> read_all(Env& env, dht::Records& records, Duration timeout);

  // What all keys contain, encoded. Not part of the history.
  Task<Result<std::vector<ByteVector>>> contents(Env& env, dht::Records& records, Duration timeout);

  const dht::History& history() const { return history_; }
  // Reports a violation if the history is not linearizable.
  void check();

  std::uint64_t done = 0, refused = 0, nothing = 0, unknown = 0, reads = 0, cached_reads = 0, transfers = 0, audits = 0;
  std::uint64_t epochs = 0, epochs_failed = 0;
  Duration longest_pair{0};  // the longest successful write of pairs_client() while there were no faults
  bool calm = false;

 private:
  struct Knowledge;
  dht::Key key(std::size_t place, std::size_t name) const;
  dht::Key account(std::size_t number) const;
  // The numbers written to a pair. A new one is begun after an unknown outcome.
  struct Pair {
    std::uint64_t begun = 0, done = 0;
  };
  dht::Key pair_key(std::size_t pair, std::size_t which) const;
  Task<Status> check_epoch(dht::Records& records, const std::vector<Pair>& before, const std::vector<Pair>& after);
  Task<Status> check_bank(dht::Records& records);
  dht::Key any_key(Random& random) const { return key(random.below(plan_.places), random.below(plan_.names)); }
  ByteVector value(Random& random, std::uint64_t number);
  Task<Status> get_one(dht::Key key, dht::Records& records, Knowledge& knows);
  Task<Status> scan_one(Env& env, dht::Records& records, Knowledge& knows);
  Task<Status> commit_one(dht::Batch batch, dht::Records& records, Knowledge& knows);
  Task<Status> skew_one(Env& env, dht::Records& records, Knowledge& knows);
  dht::Batch draw_batch(Random& random, const Knowledge& knows);
  Task<Status> transfer(Env& env, dht::Records& records);
  Task<Status> open_bank(Env& env, dht::Records& records);
  Duration now() const { return world_.now(); }

  World& world_;
  const RecordsPlan plan_;
  dht::History history_;
  std::uint64_t clients_ = 0;
  bool bank_open_ = false;
  std::vector<Pair> pairs_;
};

}  // namespace vnetfs::sim
