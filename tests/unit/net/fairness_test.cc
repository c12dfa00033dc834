// Clients cannot keep members out, and a peer that does not read uses no more than its share of memory.
#include "net/basic_service.h"
#include "net/messages/basic.h"
#include "tests/unit/net/pipe_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;
using namespace vnetfs::net::test;

namespace {

struct StoredReply final : TypedCall<Echo> {
  std::optional<Result<Reply<Echo>>> result;
  void done(Result<Reply<Echo>> r) override { result.emplace(std::move(r)); }
};

EchoRequest request_of(std::size_t size) {
  EchoRequest request;
  request.data.resize(size);
  return request;
}

// A connection between a caller and the node under test.
struct CallerConnection {
  CallerConnection(PipeWorld& world, NetworkContext& callers, NetworkContext& node, PeerInfo peer)
      : pipe(world.loop()),
        caller(world, callers, std::move(pipe.client), Role::member),
        node_end(world, node, std::move(pipe.server), std::move(peer)) {}
  Pipe pipe;
  RunningChannel caller, node_end;
};

struct AdministratorRights final : AccessRights {
  bool administrator() const override { return true; }
};

// A node under test and its callers.
struct NodeAndCallers {
  explicit NodeAndCallers(Dispatcher& serving) : callers(world, nothing), node(world, serving) {}
  CallerConnection& connect(Role role, std::string key = "key", bool administrator = false) {
    PeerInfo peer;
    peer.role = role;
    if (role != Role::member) peer.credential = std::move(key);
    if (administrator) peer.rights = std::make_shared<AdministratorRights>();
    return *lines.emplace_back(std::make_unique<CallerConnection>(world, callers, node, std::move(peer)));
  }
  PipeWorld world;
  Dispatcher nothing;
  NetworkContext callers, node;
  std::vector<std::unique_ptr<CallerConnection>> lines;
};

// Serves Echo with a response of the size given in the first bytes of the request; 0 means never.
struct SizedEcho {
  Buffer all = Buffer::allocate(kPayloadMax);
  Task<Result<Reply<Echo>>> answer(RequestContext, EchoRequest request) {
    if (request.data.empty()) {
      WaitPoint wait_point(*loop);
      co_await wait_point.wait();
      co_return Code::cancelled;
    }
    EchoResponse response;
    if (request.data.size() == 1) co_return Reply<Echo>(std::move(response), all);
    response.data = std::move(request.data);
    co_return Reply<Echo>(std::move(response));
  }
  Loop* loop = nullptr;
};

struct EchoNode {
  EchoNode() {
    dispatcher.on<Echo>([this](RequestContext context, EchoRequest request) {
      return echo.answer(std::move(context), std::move(request));
    });
    nodes.emplace(dispatcher);
    echo.loop = &nodes->world.loop();
  }
  // Clients with one key request as much as they may, and do not read the responses.
  void stall_clients() {
    for (std::size_t asked = 0; asked <= kGuestBytesMax;) {
      CallerConnection& line = nodes->connect(Role::client);
      line.pipe.to_client->capacity = 0;
      for (std::size_t i = 0; i < kUnreadResponsesBusy / kPayloadMax; ++i, asked += kPayloadMax) {
        calls.push_back(std::make_unique<StoredReply>());
        REQUIRE(line.caller->start(*calls.back(), request_of(1)).ok());
      }
    }
    nodes->world.run_until_idle();
    REQUIRE(nodes->node.load.stalled(nodes->lines.back()->node_end->party()));
  }
  Dispatcher dispatcher;
  SizedEcho echo;
  std::optional<NodeAndCallers> nodes;
  std::vector<std::unique_ptr<StoredReply>> calls;
};

ByteVector ping(std::uint64_t id) {
  FrameHeader header;
  header.kind = Kind::ping;
  header.request_id = id;
  ByteVector bytes(kFrameHeaderSize);
  store_header(header, bytes.data());
  return bytes;
}

}  // namespace

TEST_CASE("whatever one access key has in flight, other keys, administrators and members are served") {
  EchoNode giving;
  NodeAndCallers& nodes = *giving.nodes;
  for (std::size_t i = 0; i < kNodeRequestsMax / kConnectionRequestsMax; ++i) {
    CallerConnection& line = nodes.connect(Role::client);
    for (std::size_t k = 0; k < kConnectionRequestsMax; ++k) {
      giving.calls.push_back(std::make_unique<StoredReply>());
      REQUIRE(line.caller->start(*giving.calls.back(), request_of(0)).ok());
    }
  }
  nodes.world.run_until_idle();
  EXPECT_EQ(nodes.node.load.all().requests, (kGuestRequestsMax - kGuestRequestsMax / kAdministratorsShare) / 2);
  CHECK(giving.calls.back()->result);
  EXPECT(giving.calls.back()->result->is(Code::busy));
  for (auto* other : {&nodes.connect(Role::client, "other"), &nodes.connect(Role::client, "administrator", true),
                      &nodes.connect(Role::member)})
    EXPECT(nodes.world.run(other->caller->call<Echo>(request_of(100))).ok());
}

