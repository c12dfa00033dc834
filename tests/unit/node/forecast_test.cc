#include "node/managers/recovery/forecast.h"

#include "dht/groups/recoveries.h"
#include "dht/raft/configuration.h"
#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

NodeId surveyed_node(std::uint8_t number) {
  NodeId id;
  id.bytes[0] = number;
  return id;
}

// The replica of partition 0 on this node, whose voters are on the nodes 1, 2 and 3.
net::SurveyedReplica& add_surveyed(node::Survey& survey, std::uint8_t number, std::uint64_t term, std::uint64_t index) {
  dht::raft::Configuration members;
  for (std::uint8_t voter = 1; voter <= 3; ++voter) members.voters.push_back({surveyed_node(voter), 7});
  net::SurveyedReplica& replica = survey.responses[surveyed_node(number)].replicas.emplace_back();
  replica.node = surveyed_node(number);
  replica.generation = 7;
  replica.log_term = term;
  replica.log_index = index;
  replica.configuration = encode(members);
  return replica;
}

}  // namespace

TEST_CASE("a partition needs no recovery if a majority of its voters responds") {
  node::Survey survey;
  add_surveyed(survey, 1, 2, 10);
  EXPECT(node::forecast_of(survey, 0, 4).has_value());
  net::SurveyedReplica& second = add_surveyed(survey, 2, 2, 12);
  EXPECT(!node::forecast_of(survey, 0, 4).has_value());
  // Another replica on the same node has no vote.
  second.generation = 8;
  EXPECT(node::forecast_of(survey, 0, 4).has_value());
}

TEST_CASE("a recovery uses the replica with the latest term, even if that is not a voter") {
  node::Survey survey;
  add_surveyed(survey, 1, 2, 50);
  add_surveyed(survey, 4, 3, 20);
  const auto forecast = node::forecast_of(survey, 0, 4);
  REQUIRE(forecast.has_value());
  EXPECT(forecast->node == surveyed_node(4));
  EXPECT(!forecast->empty);
  EXPECT_EQ(forecast->missing_voters.size(), 2u);
}

TEST_CASE("after an interrupted recovery the old majority does not count, but its data does") {
  node::Survey survey;
  add_surveyed(survey, 1, 2, 10);
  add_surveyed(survey, 2, 2, 12);
  survey.responses[surveyed_node(5)].recoveries.emplace_back().epoch = dht::groups::next_epoch(0, 9);
  const auto forecast = node::forecast_of(survey, 0, 4);
  REQUIRE(forecast.has_value());
  EXPECT(forecast->node == surveyed_node(2));
}

TEST_CASE("a partition with only a damaged replica is rebuilt empty on another node") {
  node::Survey survey;
  add_surveyed(survey, 1, 0, 0).damaged = true;
  survey.responses[surveyed_node(200)];
  const auto forecast = node::forecast_of(survey, 0, 4);
  REQUIRE(forecast.has_value());
  EXPECT(forecast->empty);
  EXPECT(forecast->node == surveyed_node(200));
}

TEST_CASE("the file of recoveries has its original bytes") {
  net::Recovery recovery;
  recovery.partition = 5;
  recovery.epoch = dht::groups::next_epoch(0, 0x0203);
  recovery.stage = net::RecoveryStage::rebuilt;
  recovery.time_ns = 6;
  recovery.key = "ab";
  recovery.node = surveyed_node(7);
  recovery.records = 8;
  ByteVector file = dht::groups::encode_recoveries({recovery});
  EXPECT_EQ(to_hex(ByteView(file).first(file.size() - 8)),
            "5658524301004c000000010000000500000003020100010600000000000000020000006162"
            "07000000000000000000000000000000000000000000000000000000000000000008000000000000000000000000000000");
  EXPECT_EQ(dht::groups::decode_recoveries(file).value().at(0).epoch, recovery.epoch);
  file[12] ^= 1;
  EXPECT(dht::groups::decode_recoveries(file).is(Code::damaged));
}
