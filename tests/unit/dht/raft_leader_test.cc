// A leader, step by step; the test acts as its followers.
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/limits.h"
#include "base/random.h"
#include "dht/raft/raft.h"
#include "tests/sim/dice.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht::raft;

namespace {

constexpr Index kBase = 100, kLast = 120;

Replica replica(std::uint8_t number) {
  Replica one;
  one.node.bytes[0] = number;
  one.generation = number;
  return one;
}

// All nodes are considered reachable.
class AllHeard final : public NodeLiveness {
 public:
  Instant heard(const NodeId&) const override { return now; }
  std::uint64_t boot_epoch(const NodeId&) const override { return 1; }
  Instant acknowledged(const NodeId&) const override { return now; }
  Instant promised_until(const NodeId&) const override { return Instant(); }
  Instant now = Instant(seconds(100));
};

Configuration three() {
  Configuration configuration;
  for (std::uint8_t number = 1; number <= 3; ++number) configuration.voters.push_back(replica(number));
  return configuration;
}

Restored long_log() {
  Restored restored;
  restored.hard_state.term = 1;
  restored.configuration = three();
  restored.commit = kBase;
  restored.log = dht::raft::Log(kBase, 1);
  for (Index index = kBase + 1; index <= kLast; ++index) {
    Entry entry;
    entry.term = 1;
    entry.index = index;
    entry.kind = EntryKind::command;
    restored.log.append(std::move(entry));
  }
  return restored;
}

Options options_of(std::size_t uncommitted, bool backlogged = false) {
  Options options;
  options.backlogged = [backlogged](const NodeId&) { return backlogged; };
  options.self = replica(1);
  options.boot_epoch = 1;
  options.uncommitted_bytes_max = uncommitted;
  return options;
}

Options with_impaired(Options options, const std::set<NodeId>& nodes) {
  options.impaired = [&nodes](const NodeId& node) { return nodes.contains(node); };
  return options;
}

struct LeaderRig {
  explicit LeaderRig(std::size_t uncommitted = kMiB, bool backlogged = false)
      : dice(1, "raft"),
        raft(with_impaired(options_of(uncommitted, backlogged), impaired), long_log(), heartbeats, dice,
             heartbeats.now) {
    for (int i = 0; i < 100 && !raft.is_leader(); ++i) pass(milliseconds(100));
    REQUIRE(raft.is_leader());
  }
  // The second replica votes and, if `follows` is set, immediately has every entry. The third one does not answer.
  void pass(Duration time) {
    heartbeats.now += time;
    raft.tick(heartbeats.now);
    while (raft.has_ready()) {
      Ready ready = raft.take_ready();
      raft.durable(ready.ticket);
      snapshots += ready.snapshots_wanted.size();
      for (const Message& message : ready.send_now) answer(message);
      for (const Message& message : ready.send_when_durable) answer(message);
    }
  }
  void answer(const Message& message) {
    entries_sent[message.to] += message.entries.size();
    if (message.to != replica(2)) return;
    Message reply;
    reply.from = message.to;
    reply.to = message.from;
    reply.boot_epoch = 1;
    reply.term = message.term;
    if (message.kind == MessageKind::pre_vote || message.kind == MessageKind::vote) {
      reply.kind = message.kind == MessageKind::vote ? MessageKind::vote_reply : MessageKind::pre_vote_reply;
    } else if (message.kind == MessageKind::append && follows) {
      reply.kind = MessageKind::append_reply;
      reply.refused = message.index > has;
      reply.index = reply.refused ? has : message.index + message.entries.size();
      has = std::max(has, reply.index);
    } else {
      return;
    }
    raft.step(reply, heartbeats.now);
  }

  AllHeard heartbeats;
  std::set<NodeId> impaired;
  sim::Dice dice;
  Raft raft;
  bool follows = true;
  Index has = kLast;  // last index of the second replica
  std::size_t snapshots = 0;
  std::map<Replica, std::size_t> entries_sent;
};

}  // namespace

TEST_CASE("a follower that was not heard since the election is asked for its last index before it is sent a snapshot") {
  LeaderRig rig;
  for (int i = 0; i < 100; ++i) rig.pass(milliseconds(100));
  EXPECT_EQ(rig.snapshots, 0);
  EXPECT(rig.raft.commit() > kLast);
}

TEST_CASE("an impaired leader stays until the other voters have a majority") {
  LeaderRig rig;
  rig.impaired.insert(replica(1).node);
  for (int i = 0; i < 30; ++i) {
    rig.pass(milliseconds(100));
    REQUIRE((rig.raft.is_leader() && !rig.raft.transferring()));
  }
  Message reply{.from = replica(3), .to = replica(1), .boot_epoch = 1, .kind = MessageKind::append_reply};
  reply.term = rig.raft.term();
  reply.index = rig.raft.log().last_index();
  rig.raft.step(reply, rig.heartbeats.now);
  rig.pass(milliseconds(100));
  EXPECT(rig.raft.transferring());
}

