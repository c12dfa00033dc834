// Simulates a group of Raft replicas with all faults: messages are delayed, lost, duplicated and reordered, nodes crash
// and lose what was not durable, links are cut one way or both, clocks run at different rates. Everything follows from
// the seed. Invariants are checked continuously: one leader per term, one content per index, and reads that include
// everything acknowledged before.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "dht/raft/raft.h"

namespace vnetfs::dht::raft::test {

class SeededRandom final : public Random {
 public:
  explicit SeededRandom(std::uint64_t seed) : state_(seed) {}
  std::uint64_t next() override;
  void fill(MutableBytes out) override;

 private:
  std::uint64_t state_;
};

struct ClusterOptions {
  int nodes = 5;
  int voters = 3;
  double loss = 0.05;
  double duplicate = 0.05;
  Duration delay_max = milliseconds(40);
  Duration sync_max = milliseconds(10);
  Duration heartbeat = milliseconds(100);
  // A small spread makes it likely that candidates collide.
  Duration election_spread = milliseconds(700);
  std::size_t append_bytes_max = 400;
};

class Cluster {
 public:
  Cluster(std::uint64_t seed, ClusterOptions options);
  ~Cluster();

  void run(Duration time);
  // Injects a random fault; the first call of heal() ends all of them.
  void random_fault();
  void heal();
  // Runs a random sequence of faults that targets a single guarantee, while clients are active.
  void attack();
  // A random request of a client: a command, a read, a membership change or a leadership transfer.
  void random_request();

  std::vector<std::string> violations;
  Random& random() { return random_; }
  Instant now() const { return now_; }
  // The leader of the latest term, if it can act as such.
  std::optional<int> leader() const;
  Raft* raft(int node);
  Index acknowledged() const { return acknowledged_; }
  int reads_served() const { return reads_served_; }
  void crash(int node);
  void start(int node);
  void cut(int from, int to) { cut_.insert({from, to}); }
  void cut_off(int node);
  // Wipes the disk of a node, which returns as a non-member. Only one at a time: returns false if the previous one is
  // not replaced yet.
  bool lose(int node);
  Status propose(int node, std::uint64_t value);

 private:
  struct Node;
  struct Event {
    int node;
    std::uint64_t life;
    enum Kind { message, heartbeat, heartbeat_ack, durable, snapshot } kind;
    Message body;
    int from = 0;
    Instant stamp{};               // the sending time of the heartbeat, on its sender's clock
    std::uint64_t boot_epoch = 0;  // of the other side
    Term term = 0;
    std::uint64_t ticket = 0;
  };
  void deliver(Event& event);
  void send(int from, int to, Event event);
  void pump(Node& node);
  void apply(Node& node);
  void snapshot(Node& leader, const Replica& to);
  void check_leader(Node& node);
  void check_reads();
  void tick(Node& node);
  int index_of(const NodeId& id) const;
  int pick();
  // A random node other than these two.
  int other_than(int a, int b);
  // Clients propose commands on every leader.
  void busy(Duration time);
  void heal_links();
  Replica replica(int node) const;
  Instant nodes_clock(int node) const;
  void poke(int node);
  // attacks
  void die_and_return(int node);
  bool dies_of_voting(int node);
  void restart_voters_beside(int led);
  void heal_half_of(int leader);
  void transfer_and_cut(int leader);
  void fell_leaders();
  void cut_power();
  void mute_leader(int leader);
  void vote_and_die(int leader);
  void replace_lost(int leader);
  // races
  void slow_down(int slow);
  std::vector<int> other_voters(int led);
  void promise_before_vote(int led);
  void acknowledge_after_vote(int led);
  void late_transfer(int led);
  void vote_twice(int led);
  void set_rate(int node, double rate);
  std::uint64_t health_version_of(int node) const;
  void violation(std::string text);

  SeededRandom random_;
  ClusterOptions options_;
  Instant now_ = Instant(seconds(1000));
  std::uint64_t sequence_ = 0;
  std::map<std::pair<Instant, std::uint64_t>, Event> events_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::set<std::pair<int, int>> cut_;
  std::set<std::pair<int, int>> mute_;  // links on which heartbeats pass, but no Raft messages
  bool voters_die_ = false;
  int forgetful_ = -1;  // this node crashes immediately after voting
  bool transfers_late_ = false;
  Duration votes_late_{};  // some vote requests are delayed by this time
  std::map<Term, Replica> leaders_;
  std::map<Index, std::pair<Term, ByteVector>> decided_;
  Index acknowledged_ = 0;      // the highest commit index that a leader has acknowledged to a client
  Term acknowledged_term_ = 0;  // the term of that leader
  int reads_served_ = 0;
  std::uint64_t next_value_ = 1;
};

}  // namespace vnetfs::dht::raft::test
