#include "dht/members/member_directory.h"

#include <algorithm>
#include <set>

#include "base/hash.h"
#include "tests/unit/net/fixed_random.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

Member member(std::size_t i) {
  Member it;
  it.id = sha256(as_bytes("member" + std::to_string(i)));
  it.address = Address{"10.0.0." + std::to_string(i % 250), static_cast<std::uint16_t>(7400 + i / 250)};
  it.boot_epoch = 1;
  it.state = MembershipState::active;
  it.decision_version = 1;
  it.capacity = std::uint64_t(1) << 40;
  it.location.zone = "z" + std::to_string(i % 3);
  return it;
}

MemberChange take(MemberDirectory& directory, const Member& it) {
  auto merged = directory.merge(it);
  REQUIRE(merged.ok());
  return *merged;
}

Member with_health(Member it, Health health, std::uint32_t incarnation) {
  it.health = health;
  it.incarnation = incarnation;
  return it;
}

// A random claim about one of a few members; the claims contradict each other.
Member random_claim(Random& random) {
  Member it = member(random.below(5));
  it.boot_epoch = random.below(3);
  it.incarnation = static_cast<std::uint32_t>(random.below(3));
  it.health = static_cast<Health>(random.below(3));
  it.decision_version = random.below(3);
  it.state = static_cast<MembershipState>(random.below(5));
  it.location.zone = "z" + std::to_string(random.below(2));
  it.capacity = (1 + random.below(2)) << 30;
  it.address.port = static_cast<std::uint16_t>(random.below(2));
  return it;
}

}  // namespace

TEST_CASE("a member's record is stored unchanged") {
  MemberDirectory directory;
  for (std::size_t i = 0; i < 1000; ++i) {
    Member it = member(i);
    if (i % 5 == 0) it.address.host = "node-" + std::to_string(i) + ".example";
    if (i % 7 == 0) it.address.host = "fe80::" + std::to_string(i);
    if (i % 11 == 0) it.address.host = "010.0.0.1";
    EXPECT(take(directory, it).added);
    REQUIRE(directory.find(it.id) == it);
  }
  EXPECT(directory.size() == 1000);
  EXPECT(directory.alive() == 1000);
  EXPECT(!directory.find(member(1000).id));
  EXPECT(directory.health(member(1000).id) == Health::dead);
}

TEST_CASE("members whose ids share a prefix are distinguished, also from unknown ids") {
  MemberDirectory directory;
  auto alike = [](std::size_t i) {
    Member it = member(i);
    std::fill_n(it.id.bytes.begin(), i % 2 == 0 ? 8 : 2, std::uint8_t(7));
    return it;
  };
  for (std::size_t i = 0; i < 200; ++i) take(directory, alike(i));
  EXPECT_EQ(directory.size(), 200);
  for (std::size_t i = 0; i < 200; ++i) EXPECT(directory.find(alike(i).id) == alike(i));
  for (std::size_t i = 200; i < 400; ++i) EXPECT(!directory.knows(alike(i).id));
}

TEST_CASE("within a boot epoch the more severe health wins, and the member refutes it with a new incarnation") {
  MemberDirectory directory;
  take(directory, member(1));
  EXPECT(take(directory, with_health(member(1), Health::suspect, 0)).health);
  EXPECT(!take(directory, with_health(member(1), Health::alive, 0)).any());
  EXPECT(directory.health(member(1).id) == Health::suspect);
  MemberChange change = take(directory, with_health(member(1), Health::alive, 1));
  EXPECT(change.new_incarnation);
  EXPECT(!change.restarted);
  EXPECT(directory.health(member(1).id) == Health::alive);
  EXPECT(!take(directory, with_health(member(1), Health::dead, 0)).any());
  EXPECT(take(directory, with_health(member(1), Health::dead, 1)).health);
  EXPECT(directory.alive() == 0);
}

TEST_CASE("a new boot epoch overrides every incarnation of the previous one and brings the new address") {
  MemberDirectory directory;
  take(directory, with_health(member(1), Health::dead, 77));
  Member reborn = member(1);
  reborn.boot_epoch = 2;
  reborn.address = Address{"10.9.9.9", 1};
  MemberChange change = take(directory, reborn);
  EXPECT(change.restarted);
  EXPECT(change.address);
  EXPECT(directory.find(reborn.id) == reborn);
  EXPECT(!take(directory, with_health(member(1), Health::alive, 99)).any());
  EXPECT(directory.find(reborn.id)->address == reborn.address);
}

TEST_CASE("decisions about a member and its health are independent") {
  MemberDirectory directory;
  take(directory, member(1));
  Member draining = member(1);
  draining.boot_epoch = 0;
  draining.health = Health::dead;
  draining.decision_version = 2;
  draining.state = MembershipState::draining;
  draining.location.zone = "elsewhere";
  MemberChange change = take(directory, draining);
  EXPECT(change.decision);
  EXPECT(!change.health);
  Member known = *directory.find(draining.id);
  EXPECT(known.state == MembershipState::draining);
  EXPECT(known.location.zone == "elsewhere");
  EXPECT(known.health == Health::alive);
}