TEST_CASE("an impaired candidate gets a pre-vote only from a replica that has failed to be elected") {
  AllHeard heartbeats;
  sim::Dice dice(1, "raft");
  const std::set<NodeId> impaired = {replica(2).node};
  Raft raft(with_impaired(options_of(kMiB), impaired), long_log(), heartbeats, dice, heartbeats.now);
  auto grants = [&](std::uint8_t number) {
    Message request{.from = replica(number), .to = replica(1), .boot_epoch = 1, .kind = MessageKind::pre_vote};
    request.term = 2;
    request.index = kLast + 1;
    request.log_term = 1;
    raft.step(request, heartbeats.now);
    return !raft.take_ready().send_now.back().refused;
  };
  EXPECT(!grants(2));
  EXPECT(grants(3));
  for (int i = 0; i < 50; ++i) raft.tick(heartbeats.now += milliseconds(100));
  EXPECT(grants(2));
}

TEST_CASE("a leader without responding followers accepts commands up to a size limit") {
  LeaderRig rig(64 * kKiB);
  rig.pass(milliseconds(100));
  rig.follows = false;
  std::size_t taken = 0;
  Status last;
  while (last.ok() && taken < 1000) {
    auto index = rig.raft.propose(ByteVector(kKiB));
    last = index.ok() ? Status() : Status(index.error());
    taken += index.ok();
  }
  EXPECT(last.is(Code::busy));
  EXPECT(taken > 50);
  EXPECT(taken < 64);
  rig.follows = true;
  for (int i = 0; i < 20; ++i) rig.pass(milliseconds(100));
  EXPECT(rig.raft.propose(ByteVector(kKiB)).ok());
}

TEST_CASE("a follower that lost the end of its acknowledged log receives it again") {
  LeaderRig rig;
  for (int i = 0; i < 10; ++i) {
    REQUIRE(rig.raft.propose(ByteVector(10)).ok());
    rig.pass(milliseconds(100));
  }
  REQUIRE_EQ(rig.has, rig.raft.log().last_index());
  rig.has -= 5;
  REQUIRE(rig.raft.propose(ByteVector(10)).ok());
  for (int i = 0; i < 50; ++i) rig.pass(milliseconds(100));
  EXPECT_EQ(rig.has, rig.raft.log().last_index());
  EXPECT_EQ(rig.raft.commit(), rig.raft.log().last_index());
}

TEST_CASE("a follower that does not answer is not sent committed entries again and again") {
  LeaderRig rig;
  REQUIRE(rig.raft.propose(ByteVector(kKiB)).ok());
  rig.pass(milliseconds(100));
  rig.entries_sent.clear();
  for (int i = 0; i < 100; ++i) rig.pass(milliseconds(100));
  EXPECT_EQ(rig.entries_sent[replica(3)], 0);
}

TEST_CASE("a follower with a backlog gets one small append at a time") {
  for (const bool backlogged : {false, true}) {
    LeaderRig rig(kMiB, backlogged);
    rig.pass(milliseconds(100));
    rig.follows = false;
    rig.entries_sent.clear();
    for (int i = 0; i < 20; ++i) REQUIRE(rig.raft.propose(ByteVector(20 * kKiB)).ok());
    rig.pass(milliseconds(1));
    EXPECT_EQ(rig.entries_sent[replica(2)], backlogged ? 1 : 20);
  }
}

TEST_CASE("a leader's repeated messages do not wait for its own writes") {
  LeaderRig rig;
  rig.follows = false;
  auto say_again = [&rig] {
    rig.heartbeats.now += seconds(1);
    rig.raft.tick(rig.heartbeats.now);
    Ready ready = rig.raft.take_ready();
    EXPECT(!ready.send_now.empty());
    return ready.ticket;
  };
  const std::uint64_t ticket = say_again();
  for (int i = 0; i < 10; ++i) EXPECT_EQ(say_again(), ticket);
}

