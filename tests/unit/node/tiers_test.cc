#include "dht/ring/spread.h"
#include "node/server/scan/assess_replication.h"
#include "node/server/tiers/object_format.h"
#include "node/server/tiers/tier_list.h"
#include "tests/sim/dice.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

TEST_CASE("a class never costs a machine or a zone, and is used wherever a machine has it") {
  sim::Dice dice(1);
  for (int round = 0; round < 300; ++round) {
    std::vector<dht::RingNode> nodes;
    const std::uint64_t zones = dice.between(1, 3);
    for (std::uint64_t i = dice.between(1, 12); i > 0; --i) {
      const std::uint64_t machine = dice.below(5);
      nodes.push_back({dice.id(),
                       1,
                       {std::to_string(machine % zones), std::to_string(machine), "", dice.one_in(3) ? "ssd" : "hdd"}});
    }
    const dht::Ring ring(nodes);
    const Id position = dice.id();
    std::vector<NodeId> owners = ring.owners_in("ssd", position, 3);
    owners.resize(std::min<std::size_t>(3, nodes.size()));
    EXPECT(owners == ring.metadata_owners(position, 3));
    dht::Spread spread;
    for (const NodeId& owner : owners) {
      const net::NodeLocation& at = std::ranges::find(nodes, owner, &dht::RingNode::id)->location;
      spread.add(domains_of(owner, at));
      for (const dht::RingNode& other : nodes)
        if (at.disk_class == "hdd" && other.location.disk_class == "ssd" && other.location.machine == at.machine)
          EXPECT(std::ranges::count(owners, other.id) == 1);
    }
    EXPECT_EQ(spread.distinct(dht::Spread::kMachine), std::min<std::size_t>(3, ring.machines()));
    EXPECT_EQ(spread.distinct(dht::Spread::kZone), ring.zones());
  }
}

TEST_CASE("a policy names a class for each age") {
  ClassPolicy policy;
  REQUIRE((policy.set_after("1m:hdd,2d:cold").ok() && policy.set_class("ssd").ok()));
  EXPECT_EQ(policy.at(59) + policy.at(60) + policy.at(172'800), "ssdhddcold");
  EXPECT((policy.next(60) == 172'800u && !policy.next(172'800)));
  EXPECT_EQ(policy.after_text(), "1m:hdd,2d:cold");
  for (const char* wrong : {"", "1d", "1d:", "0s:a", "2d:a,1d:b", "1d:a,", "1d:a b", "1s:a,2s:b,3s:c,4s:d"})
    EXPECT(!ClassPolicy(policy).set_after(wrong).ok());
}

TEST_CASE("a shared chunk gets the same class in any order, and a tier only if all ask for it") {
  const IsClass has_disks = [](const std::string& name) { return name == "ssd" || name == "hdd" || name == "sas"; };
  auto both = [&](const std::string& a, const std::string& b) { return faster_class(a, b, has_disks); };
  const std::vector<std::string> names = {"ssd", "sas", "hdd", "", "cold", "tape"};
  for (std::size_t a = 0; a < names.size(); ++a)
    for (std::size_t b = 0; b < names.size(); ++b)
      EXPECT_EQ(both(names[a], names[b]), names[a == b ? a : std::min<std::size_t>({a, b, 3})]);
}

TEST_CASE("an object yields any range, and only under its own name and with all its bytes") {
  sim::Dice dice(2);
  const ObjectFormat format{SecretKey()};
  const ChunkId chunk = dice.id();
  for (const std::uint32_t size : {1u, 65'536u, 65'537u, 200'000u}) {
    const TierObject object{.stored_size = size}, other{.nonce = {1}, .stored_size = size};
    ByteVector stored(size);
    dice.fill(stored);
    const std::string name = format.name(chunk, object);
    EXPECT(format.parse(name) == std::pair(chunk, object));
    EXPECT(!ObjectFormat(SecretKey().derive("other", ByteView())).parse(name));
    const Buffer sealed = format.seal(name, stored);
    for (int round = 0; round < 20; ++round) {
      const std::size_t offset = dice.below(size);
      const ObjectFormat::Range wanted{offset, 1 + dice.below(size - offset)};
      const ObjectFormat::Range range = ObjectFormat::sealed_range(object, wanted);
      ByteVector bytes = to_vector(sealed.view().subspan(range.offset, range.length));
      EXPECT(equal(*format.open(chunk, object, wanted, bytes), ByteView(stored).subspan(offset, wanted.length)));
      EXPECT(format.open(chunk, other, wanted, bytes).is(Code::damaged));
      EXPECT(format.open(chunk, object, wanted, ByteView(bytes).first(dice.below(bytes.size()))).is(Code::damaged));
      bytes[dice.below(bytes.size())] ^= 1;
      EXPECT(format.open(chunk, object, wanted, bytes).is(Code::damaged));
    }
  }
}

TEST_CASE("objects and the list of tiers keep their formats") {
  const ObjectFormat format{SecretKey()};
  const std::string name = format.name(ChunkId(), {.nonce = {7}, .stored_size = 4, .compressed = true});
  EXPECT_EQ(format.marker(), "marker/9b66a31ce2c19776f033f3c5f9b94134");
  EXPECT_EQ(name,
            "836/"
            "f6b99a5d5069be786bf08d78732ca015a9c524c4cad708579dfc6fff1eeb60bc665cf18fdecca694a1ffd2bd4af4c6407000000000"
            "0000000000000000000000400000001");
  EXPECT_EQ(to_hex(format.seal(name, as_bytes("moon"))), "c0985cc2f1208e9b68dad5bf4fe8239ecdeea3d0");
  TierList list{{{"a", {1}, 2, "/b", {3}, true, false}}};
  EXPECT_EQ(to_hex(encode_record(list)),
            "0101000000010000006101000000000000000000000000000000000000000000000000000000000000000200000000000000020000"
            "002f620100000003010000");
  EXPECT(!list.merge(TierList{{{"a", {}, 1}}}));
  EXPECT(list.merge(TierList{{{"c", {}, 1}}}));
  EXPECT((list.find("a")->revision == 2 && list.find("c")));
}

}  // namespace vnetfs::node