TEST_CASE("announced requests use nothing until their bytes arrive") {
  EchoNode giving;
  NodeAndCallers& nodes = *giving.nodes;
  FrameHeader header;
  header.kind = Kind::request;
  header.method = Echo::kInfo.number;
  header.request_id = 1;
  header.deadline_ms = ~std::uint32_t(0);
  header.flags = kFlagPayloadChecksum;
  header.payload_length = kPayloadMax;
  ByteVector bytes(kFrameHeaderSize);
  store_header(header, bytes.data());
  std::vector<std::unique_ptr<Pipe>> pipes;
  std::vector<std::unique_ptr<RunningChannel>> senders;
  auto announce = [&](std::size_t received) {
    Pipe& pipe = *pipes.emplace_back(std::make_unique<Pipe>(nodes.world.loop()));
    PeerInfo peer;
    peer.role = Role::client;
    peer.credential = "key";
    senders.push_back(std::make_unique<RunningChannel>(nodes.world, nodes.node, std::move(pipe.server), peer));
    pipe.to_server->bytes.insert(pipe.to_server->bytes.end(), bytes.begin(), bytes.end());
    pipe.to_server->bytes.insert(pipe.to_server->bytes.end(), received, 0);
    pipe.to_server->changed.notify_all();
    nodes.world.run_until_idle();
  };
  for (std::size_t i = 0; i < 2 * kNodeBytesMax / kPayloadMax; ++i) announce(0);
  EXPECT_LE(nodes.node.load.all().bytes, pipes.size() * kFrameHeaderSize);
  CallerConnection& same = nodes.connect(Role::client);
  EXPECT(nodes.world.run(same.caller->call<Echo>(request_of(100))).ok());
  // What has arrived counts, and what exceeds the limit is refused before it is complete.
  for (std::size_t i = 0; i < kGuestBytesMax / 2 / kPayloadMax + 4; ++i) announce(kPayloadMax - 1);
  EXPECT_LE(nodes.node.load.all().bytes, kGuestBytesMax / 2);
  EXPECT_GE(nodes.world.total("vortex_net_requests_busy_total"), 1);
  CallerConnection& other = nodes.connect(Role::client, "other");
  EXPECT(nodes.world.run(other.caller->call<Echo>(request_of(1))).ok());
}

TEST_CASE("a client whose access key could not be looked up may only use diagnostics until it is confirmed") {
  PipeWorld world;
  Dispatcher dispatcher;
  serve_basics(dispatcher);
  NetworkContext net_context(world, dispatcher);
  Pipe pipe(world.loop());
  RunningChannel client(world, net_context, std::move(pipe.client), Role::member);
  PeerInfo peer;
  peer.role = Role::client;
  peer.credential = "key";
  peer.unconfirmed = true;
  RunningChannel server(world, net_context, std::move(pipe.server), peer);
  EXPECT(world.run(client->call<Echo>(request_of(10))).ok());
  auto refused = world.run(client->call<EchoBulk>(EchoBulkRequest()));
  EXPECT(refused.is(Code::too_few_nodes));
  EXPECT_EQ(refused.error().retry_after_ms(), kUnconfirmedRetryMs);
  server->confirm(std::make_shared<AdministratorRights>());
  EXPECT(world.run(client->call<EchoBulk>(EchoBulkRequest())).ok());
}

TEST_CASE("members are served while clients do not read their responses") {
  EchoNode giving;
  giving.stall_clients();
  CallerConnection& member = giving.nodes->connect(Role::member);
  EXPECT(giving.nodes->world.run(member.caller->call<Echo>(request_of(100))).ok());
  EXPECT(giving.nodes->world.run(member.caller->call<Echo>(request_of(1))).ok());
  CallerConnection& same = giving.nodes->connect(Role::client);
  EXPECT(giving.nodes->world.run(same.caller->call<Echo>(request_of(1))).is(Code::busy));
  CallerConnection& other = giving.nodes->connect(Role::client, "other");
  EXPECT(giving.nodes->world.run(other.caller->call<Echo>(request_of(1))).ok());
}