TEST_CASE("directories that received the same updates are equal, whatever the order and repetitions") {
  for (int round = 0; round < 200; ++round) {
    net::test::FixedRandom random(static_cast<std::uint64_t>(round));
    std::vector<Member> rumours;
    for (int i = 0; i < 40; ++i) rumours.push_back(random_claim(random));
    MemberDirectory one, other;
    for (const Member& it : rumours) take(one, it);
    for (std::size_t i = rumours.size(); i > 1; --i) std::swap(rumours[i - 1], rumours[random.below(i)]);
    for (const Member& it : rumours) take(other, it);
    for (const Member& it : rumours) EXPECT(!take(other, it).any());
    REQUIRE(one.all() == other.all());
    REQUIRE(one.digest() == other.digest());
    REQUIRE(one.bucket_digests() == other.bucket_digests());
  }
}

TEST_CASE("every difference changes the digests") {
  MemberDirectory base;
  take(base, member(1));
  std::vector<Member> variants(8, member(1));
  variants[0].incarnation = 1;
  variants[1].health = Health::suspect;
  variants[2].decision_version = 2;
  variants[3].state = MembershipState::left;
  variants[4].capacity *= 2;
  variants[5].location.zone = "zz";
  variants[6].address.port = 9999;
  variants[7].boot_epoch = 2;
  for (const Member& variant : variants) {
    MemberDirectory other;
    take(other, member(1));
    take(other, variant);
    EXPECT(other.digest() != base.digest());
    std::size_t bucket = MemberDirectory::bucket_of(variant.id);
    EXPECT(other.bucket_digests()[bucket] != base.bucket_digests()[bucket]);
  }
}

TEST_CASE("changes since a position are reported once per member, oldest first") {
  MemberDirectory directory;
  for (std::size_t i = 0; i < 10; ++i) take(directory, member(i));
  std::uint32_t position = directory.position();
  take(directory, with_health(member(3), Health::suspect, 0));
  take(directory, with_health(member(5), Health::suspect, 0));
  take(directory, with_health(member(3), Health::dead, 0));
  std::vector<NodeId> told;
  auto tell = [&](std::size_t place, std::uint32_t) {
    told.push_back(directory.id_at(place));
    return true;
  };
  directory.changed_since(position, tell);
  EXPECT(told == std::vector<NodeId>{member(5).id, member(3).id});
  EXPECT(directory.last_change(member(3).id) == directory.position());
}

