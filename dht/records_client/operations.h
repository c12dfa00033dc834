// Executes commands exactly once: sessions, retries, and resolution of blocking transactions.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "base/backoff.h"
#include "base/env.h"
#include "base/event.h"
#include "base/lru_cache.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/records_client/partition_client.h"

namespace vnetfs::dht {

struct RecordsClientOptions {
  // A blocking transaction that is undecided for this long is aborted, as its coordinator is slow or dead.
  Duration abort_after = seconds(2);
  std::size_t cleaners_max = 256;
  Duration backoff_min = milliseconds(2), backoff_max = milliseconds(300);

  RecordsClientOptions() {}
};

class Operations {
 public:
  Operations(Env& env, PartitionClient& client, RecordsClientOptions options);

  struct Session {
    explicit Session(Loop& loop) : changed(loop) {}
    std::uint64_t id = 0;  // 0 while it is being opened
    std::uint64_t next = 0;
    std::set<std::uint64_t> outstanding;
    Event changed;
    std::uint64_t acknowledged() const { return outstanding.empty() ? next : *outstanding.begin(); }
  };

  // The number of one operation. While the ticket is held, the partition keeps the operation's result.
  class Ticket {
   public:
    Ticket() = default;
    explicit Ticket(std::shared_ptr<Session> session);
    Ticket(Ticket&& other) noexcept { *this = std::move(other); }
    Ticket& operator=(Ticket&& other) noexcept;
    ~Ticket() { release(); }
    void release();
    explicit operator bool() const { return session_ != nullptr; }
    OperationId id() const { return id_; }
    // Sets the operation's number in a command.
    void stamp(Command& command) const;

   private:
    OperationId id_;
    std::shared_ptr<Session> session_;
  };

  // What the attempts of one command have in common.
  struct Attempts {
    Ticket ticket;         // for `batch` and `prepare`; run() takes one if there is none
    bool unknown = false;  // an attempt may have taken effect although no response arrived
  };

  Task<Result<Ticket>> begin(PartitionNumber partition, Instant deadline);
  // Retries until the outcome is known. Errors mean that nothing was changed, except `outcome_unknown`. The outcome is
  // never `busy`; that of a `batch` or `prepare` is never `blocked`. A batch gets a new number if it needs one.
  Task<Result<Outcome>> run(PartitionNumber partition, Command& command, Attempts& attempts, Instant deadline);
  Task<Result<Outcome>> run(PartitionNumber partition, Command command, Instant deadline);

  // Resolves transactions that block an operation in this partition. Decided ones are resolved at once; pending ones
  // are aborted once they have been pending for `abort_after`. Pauses if there is nothing to do yet.
  Task<Status> resolve_blockers(PartitionNumber partition, std::vector<TransactionId> transactions, Backoff& backoff);
  // The same for readers, which are affected only by decided transactions. True if there was one: read again.
  Task<Result<bool>> resolve_decided(PartitionNumber partition, std::vector<TransactionId> writers, Instant deadline);
  // Aborts the transaction unless it is already decided, and resolves it in this partition.
  Task<Status> force_outcome(PartitionNumber partition, TransactionId transaction, Instant deadline);
  // Resolves the transaction in all participants, then finishes it at home.
  Task<Status> finish(TransactionId transaction, bool commit, std::vector<PartitionNumber> participants,
                      Instant deadline);
  // Aborts the transaction unless it is already decided, and finishes it.
  Task<Status> abort(TransactionId transaction, std::vector<PartitionNumber> participants, Instant deadline);

  // Runs a task in the background. False if there are too many.
  bool run_in_background(Task<void> task);
  // Closes the sessions, within `timeout`.
  Task<void> stop(Duration timeout);

  Env& env() { return env_; }
  Backoff backoff(Instant deadline) { return Backoff(env_, deadline, options_.backoff_min, options_.backoff_max); }

 private:
  Task<Status> open(PartitionNumber partition, std::shared_ptr<Session> session, Instant deadline);
  // The partition has dropped the session: the next operation opens a new one.
  void forget_session(PartitionNumber partition, std::uint64_t session);
  Task<void> close(PartitionNumber partition, std::uint64_t session, Instant deadline);
  // Resolves one blocking transaction, or aborts it if due. True if it does not block any more.
  Task<Result<bool>> resolve_blocker(PartitionNumber partition, TransactionId transaction, Instant deadline);
  Task<Result<bool>> resolve(PartitionNumber partition, TransactionId transaction, TransactionState state,
                             Instant deadline);
  bool has_timed_out(const TransactionId& transaction);

  Env& env_;
  PartitionClient& client_;
  const RecordsClientOptions options_;
  std::map<PartitionNumber, std::shared_ptr<Session>> sessions_;
  static constexpr std::size_t kMetMax = 4096;
  LruCache<TransactionId, Instant> met_{kMetMax};  // undecided transactions that blocked an operation, since when
  Counter& retries_;
  Counter& unknown_;
  Counter& sessions_opened_;
  Counter& sessions_forgotten_;
  Counter& blocked_;
  Counter& aborted_;
  TaskGroup cleaners_;
};

}  // namespace vnetfs::dht
