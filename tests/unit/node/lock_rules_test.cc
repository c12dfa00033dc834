// File locks behave as in POSIX: compared with a model that has a state for every byte and owner.
#include "node/model/protocol/lock_rules.h"

#include <array>

#include "tests/sim/dice.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

constexpr std::uint64_t kBytes = 24;
constexpr std::size_t kOwners = 4;

AdvisoryLock lock_of(std::size_t owner, std::uint64_t begin, std::uint64_t end, bool exclusive = true) {
  AdvisoryLock lock;
  lock.session.bytes[0] = static_cast<std::uint8_t>(owner % 2);
  lock.owner = owner / 2;
  lock.begin = begin;
  lock.end = end;
  lock.exclusive = exclusive;
  return lock;
}

void wait_for(FileLocks& locks, const AdvisoryLock& wanted, std::uint64_t ticket) {
  WaitingLock& waiting = locks.waiting.emplace_back();
  waiting.lock = wanted;
  waiting.ticket = ticket;
}

enum class State : std::uint8_t { free, shared, exclusive };
using Model = std::array<std::array<State, kBytes>, kOwners>;

bool is_blocked(const Model& model, std::size_t owner, const AdvisoryLock& wanted) {
  for (std::size_t other = 0; other < kOwners; ++other)
    for (std::uint64_t at = wanted.begin; other != owner && at < wanted.end; ++at)
      if (model[other][at] == State::exclusive || (wanted.exclusive && model[other][at] == State::shared)) return true;
  return false;
}

// The list must describe the model with as few locks as possible.
void expect_equal(const FileLocks& locks, const Model& model) {
  std::size_t pieces = 0;
  for (std::size_t owner = 0; owner < kOwners; ++owner) {
    for (std::uint64_t at = 0; at < kBytes; ++at) {
      const State before = at == 0 ? State::free : model[owner][at - 1];
      if (model[owner][at] != State::free && model[owner][at] != before) ++pieces;
      State found = State::free;
      for (const AdvisoryLock& held : locks.held) {
        if (!same_owner(held, lock_of(owner, 0, 1)) || at < held.begin || at >= held.end) continue;
        REQUIRE(found == State::free);
        found = held.exclusive ? State::exclusive : State::shared;
      }
      REQUIRE(found == model[owner][at]);
    }
  }
  REQUIRE_EQ(locks.held.size(), pieces);
}

}  // namespace

TEST_CASE("random locks and unlocks of ranges agree with a state for every byte") {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    sim::Dice dice(seed);
    FileLocks locks;
    Model model{};
    for (int step = 0; step < 200; ++step) {
      const std::size_t owner = dice.between(std::size_t(0), kOwners - 1);
      const std::uint64_t begin = dice.between(std::uint64_t(0), kBytes - 1);
      AdvisoryLock lock = lock_of(owner, begin, dice.between(begin + 1, kBytes), dice.one_in(2));
      const bool unlocks = dice.one_in(3);
      const bool blocked = is_blocked(model, owner, lock);
      REQUIRE_EQ(blocker(locks, lock) != nullptr, blocked);
      if (!unlocks && blocked) continue;
      State state = lock.exclusive ? State::exclusive : State::shared;
      if (unlocks) state = State::free;
      if (unlocks) (void)release(locks, lock);
      if (!unlocks) take(locks, lock);
      for (std::uint64_t at = lock.begin; at < lock.end; ++at) model[owner][at] = state;
      expect_equal(locks, model);
    }
  }
}

TEST_CASE("locks of flock() cover the file, and do not affect those of fcntl()") {
  FileLocks locks;
  take(locks, lock_of(0, 0, 10));
  AdvisoryLock whole = lock_of(1, 5, 6);
  whole.kind = LockKind::whole;
  REQUIRE(complete(whole).ok());
  EXPECT_EQ(whole.begin, 0);
  EXPECT_EQ(whole.end, AdvisoryLock::kEndMax);
  EXPECT(blocker(locks, whole) == nullptr);
  take(locks, whole);
  AdvisoryLock other = whole;
  other.owner = 77;
  other.exclusive = false;
  EXPECT(blocker(locks, other) != nullptr);
  AdvisoryLock empty = lock_of(0, 5, 5);
  EXPECT(complete(empty).is(Code::invalid_argument));
}

TEST_CASE("a wait that would never end is found, also over several owners") {
  FileLocks locks;
  for (std::size_t owner = 0; owner < 3; ++owner) take(locks, lock_of(owner, owner, owner + 1));
  wait_for(locks, lock_of(0, 1, 2), 1);
  wait_for(locks, lock_of(1, 2, 3), 1);
  EXPECT(would_deadlock(locks, lock_of(2, 0, 1)));
  EXPECT(!would_deadlock(locks, lock_of(3, 0, 3)));
  EXPECT(!would_deadlock(locks, lock_of(2, 5, 6)));
  // The second owner gives up.
  EXPECT(withdraw(locks, lock_of(1, 0, 1).session, 1));
  EXPECT(!would_deadlock(locks, lock_of(2, 0, 1)));
}

TEST_CASE("a hold lasts from an owner's first lock until the last one is released") {
  FileLocks locks;
  auto take_with = [&locks](std::size_t owner, std::uint64_t begin, std::uint8_t hold) {
    AdvisoryLock lock = lock_of(owner, begin, begin + 1);
    lock.hold.bytes[0] = hold;
    take(locks, lock);
    return locks.held.back().hold.bytes[0];
  };
  EXPECT_EQ(take_with(0, 1, 10), 10);
  EXPECT_EQ(take_with(0, 5, 11), 10);
  EXPECT_EQ(take_with(1, 7, 12), 12);
  EXPECT(release(locks, lock_of(0, 1, 2)));
  EXPECT_EQ(take_with(0, 2, 13), 10);
  EXPECT_EQ(holds(locks).size(), 2);
  EXPECT(release(locks, lock_of(0, 0, kBytes)));
  EXPECT_EQ(holds(locks).size(), 1);
  EXPECT_EQ(take_with(0, 1, 14), 14);
}

TEST_CASE("a session that ends takes its locks and waiting requests with it") {
  FileLocks locks;
  for (std::size_t owner = 0; owner < kOwners; ++owner) take(locks, lock_of(owner, owner, owner + 1));
  wait_for(locks, lock_of(0, 1, 2), 5);
  wait_for(locks, lock_of(1, 0, 1), 5);
  release_session(locks, lock_of(0, 0, 1).session);
  EXPECT_EQ(locks.held.size(), 2);
  EXPECT(!waits(locks, lock_of(0, 0, 1).session, 5));
  EXPECT(waits(locks, lock_of(1, 0, 1).session, 5));
}
