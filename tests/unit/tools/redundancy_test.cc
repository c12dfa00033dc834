#include "tools/commands/redundancy.h"

#include "base/hash.h"
#include "node/client/remote/session.h"
#include "node/client/remote/space_left.h"
#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

// Takes the free bytes of the disks of each machine.
struct MachinesWithSpace {
  MachinesWithSpace(std::initializer_list<std::vector<std::uint64_t>> machines) {
    for (const auto& disks : machines) {
      const std::string machine = "m" + std::to_string(reports.size());
      for (std::uint64_t left : disks) {
        net::Member& member = members.members.emplace_back();
        member.id = sha256(as_bytes(std::to_string(reports.size())));
        member.state = net::MembershipState::active;
        member.capacity = kGiB;
        member.location.machine = machine;
        reports.push_back({.id = member.id, .capacity = kGiB, .disk_available = left});
      }
    }
  }
  Result<CodeForecast> forecast(chunker::CodePolicy code) const {
    return forecast_code(members, {.chunks = {.code = code}});
  }
  std::uint64_t left(chunker::CodePolicy code) const {
    return node::ClusterSpace(node::ring_of(members), reports).left({.chunks = {.code = code}}).for_files;
  }

  net::ListMembersResponse members;
  std::vector<net::NodeReport> reports;
};

constexpr chunker::CodePolicy kCopiesOnly, kTwoPlusOne{2, 1}, kFourPlusTwo{4, 2};

}  // namespace

TEST_CASE("the forecast of a code names the number of metadata replicas that survive as much") {
  MachinesWithSpace cluster{{1, 1}, {1, 1}, {1, 1}};
  const CodeForecast forecast = *cluster.forecast(kFourPlusTwo);
  EXPECT_EQ(tolerance_text(forecast.chunks, cluster.members), "2 disks, or 1 machine");
  EXPECT_EQ(tolerance_text(forecast.metadata, cluster.members), "1 disk, or 1 machine");
  EXPECT(forecast.warnings.at(0).ends_with("metadata-replicas=5'"));
  cluster.members.settings.metadata_replicas = 5;
  EXPECT(cluster.forecast(kFourPlusTwo)->warnings.empty());
}

TEST_CASE("a code is refused if disks are missing, or if it depends on one of several machines") {
  const MachinesWithSpace single{{1, 1, 1}}, uneven{{1, 1, 1, 1}, {1, 1}, {1}};
  for (const MachinesWithSpace& cluster : {single, uneven}) {
    EXPECT(cluster.forecast(kTwoPlusOne).ok());
    EXPECT(cluster.forecast(kFourPlusTwo).is(Code::precondition_failed));
  }
}

TEST_CASE("space is free only as far as all copies or shards find a place") {
  const MachinesWithSpace even{{30, 30}, {30, 30}, {30, 30}}, full{{30, 30}, {30, 30}, {0, 5}}, few{{10}, {20}}, none{};
  EXPECT_EQ(even.left(kCopiesOnly), 60);
  EXPECT_EQ(even.left(kFourPlusTwo), 120);
  EXPECT_EQ(full.left(kCopiesOnly), 5);
  EXPECT_EQ(full.left(kTwoPlusOne), 10);
  EXPECT_EQ(full.left(kFourPlusTwo), 0);
  EXPECT_EQ(few.left(kTwoPlusOne), 10);
  EXPECT_EQ(none.left(kCopiesOnly), 0);
}
