// Telling a member that fails from one that is only busy.
#include "node/server/checks/peer_record.h"

#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

using Standing = node::PeerRecord::Standing;

// Two checks a second, after ten usual seconds.
class CheckedMember {
 public:
  static constexpr node::CheckResult kUsual{.response = milliseconds(1), .disk = milliseconds(1)};

  CheckedMember() { answers(seconds(10), kUsual); }

  void answers(Duration time, const node::CheckResult& own, const node::CheckResult& other = kUsual) {
    constexpr Duration kRound = milliseconds(500);
    for (const Instant end = now_ + time; now_ < end; now_ += kRound) {
      record_.add(own, now_);
      reference_.add(other, now_);
      record_.compare(reference_, kRound);
    }
  }
  std::optional<net::Impairment> failure(Standing standing = Standing::sound) const {
    return record_.failure(now_, standing);
  }

 private:
  node::PeerRecord record_, reference_;
  Instant now_{};
};

std::optional<net::Impairment> impairment_after(const node::CheckResult& own, const node::CheckResult& other) {
  CheckedMember member;
  member.answers(seconds(10), own, other);
  return member.failure();
}

node::CheckResult prompt_at(std::uint64_t rate) {
  return {.response = milliseconds(1), .traffic = {.bytes_sent = rate}};
}
node::CheckResult late_at(std::uint64_t rate) {
  return {.response = milliseconds(300), .traffic = {.bytes_sent = rate}};
}

}  // namespace

TEST_CASE("slow responses impair a member unless its link carries much more than that of the reference") {
  const node::CheckResult slow{.response = milliseconds(300), .traffic = {.bytes_sent = 600'000}};
  EXPECT(impairment_after(slow, {.traffic = {.bytes_sent = 500'000}}) == net::Impairment::network);
  EXPECT(!impairment_after(slow, {.traffic = {.bytes_sent = 30'000}}));
}

TEST_CASE("a member that waits for a processor is impaired unless it also runs much, or all wait") {
  const node::CheckResult starved{.running = milliseconds(45), .waiting = milliseconds(500)};
  EXPECT(impairment_after(starved, {.waiting = milliseconds(20)}) == net::Impairment::processor);
  EXPECT(!impairment_after(starved, starved));
  EXPECT(!impairment_after({.running = milliseconds(400), .waiting = milliseconds(600)}, {}));
}

TEST_CASE("a busy link whose rate collapses has become narrow if all responses are late, and lossy if some are") {
  const node::CheckResult other = prompt_at(100'000);
  CheckedMember narrow;
  narrow.answers(seconds(5), prompt_at(3'000'000), other);
  CheckedMember lossy = narrow;
  for (int turn = 0; turn < 4; ++turn) {
    narrow.answers(milliseconds(1500), late_at(300'000), other);
    lossy.answers(milliseconds(500), prompt_at(300'000), other);
    lossy.answers(seconds(1), late_at(300'000), other);
  }
  EXPECT(!narrow.failure());
  EXPECT(lossy.failure() == net::Impairment::network);
}

TEST_CASE("bursts that fill a link impair no member, although their traffic is reported late") {
  CheckedMember member;
  member.answers(seconds(5), prompt_at(3'000'000));
  for (int burst = 0; burst < 5; ++burst) {
    member.answers(seconds(2), late_at(10'000));
    EXPECT(!member.failure());
    member.answers(seconds(2), prompt_at(600'000));
  }
}

TEST_CASE("the second observer needs less evidence of lost packets, but not of a slow disk") {
  CheckedMember lossy, stalled;
  EXPECT(!lossy.failure(Standing::suspected));
  lossy.answers(seconds(1), late_at(0));
  EXPECT(!lossy.failure());
  EXPECT(lossy.failure(Standing::suspected) == net::Impairment::network);
  stalled.answers(seconds(1), {.disk = seconds(1)});
  EXPECT(!stalled.failure(Standing::suspected));
  EXPECT(stalled.failure(Standing::impaired) == net::Impairment::slow_disk);
}

TEST_CASE("among disks that have all become slow, one must stall for twice as long") {
  const node::CheckResult stalled{.disk = seconds(2)}, slow{.disk = milliseconds(50)};
  CheckedMember among_fast, among_slow;
  among_fast.answers(seconds(3), stalled);
  EXPECT(among_fast.failure() == net::Impairment::slow_disk);
  among_slow.answers(seconds(5), stalled, slow);
  EXPECT(!among_slow.failure());
  among_slow.answers(seconds(1), stalled, slow);
  EXPECT(among_slow.failure() == net::Impairment::slow_disk);

  CheckedMember hanging;
  hanging.answers(seconds(3), {.disk = seconds(10)}, slow);
  EXPECT(hanging.failure() == net::Impairment::slow_disk);
}

TEST_CASE("the slower all disks are, the longer one may stall") {
  const node::CheckResult overloaded{.disk = milliseconds(350)};
  CheckedMember member;
  member.answers(seconds(10), {.disk = seconds(7)}, overloaded);
  EXPECT(!member.failure());
  member.answers(seconds(3), {.disk = seconds(13)}, overloaded);
  EXPECT(member.failure() == net::Impairment::slow_disk);
}

TEST_CASE("the second observer does not agree if the reference loses packets too") {
  CheckedMember member;
  member.answers(seconds(1), prompt_at(0), late_at(0));
  member.answers(seconds(2), {.outcome = node::CheckResult::Outcome::unanswered, .response = seconds(1)});
  EXPECT(!member.failure(Standing::suspected));
}

TEST_CASE("the last report of a busy link does not excuse missing responses for long") {
  CheckedMember member;
  member.answers(seconds(5), prompt_at(3'000'000));
  member.answers(seconds(7), {.outcome = node::CheckResult::Outcome::unanswered, .response = seconds(1)});
  EXPECT(member.failure() == net::Impairment::network);
}
