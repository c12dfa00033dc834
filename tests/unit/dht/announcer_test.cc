// Announcements of partitions spread from member to member.
#include "dht/records_client/announcer.h"

#include "dht/records_client/remote_partition_client.h"
#include "net/server.h"
#include "tests/scenarios/records_node.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::sim;
using namespace vnetfs::dht;

namespace {

// A member that only has a partition table and forwards what it learns to three random members.
class AnnouncingMember final : public Program {
 public:
  AnnouncingMember(Env& env, RecordsSetup& shared, std::size_t number)
      : env_(env),
        shared_(shared),
        end_(env, shared, number, 1),
        server_(end_.net_context, *end_.handshaker),
        table_(shared.partitions),
        announcer_(env, end_.peers, table_, [this](auto partitions) { return audience(std::move(partitions)); }),
        ending_(env.loop()) {
    end_.dispatcher.on<net::AnnouncePartitions>([this](net::RequestContext&, net::AnnouncePartitionsRequest& request) {
      ++heard;
      for (const net::PartitionLocation& place : request.locations)
        if (table_.learn(place)) announcer_.changed(place.partition);
      return Status();
    });
    end_.dispatcher.on<net::GetRecord>([this](net::RequestContext&, net::GetRecordRequest& request) {
      const net::PartitionLocation* known = table_.find(request.partition);
      net::GetRecordResponse response;
      response.redirect = known ? *known : net::PartitionLocation();
      return Result<net::GetRecordResponse>(std::move(response));
    });
  }
  Task<void> run() override {
    Address everywhere;
    everywhere.port = 7400;
    CHECK(server_.listen(everywhere).ok());
    announcer_.start();
    (void)co_await ending_.wait();
    co_await announcer_.stop();
    co_await server_.stop();
    co_await end_.peers.stop();
  }
  Task<void> stop() override {
    ending_.wake();
    co_return;
  }
  void learn(const net::PartitionLocation& place) {
    if (table_.learn(place)) announcer_.changed(place.partition);
  }
  PartitionTable& table() { return table_; }
  // Tries to read from partition 2. No member serves it; each redirects to what it knows.
  Task<Status> read() {
    RemotePartitionClient client(env_, end_.peers, table_, nullptr, [] { return std::vector<net::Target>(); });
    Key key;
    auto answer = co_await client.get(2, key, env_.now() + seconds(5));
    co_return answer.error();
  }
  std::size_t heard = 0;

 private:
  std::vector<std::pair<net::Target, std::vector<PartitionNumber>>> audience(std::vector<PartitionNumber> partitions) {
    std::vector<std::pair<net::Target, std::vector<PartitionNumber>>> some;
    for (int i = 0; i < 3; ++i) some.emplace_back(shared_.target(1 + env_.random().below(shared_.nodes)), partitions);
    return some;
  }
  Env& env_;
  RecordsSetup& shared_;
  TestEndpoint end_;
  net::Server server_;
  PartitionTable table_;
  Announcer announcer_;
  WaitPoint ending_;
};

net::PartitionLocation place_of(const RecordsSetup& shared, std::uint64_t term, std::size_t leader) {
  net::PartitionLocation place;
  place.partition = 2;
  place.term = term;
  place.leader = shared.id(leader);
  place.members.emplace_back().id = shared.id(leader);
  return place;
}

}  // namespace

TEST_CASE(
    "all members soon know a partition's new leader although each informs only a few, and then the traffic stops") {
  World world(1);
  RecordsSetup shared;
  shared.use(world);
  shared.nodes = 12;
  for (std::size_t number = 1; number <= shared.nodes; ++number) world.add_machine();
  for (std::size_t number = 1; number <= shared.nodes; ++number)
    world.machine(number).start([&shared, number](Env& env) -> std::unique_ptr<Program> {
      return std::make_unique<AnnouncingMember>(env, shared, number);
    });
  world.run_for(seconds(1));
  auto all_know = [&](std::uint64_t term) {
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      const net::PartitionLocation* place = world.machine(number).as<AnnouncingMember>().table().find(2);
      if (!place || place->term != term) return false;
    }
    return true;
  };
  auto tell = [&world, &shared](std::size_t number, std::uint64_t term, std::size_t leader) {
    auto body = [](Env&, AnnouncingMember& teller, net::PartitionLocation place) -> Task<Status> {
      teller.learn(place);
      co_return Status();
    };
    Machine& machine = world.machine(number);
    REQUIRE(world.run(machine, body, machine.as<AnnouncingMember>(), place_of(shared, term, leader)).ok());
  };
  tell(3, 5, 3);
  EXPECT(world.run_until([&all_know] { return all_know(5); }, seconds(10)));
  tell(7, 6, 7);
  EXPECT(world.run_until([&all_know] { return all_know(6); }, seconds(10)));
  // Known announcements are not forwarded again.
  world.run_for(seconds(2));
  auto heard = [&] {
    std::size_t sum = 0;
    for (std::size_t number = 1; number <= shared.nodes; ++number)
      sum += world.machine(number).as<AnnouncingMember>().heard;
    return sum;
  };
  const std::size_t before = heard();
  tell(9, 5, 3);
  world.run_for(seconds(5));
  EXPECT_EQ(heard(), before);
  EXPECT(before <= 2 * shared.nodes * kAnnounceRounds * 3);
  for (std::size_t number = 1; number <= shared.nodes; ++number) world.machine(number).kill();
}

TEST_CASE("a location is forgotten if only former members respond") {
  World world(1);
  RecordsSetup shared;
  shared.use(world);
  shared.nodes = 2;
  for (std::size_t number = 1; number <= shared.nodes; ++number)
    world.add_machine().start([&shared, number](Env& env) -> std::unique_ptr<Program> {
      return std::make_unique<AnnouncingMember>(env, shared, number);
    });
  world.run_for(seconds(1));
  AnnouncingMember &reader = world.machine(1).as<AnnouncingMember>(), &other = world.machine(2).as<AnnouncingMember>();
  net::PartitionLocation place = place_of(shared, 5, 2);
  place.members.front().address = shared.target(2).address;
  auto read = [](Env&, AnnouncingMember& member) { return member.read(); };
  reader.table().learn(place);
  other.table().learn(place);
  EXPECT(world.run(world.machine(1), read, reader).is(Code::not_leader));
  EXPECT(reader.table().find(2) != nullptr);
  other.table().forget(2);
  EXPECT(world.run(world.machine(1), read, reader).is(Code::not_leader));
  EXPECT(reader.table().find(2) == nullptr);
  for (std::size_t number = 1; number <= shared.nodes; ++number) world.machine(number).kill();
}
