#include "node/gateway/http/http_server.h"

#include <array>

#include "node/gateway/objects/object_body.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

constexpr std::uint16_t kHttpPort = 80;
constexpr std::uint64_t kLargeResponse = 64 * kMiB;

constexpr std::size_t kHashedChunk = 100 * kKiB + 1, kReadBeforeHashing = 777;

// Reads a body as an upload does. Returns the hashes that it offers for its chunks, one on each line.
Task<Result<std::string>> read_chunk_hashes(ObjectBody& body) {
  ByteVector chunk(kHashedChunk);
  CO_ASSIGN_OR_RETURN(node::Piece piece, co_await body.read(MutableBytes(chunk).first(kReadBeforeHashing)));
  std::size_t size = piece.bytes;
  node::ChunkHashes* hashes = co_await body.hash_chunks(ByteView(chunk).first(size), kHashedChunk);
  if (!hashes) co_return Code::unsupported;
  std::string lines;
  while (piece.bytes > 0) {
    CO_ASSIGN_OR_RETURN(piece, co_await body.read(MutableBytes(chunk).subspan(size)));
    size += piece.bytes;
    if (size == 0 || (size < kHashedChunk && piece.bytes > 0)) continue;
    CO_ASSIGN_OR_RETURN(const Id hash, co_await hashes->next_hash(std::exchange(size, 0)));
    lines += to_hex(hash.bytes) + "\n";
  }
  co_return lines;
}

// Answers "/large" with many bytes, "/open" with a body of unknown length, "/hashes" with those of the request's
// chunks, and the others with its body.
Task<void> answer_request(HttpConnection& http) {
  const std::string path = http.request().path;
  if (const std::string key(http.request().header("key")); !key.empty()) http.set_authenticated(key, false);
  if (path == "/large") {
    const std::string part(4 * kMiB, 'x');
    Status sent = co_await http.begin_response(HttpResponse(), kLargeResponse);
    for (std::uint64_t at = 0; sent.ok() && at < kLargeResponse; at += part.size())
      sent = co_await http.write(as_bytes(part));
    if (!sent.ok()) http.close();
  } else if (path == "/open") {
    Status sent = co_await http.begin_response(HttpResponse(), std::nullopt);
    if (sent.ok()) sent = co_await http.write(as_bytes("open"));
    if (sent.ok()) sent = co_await http.end_body();
  } else {
    const ChunkSignatures none;
    ObjectBody body(http, none);
    auto reading = path == "/hashes" ? read_chunk_hashes(body) : body.read_text(1 * kMiB);
    auto text = co_await std::move(reading);
    std::string echo = text.ok() ? *text : "refused";
    Status sent = co_await http.respond(HttpResponse(), std::move(echo));
    if (!sent.ok()) http.close();
  }
}

Task<void> serve_echo(Env& env) {
  HttpServer server(env, env.metrics(), answer_request);
  Address any;
  any.port = kHttpPort;
  REQUIRE(server.listen(any).ok());
  Status slept = co_await sleep_for(env, std::chrono::hours(10));
  EXPECT(!slept.ok());
  co_await server.stop();
}

struct Visit {
  std::string request;
  Duration pause{};              // after each read
  std::size_t stall = SIZE_MAX;  // stops reading for a while after this many bytes
  std::string received;
  bool closed = false;  // by the server

  explicit Visit(std::string text) : request(std::move(text)) {}
};

Task<void> make_visit(Env& env, Address server, Visit* one) {
  auto stream = co_await env.network().connect(server);
  REQUIRE(stream.ok());
  const std::array<ByteView, 1> pieces = {as_bytes(one->request)};
  Status slept = co_await (*stream)->write(pieces);
  ByteVector room(64 * kKiB);
  while (slept.ok()) {
    auto count = co_await (*stream)->read_some(room);
    one->closed = !count.ok();
    if (!count.ok()) co_return;
    one->received.append(as_text(ByteView(room).first(*count)));
    Duration pause = one->pause;
    if (one->received.size() >= one->stall) {
      pause = seconds(150);
      one->stall = SIZE_MAX;
    }
    if (pause > Duration(0)) slept = co_await sleep_for(env, pause);
  }
}

// Opens a quarter of all possible connections without sending anything, and then another one.
Task<void> make_crowd(Env& env, Address server, Visit* last) {
  std::vector<std::unique_ptr<Connection>> silent;
  for (int i = 0; i < 256; ++i) {
    auto stream = co_await env.network().connect(server);
    REQUIRE(stream.ok());
    silent.push_back(std::move(*stream));
  }
  co_await make_visit(env, server, last);
}

Task<void> make_visits(Env& env, Address server, std::vector<Visit>* visits) {
  TaskGroup visitors(env.loop());
  for (Visit& visit : *visits) {
    visitors.spawn(make_visit(env, server, &visit));
    const Status slept = co_await sleep_for(env, milliseconds(1));
    if (!slept.ok()) break;
  }
  co_await visitors.join();
}

// A server on the first machine, and clients on others. The visits must outlive it.
struct ServedWorld {
  ServedWorld() {
    world.add_machine().start(sim::program(serve_echo));
    world.run_for(seconds(1));
  }
  void start(Task<void> (*client)(Env&, Address, Visit*), Visit& one) {
    world.add_machine().start(sim::program(client, world.machine(1).address(kHttpPort), &one));
  }
  sim::World world{1};
};

}  // namespace