TEST_CASE("idle groups check their leaders, at a few common points in time") {
  AllHeard heartbeats;
  sim::Dice dice(1, "raft");
  const Options options = options_of(kMiB);
  std::vector<std::unique_ptr<Raft>> groups;
  std::vector<Instant> told;  // the last time that each replica heard its leader
  std::set<Instant> moments;
  std::size_t asked = 0;
  for (int i = 0; i < 30; ++i) {
    groups.push_back(std::make_unique<Raft>(options, long_log(), heartbeats, dice, heartbeats.now));
    Message append;
    append.from = replica(2);
    append.to = options.self;
    append.boot_epoch = 1;
    append.term = 2;
    append.index = kLast;
    append.log_term = 1;
    groups.back()->step(append, heartbeats.now);
    told.push_back(heartbeats.now);
    heartbeats.now += milliseconds(97);
  }
  const Instant end = told.front() + 2 * options.leader_check;
  for (; heartbeats.now < end; heartbeats.now += milliseconds(10)) {
    for (std::size_t i = 0; i < groups.size(); ++i) {
      if (told[i] == Instant() || groups[i]->next_tick(heartbeats.now) > heartbeats.now) continue;
      groups[i]->tick(heartbeats.now);
      for (const Message& message : groups[i]->take_ready().send_now) {
        if (message.kind != MessageKind::still_leading) continue;
        EXPECT(heartbeats.now >= told[i] + options.leader_check);
        EXPECT(heartbeats.now <= told[i] + options.leader_check * 5 / 4 + milliseconds(10));
        told[i] = Instant();
        moments.insert(heartbeats.now);
        ++asked;
      }
    }
  }
  EXPECT(asked >= 25);
  EXPECT(moments.size() <= 5);
}

TEST_CASE("a follower does not ask a leader that heartbeats confirm, unless its last entries are undecided") {
  for (const Index commit : {kLast, kLast - 1}) {
    AllHeard heartbeats;
    sim::Dice dice(1, "raft");
    const Instant ceases = heartbeats.now + seconds(20);
    Options options = options_of(kMiB);
    options.leader_confirmed = [&](const NodeId&) { return std::min(heartbeats.now, ceases); };
    Raft follower(options, long_log(), heartbeats, dice, heartbeats.now);
    const Message append{.from = replica(2),
                         .to = options.self,
                         .boot_epoch = 1,
                         .kind = MessageKind::append,
                         .term = 2,
                         .index = kLast,
                         .log_term = 1,
                         .commit = commit};
    follower.step(append, heartbeats.now);
    const Instant due = commit == kLast ? ceases + options.leader_check / 2 : heartbeats.now + options.leader_check;
    const Instant latest = due + options.leader_check / 4;
    while (follower.take_ready().send_now.empty() && heartbeats.now <= latest) {
      heartbeats.now = follower.next_tick(heartbeats.now);
      follower.tick(heartbeats.now);
    }
    EXPECT(heartbeats.now >= due);
    EXPECT(heartbeats.now <= latest);
  }
}

TEST_CASE("a candidate that steps down says so when it is asked whether it still leads") {
  LeaderRig rig;
  rig.pass(milliseconds(100));
  const Term led = rig.raft.term();
  REQUIRE(rig.raft.transfer_to(replica(3), rig.heartbeats.now).ok());
  for (int i = 0; i < 100 && rig.raft.is_leader(); ++i) rig.raft.tick(rig.heartbeats.now += milliseconds(100));
  REQUIRE(rig.raft.role() == Role::candidate);
  rig.raft.step_down(rig.heartbeats.now);
  (void)rig.raft.take_ready();
  const Message question{
      .from = replica(2), .to = replica(1), .boot_epoch = 1, .kind = MessageKind::still_leading, .term = led};
  rig.raft.step(question, rig.heartbeats.now);
  const Ready ready = rig.raft.take_ready();
  REQUIRE_EQ(ready.send_now.size(), 1);
  EXPECT(ready.send_now.front().kind == MessageKind::stepped_down);
}

TEST_CASE("a leader knows whether it has a majority without a certain node") {
  LeaderRig rig;
  for (int i = 0; i < 10; ++i) rig.pass(milliseconds(100));
  const Instant now = rig.heartbeats.now;
  // Of the three voters, the third one does not answer.
  EXPECT(rig.raft.leads_without(replica(3).node, now - seconds(1), now));
  EXPECT(!rig.raft.leads_without(replica(2).node, now - seconds(1), now));
  EXPECT(!rig.raft.leads_without(replica(3).node, now + seconds(1), now));
}

TEST_CASE("a follower whose committed entries its leader does not have acknowledges nothing, and reports it") {
  AllHeard heartbeats;
  sim::Dice dice(1, "raft");
  Raft raft(options_of(kMiB), long_log(), heartbeats, dice, heartbeats.now);
  auto append = [&](Index before, Term term) {
    Message message;
    message.kind = MessageKind::append;
    message.from = replica(2);
    message.to = replica(1);
    message.boot_epoch = 1;
    message.term = 9;
    message.index = before;
    message.log_term = 1;
    Entry entry;
    entry.term = term;
    entry.index = before + 1;
    message.entries.push_back(std::move(entry));
    raft.step(message, heartbeats.now);
    Ready ready = raft.take_ready();
    return ready.send_now.size() + ready.send_when_durable.size();
  };
  // Entries that are not committed are replaced, and committed ones may arrive again.
  EXPECT_EQ(append(kBase + 5, 9), 1u);
  EXPECT_EQ(append(kBase - 50, 1), 1u);
  EXPECT(!raft.diverged());
  EXPECT_EQ(append(kBase - 50, 9), 0u);
  EXPECT(raft.diverged());
}