TEST_CASE("old changes are discarded, and a request for them is refused") {
  MemberDirectory directory;
  take(directory, member(1));
  for (std::uint32_t i = 1; i <= 10'000; ++i) take(directory, with_health(member(1), Health::alive, i));
  EXPECT(directory.oldest_position() > 1);
  std::size_t told = 0;
  auto count = [&](std::size_t, std::uint32_t) {
    ++told;
    return true;
  };
  directory.changed_since(0, count);
  EXPECT(told == 1);
}

TEST_CASE("observers are notified of every change and of nothing else") {
  MemberDirectory directory;
  std::vector<Health> heard;
  std::uint64_t number =
      directory.observe([&](const Member& now, const MemberChange&) { heard.push_back(now.health); });
  take(directory, member(1));
  take(directory, member(1));
  take(directory, with_health(member(1), Health::dead, 0));
  directory.unobserve(number);
  take(directory, with_health(member(1), Health::alive, 1));
  EXPECT(heard == std::vector<Health>{Health::alive, Health::dead});
}

TEST_CASE("the ring's version depends on membership state, zone, capacity and loss, not on health") {
  MemberDirectory directory;
  take(directory, member(1));
  std::uint64_t before = directory.placement_changes();
  take(directory, with_health(member(1), Health::dead, 0));
  EXPECT(directory.placement_changes() == before);
  directory.set_lost(member(1).id, true);
  directory.set_lost(member(1).id, true);
  EXPECT(directory.placement_changes() == before + 1);
  take(directory, with_health(member(1), Health::alive, 1));
  EXPECT(!directory.lost(member(1).id));
  EXPECT(directory.placement_changes() == before + 2);
}

TEST_CASE("members with invalid fields are refused and change nothing") {
  MemberDirectory directory;
  std::vector<Member> bad(5, member(1));
  bad[0].id = NodeId();
  bad[1].boot_epoch = std::uint64_t(1) << 40;
  bad[2].decision_version = ~std::uint64_t(0);
  bad[3].location.zone.assign(NodeLocation::kNameMax + 1, 'z');
  bad[4].address.host.assign(kHostNameMax + 1, 'h');
  for (const Member& it : bad) EXPECT(directory.merge(it).is(Code::invalid_argument));
  EXPECT(directory.size() == 0);
  EXPECT(directory.changes() == 0);
}

TEST_CASE("unused names of hosts and zones are freed") {
  MemberDirectory directory;
  for (std::uint64_t i = 1; i <= 2 * kMembersMax; ++i) {
    Member it = member(1);
    it.decision_version = i;
    it.location.zone = "zone" + std::to_string(i);
    take(directory, it);
  }
  EXPECT(directory.find(member(1).id)->location.zone == "zone" + std::to_string(2 * kMembersMax));
}

TEST_CASE("a member takes about 64 bytes") {
  MemberDirectory directory;
  std::size_t empty = directory.memory();
  for (std::size_t i = 0; i < 10'000; ++i) take(directory, member(i));
  double each = static_cast<double>(directory.memory() - empty) / 10'000;
  CAPTURE(each);
  EXPECT(each < 72);
}

TEST_CASE("samples contain no duplicates, dead members or members that left") {
  MemberDirectory directory;
  for (std::size_t i = 0; i < 50; ++i) {
    Member it = member(i);
    if (i % 2 == 1) it.health = Health::dead;
    if (i % 10 == 0) it.state = MembershipState::left;
    take(directory, it);
  }
  net::test::FixedRandom random(7);
  for (int round = 0; round < 100; ++round) {
    std::vector<Member> sample = sample_alive(directory, member(2).id, 8, random);
    std::set<NodeId> ids;
    for (const Member& it : sample) {
      ids.insert(it.id);
      EXPECT(it.health == Health::alive);
      EXPECT(it.state == MembershipState::active);
      EXPECT(it.id != member(2).id);
    }
    EXPECT(ids.size() == 8);
  }
  EXPECT(sample_alive(directory, member(2).id, 1000, random).size() == 19);
}

TEST_CASE("each dead member is contacted by a few live ones, whatever the size of the cluster") {
  auto asked = [](std::size_t living, std::size_t dead) {
    MemberDirectory directory;
    for (std::size_t i = 0; i < living + dead; ++i)
      take(directory, with_health(member(i), i < living ? Health::alive : Health::dead, 0));
    net::test::FixedRandom random(7);
    std::size_t askers = 0;
    for (std::size_t i = 0; i < living; ++i) {
      auto sample = sample_dead(directory, member(i).id, random);
      askers += sample.has_value();
      if (sample) EXPECT(sample->health == Health::dead);
    }
    return askers;
  };
  EXPECT_EQ(asked(5, 0), 0u);
  EXPECT_EQ(asked(16, 1), 16u);
  EXPECT_EQ(asked(1, 50), 1u);
  EXPECT_EQ(asked(500, 500), 500u);
  const std::size_t one = asked(2000, 1), four = asked(2000, 4);
  EXPECT(one >= 5);
  EXPECT(one <= 35);
  EXPECT(four >= 35);
  EXPECT(four <= 110);
}

TEST_CASE(
    "the local opinion about an unreachable member is visible here only, and ends when the member is heard of again") {
  MemberDirectory here, there;
  for (std::size_t i = 0; i < 4; ++i) {
    take(here, member(i));
    take(there, member(i));
  }
  std::size_t told = 0;
  Health seen = Health::alive;
  here.observe([&](const Member& now, const MemberChange& change) {
    EXPECT(change.health);
    seen = now.health;
    ++told;
  });
  const NodeId id = member(1).id;
  std::uint32_t position = here.position();
  here.set_unreachable(id, true);
  EXPECT(here.unreachable(id));
  EXPECT(here.health(id) == Health::dead);
  EXPECT(here.health_at(1) == Health::dead);
  EXPECT_EQ(here.alive(), 3u);
  EXPECT_EQ(told, 1u);
  EXPECT(seen == Health::dead);
  // Gossip and comparisons do not include it.
  EXPECT_EQ(here.position(), position);
  EXPECT_EQ(here.digest(), there.digest());
  EXPECT(here.find(id)->health == Health::alive);
  EXPECT(here.at(1).health == Health::alive);

  here.set_unreachable(id, false);
  EXPECT_EQ(here.alive(), 4u);
  EXPECT(seen == Health::alive);
  here.set_unreachable(id, true);
  here.set_lost(id, true);
  take(here, with_health(member(1), Health::suspect, 0));
  EXPECT(here.health(id) == Health::dead);
  take(here, with_health(member(1), Health::alive, 1));
  EXPECT(here.health(id) == Health::alive);
  EXPECT(!here.unreachable(id));
  EXPECT(!here.lost(id));
  here.set_unreachable(id, true);
  take(here, with_health(member(1), Health::dead, 1));
  EXPECT(!here.unreachable(id));
  EXPECT_EQ(here.alive(), 3u);
  take(there, with_health(member(1), Health::dead, 1));
  EXPECT_EQ(here.digest(), there.digest());
}

TEST_CASE("a name is qualified while another member has it") {
  MemberDirectory directory;
  Member old = member(0), fresh = member(1);
  old.location.machine = fresh.location.machine = "alpha";
  old.state = MembershipState::left;
  take(directory, old);
  take(directory, fresh);
  EXPECT_EQ(directory.name(old.id), "alpha@" + old.id.short_hex());
  EXPECT_EQ(directory.name(fresh.id), "alpha");
}