TEST_CASE("a client that stalls is disconnected, however much it has received, and a slow one is not") {
  Visit stalled("GET /large HTTP/1.1\r\nHost: h\r\n\r\n"), slow = stalled;
  stalled.stall = kLargeResponse / 2;
  slow.pause = seconds(4);
  ServedWorld served;
  served.start(make_visit, stalled);
  served.start(make_visit, slow);
  served.world.run_for(seconds(300));
  EXPECT(stalled.closed);
  EXPECT_LT(stalled.received.size(), kLargeResponse);
  EXPECT(!slow.closed);
}

TEST_CASE("a client that does not finish its header or its body is disconnected") {
  Visit header("GET /open HTTP/1.1\r\nHost: "), body("PUT /echo HTTP/1.1\r\nContent-Length: 2\r\n\r\n!");
  ServedWorld served;
  served.start(make_visit, header);
  served.start(make_visit, body);
  served.world.run_for(seconds(30));
  EXPECT(header.closed);
  EXPECT(!body.closed);
  served.world.run_for(seconds(40));
  EXPECT(body.closed);
}

TEST_CASE("silent connections make room for new ones") {
  std::vector<Visit> visits(5, Visit("PUT /echo HTTP/1.1\r\nContent-Length: 1\r\n\r\n!"));
  ServedWorld served;
  // Together, the first four take all places.
  for (std::size_t i = 0; i < 4; ++i) served.start(make_crowd, visits[i]);
  served.world.run_for(seconds(5));
  served.start(make_visit, visits[4]);
  served.world.run_for(seconds(5));
  for (const Visit& visit : visits) EXPECT(visit.received.ends_with("!"));
}

TEST_CASE("one address and one key may use all connections, and give one up for another client") {
  std::vector<Visit> greedy(1024, Visit("PUT /echo HTTP/1.1\r\nKey: a\r\nContent-Length: 1\r\n\r\n"));
  Visit other("PUT /echo HTTP/1.1\r\nContent-Length: 1\r\n\r\n!");
  ServedWorld served;
  sim::Machine& proxy = served.world.add_machine();
  proxy.start(sim::program(make_visits, served.world.machine(1).address(kHttpPort), &greedy));
  served.world.run_for(seconds(5));
  EXPECT_EQ(std::ranges::count(greedy, true, &Visit::closed), 0);
  served.start(make_visit, other);
  served.world.run_for(seconds(5));
  EXPECT(other.received.ends_with("!"));
  EXPECT_EQ(std::ranges::count(greedy, true, &Visit::closed), 1);
}

TEST_CASE("a client that does not understand chunks gets a body that ends with the connection") {
  Visit old("GET /open HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"), current("GET /open HTTP/1.1\r\nHost: h\r\n\r\n");
  ServedWorld served;
  served.start(make_visit, old);
  served.start(make_visit, current);
  served.world.run_for(seconds(10));
  EXPECT(old.closed);
  EXPECT(old.received.ends_with("\r\n\r\nopen"));
  EXPECT(!current.closed);
  EXPECT(current.received.ends_with("\r\n\r\n4\r\nopen\r\n0\r\n\r\n"));
}

TEST_CASE("no response can run scripts in a browser") {
  Visit streamed("GET /open HTTP/1.1\r\nHost: h\r\n\r\n"), complete("GET /echo HTTP/1.1\r\nHost: h\r\n\r\n");
  ServedWorld served;
  served.start(make_visit, streamed);
  served.start(make_visit, complete);
  served.world.run_for(seconds(10));
  for (const Visit* visit : {&streamed, &complete}) {
    EXPECT(visit->received.contains("\r\nContent-Security-Policy: sandbox\r\n"));
    EXPECT(visit->received.contains("\r\nX-Content-Type-Options: nosniff\r\n"));
  }
}

TEST_CASE("a connection can be used again after a body with checksums behind it") {
  const std::string request =
      "PUT /echo HTTP/1.1\r\nHost: h\r\nx-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER\r\n"
      "x-amz-trailer: x-amz-checksum-crc32\r\nTransfer-Encoding: chunked\r\n\r\n"
      "2e\r\n5\r\nhello\r\n0\r\nx-amz-checksum-crc32:NhCmhg==\r\n\r\n\r\n0\r\n\r\n";
  Visit twice(request + request);
  ServedWorld served;
  served.start(make_visit, twice);
  served.world.run_for(seconds(10));
  EXPECT(!twice.closed);
  const std::size_t first = twice.received.find("\r\n\r\nhello");
  REQUIRE(first != std::string::npos);
  EXPECT(twice.received.ends_with("\r\n\r\nhello"));
  EXPECT(twice.received.find("\r\n\r\nhello", first + 1) != std::string::npos);
}

TEST_CASE("a body hashes its chunks in the pass that checks its own hash") {
  for (const std::size_t size : {kHashedChunk - 1, kHashedChunk, kHashedChunk + 1, 30 * kHashedChunk + 63}) {
    std::string content(size, 0), expected = "\r\n\r\n";
    for (std::size_t i = 0; i < size; ++i) content[i] = static_cast<char>(i * i / 7);
    for (std::size_t at = 0; at < size; at += kHashedChunk)
      expected += to_hex(content_hash(as_bytes(content.substr(at, kHashedChunk))).bytes) + "\n";
    const std::string header = "PUT /hashes HTTP/1.1\r\nHost: h\r\nContent-Length: " + std::to_string(size) +
                               "\r\nx-amz-content-sha256: " + to_hex(sha256(as_bytes(content)).bytes) + "\r\n\r\n";
    Visit intact(header + content), altered(header + "!" + content.substr(1));
    ServedWorld served;
    served.start(make_visit, intact);
    served.start(make_visit, altered);
    served.world.run_for(seconds(10));
    EXPECT(intact.received.ends_with(expected));
    EXPECT(altered.received.ends_with("\r\n\r\nrefused"));
  }
}