TEST_CASE("unread small responses are limited too: the node stops reading from such clients") {
  EchoNode giving;
  giving.stall_clients();
  NodeAndCallers& nodes = *giving.nodes;
  std::size_t before = nodes.node.load.all().answer_bytes;
  Pipe pipe(nodes.world.loop());
  pipe.to_client->capacity = 1000;
  PeerInfo peer;
  peer.role = Role::client;
  peer.credential = "key";
  RunningChannel guest(nodes.world, nodes.node, std::move(pipe.server), std::move(peer));
  for (std::uint64_t i = 1; i <= 20'000; ++i) {
    ByteVector bytes = ping(i);
    pipe.to_server->bytes.insert(pipe.to_server->bytes.end(), bytes.begin(), bytes.end());
    pipe.to_server->changed.notify_all();
    nodes.world.run_until_idle();
  }
  EXPECT_LE(nodes.node.load.all().answer_bytes - before, kGuestUnreadResponses + 2 * kSegmentSize);
  EXPECT_GE(nodes.world.total("vortex_net_read_pauses_total"), 1);
  EXPECT(guest->open());
  // A client that reads its responses is served again.
  pipe.to_client->capacity = std::size_t(1) << 30;
  pipe.to_client->changed.notify_all();
  nodes.world.run_until_idle();
  EXPECT_EQ(pipe.to_client->bytes.size(), 20'000 * kFrameHeaderSize);
}

TEST_CASE("responses without a payload also count towards the node's limit") {
  EchoNode giving;
  giving.stall_clients();
  NodeAndCallers& nodes = *giving.nodes;
  // Use up the remaining space.
  CallerConnection& line = nodes.connect(Role::client);
  line.pipe.to_client->capacity = 0;
  while (nodes.node.load.answer_space(line.node_end->party()) > 50'000) {
    EchoResponse response;
    response.data.resize(40'000);
    line.node_end->answer(Echo::kInfo, 1, Encodable(response), Buffer());
  }
  std::size_t before = nodes.node.load.all().answer_bytes;
  for (int i = 0; i < 100; ++i) {
    EchoResponse response;
    response.data.resize(50'000);
    line.node_end->answer(Echo::kInfo, 1, Encodable(response), Buffer());
  }
  EXPECT_LE(nodes.node.load.all().answer_bytes - before, 100 * kSmallResponse);
}

TEST_CASE("cancelled calls to a peer that does not read leave no memory behind") {
  PipeWorld world;
  Dispatcher dispatcher;
  NetworkContext net_context(world, dispatcher);
  Pipe pipe(world.loop());
  pipe.to_server->capacity = 0;
  RunningChannel client(world, net_context, std::move(pipe.client), Role::member);
  Buffer payload = Buffer::allocate(kPayloadMax);
  StoredReply first;
  REQUIRE(client->start(first, request_of(1), seconds(60), payload).ok());
  world.run_until_idle();  // it is being written now
  for (int i = 0; i < 50; ++i) {
    StoredReply timed_out, kept, small;
    REQUIRE(client->start(timed_out, request_of(1), milliseconds(10), payload).ok());
    REQUIRE(client->start(small, request_of(10), milliseconds(10)).ok());
    REQUIRE(client->start(kept, request_of(1), seconds(10), payload).ok());
    world.advance(milliseconds(20));
    REQUIRE(timed_out.result);
    EXPECT(timed_out.result->is(Code::timed_out));
    EXPECT(!kept.result);
    EXPECT_LE(client->queued_bytes(), kPayloadMax + 1000);
    // This one is destroyed unanswered.
  }
  EXPECT_EQ(client->queued_bytes(), 0);
  EXPECT_EQ(client->calls_in_flight(), 1);
  EXPECT(client->open());
}

TEST_CASE("cancelling a queued call removes only this call from the queue") {
  PipeWorld world;
  Dispatcher dispatcher;
  serve_basics(dispatcher);
  NetworkContext net_context(world, dispatcher);
  Pipe pipe(world.loop());
  pipe.to_server->capacity = 10;
  RunningChannel client(world, net_context, std::move(pipe.client), Role::member);
  RunningChannel server(world, net_context, std::move(pipe.server), Role::client);
  pipe.to_client->capacity = pipe.to_server->capacity = 0;
  std::vector<std::unique_ptr<StoredReply>> calls;
  Buffer payload = Buffer::allocate(3000);
  for (std::size_t i = 0; i < 300; ++i) {
    calls.push_back(std::make_unique<StoredReply>());
    REQUIRE(client->start(*calls.back(), request_of(i), seconds(5), i % 7 == 0 ? payload : Buffer()).ok());
  }
  for (std::size_t i = 0; i < 300; ++i)
    if (i % 3 != 0) calls[i].reset();
  for (const auto& lane : {pipe.to_client, pipe.to_server}) {
    lane->capacity = std::size_t(1) << 30;
    lane->changed.notify_all();
  }
  world.run_until_idle();
  for (std::size_t i = 0; i < 300; i += 3) {
    REQUIRE(calls[i]->result);
    REQUIRE(calls[i]->result->ok());
    EXPECT_EQ((*calls[i]->result)->response.data.size(), i);
    EXPECT_EQ((*calls[i]->result)->payload.size(), i % 7 == 0 ? payload.size() : 0);
  }
  EXPECT(client->idle());
  EXPECT(server->idle());
}
