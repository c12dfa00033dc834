// Applies a log to a partition although records or commands are lost.
//
// The log does not tell which commands have succeeded. A condition that fails only because of the loss would make each
// change that depends on a lost one fail too, so the replay waives such conditions. Until the first loss it is exact.
#pragma once

#include <map>
#include <set>

#include "dht/partition/partition.h"
#include "dht/raft/types.h"
#include "dht/tables/table_remains.h"

namespace vnetfs::dht {

class LossyReplay {
 public:
  // `state` has the log up to `index`, except for records in the holes, and must outlive this.
  LossyReplay(Env& env, Partition& state, CommandDecoder decoder, Version index, std::vector<Hole> holes)
      : env_(env), state_(state), decoder_(decoder), index_(index), holes_(std::move(holes)) {}

  // The state lacks its sessions and transactions.
  void note_lost_head() { lost_.emplace(index_, 0); }
  // `entries`: in ascending order. `end_uncertain`: later ones may be lost.
  Task<Status> run(const std::vector<raft::Entry>& entries, bool end_uncertain);

  bool lacks_commands() const { return lacks_commands_; }
  // The keys of the changes whose outcome had to be guessed, unless they were written again.
  const std::set<Key>& doubtful() const { return doubtful_; }

 private:
  enum class Verdict { fails, waived, unknown };
  Status survey(const std::vector<raft::Entry>& entries);
  Task<Status> skip_to(Version last_lost);
  Task<Status> apply(Command command);
  Verdict judge(const Command& command, const Prior& prior) const;
  Version lost_until(const Key& key) const;
  bool is_cited_later(Version version) const;
  void admit(const Command& command);

  Env& env_;
  Partition& state_;
  const CommandDecoder decoder_;
  Version index_;  // of the entry that was taken last
  const std::vector<Hole> holes_;
  std::map<Version, Version> lost_;            // ranges of indices: the first one by the last one
  std::map<Version, Version> cited_;           // for each version, the last command with a condition on it
  std::map<TransactionId, Version> resolved_;  // the last command that decides or resolves each
  std::set<Key> written_, doubtful_;           // the former since the last loss
  SnapshotEpoch paused_at_loss_ = 0;
  bool lacks_commands_ = false;
};

}  // namespace vnetfs::dht
