#include "net/tls_stream.h"

#include <openssl/ssl.h>

#include <algorithm>
#include <array>
#include <numeric>

#include "base/task_group.h"
#include "tests/unit/net/fixed_random.h"
#include "tests/unit/net/pipe.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;
using test::FixedRandom;
using test::Pipe;
using test::random_bytes;

namespace {

Identity identity_from(std::uint64_t seed) {
  FixedRandom random(seed);
  return Identity::generate(random);
}

// Two ends of TLS in one loop.
struct TwoEnds {
  asio::io_context context;
  Loop loop{context};
  Identity alice = identity_from(1), bob = identity_from(2);
  TlsContext alice_tls{alice}, bob_tls{bob};
  Pipe pipe{loop};
  std::unique_ptr<TlsStream> client, server;
  std::optional<Status> client_done, server_done;
  TaskGroup group{loop};

  ~TwoEnds() {
    TaskGroup outer(loop);
    outer.spawn(group.stop());
    run();
  }
  void run() {
    context.restart();
    context.poll();
  }
  void open(std::optional<NodeId> expected, const TlsContext* client_tls = nullptr) {
    client = std::make_unique<TlsStream>(client_tls ? *client_tls : alice_tls, std::move(pipe.client), TlsSide::client,
                                         expected);
    server = std::make_unique<TlsStream>(bob_tls, std::move(pipe.server), TlsSide::server);
    group.spawn(shake(*client, client_done));
    group.spawn(shake(*server, server_done));
    run();
  }
  void open() {
    open(bob.id());
    REQUIRE(client_done);
    REQUIRE(client_done->ok());
    REQUIRE(server_done);
    REQUIRE(server_done->ok());
  }
  static Task<void> shake(TlsStream& stream, std::optional<Status>& done) {
    Status status = co_await stream.handshake();
    if (!status.ok()) stream.close();
    done = std::move(status);
  }
  static Task<void> send(TlsStream& stream, ByteVector bytes, std::size_t piece, std::optional<Status>& done) {
    std::vector<ByteView> pieces;
    for (std::size_t at = 0; at < bytes.size(); at += piece)
      pieces.push_back(ByteView(bytes).subspan(at, std::min(piece, bytes.size() - at)));
    done = co_await stream.write(pieces);
  }
  // Reads until `size` bytes have arrived or the stream has ended.
  static Task<void> receive(TlsStream& stream, std::size_t size, ByteVector& into, std::optional<Status>& done) {
    Status status;
    into.clear();
    while (into.size() < size) {
      ByteVector chunk(std::min<std::size_t>(100'000, size - into.size()));
      auto count = co_await stream.read_some(chunk);
      if (!count.ok()) {
        status = count.error();
        break;
      }
      into.insert(into.end(), chunk.begin(), chunk.begin() + static_cast<std::ptrdiff_t>(*count));
    }
    done = std::move(status);
  }
  static Task<void> finish(TlsStream& stream) {
    Status status = co_await stream.finish();
    EXPECT(status.ok());
  }
};

// A connection whose write_now accepts `takes` bytes; the rest has to use write().
class EagerEnd final : public Connection {
 public:
  EagerEnd(std::unique_ptr<Connection> inner, std::shared_ptr<test::PipeLane> out, const std::size_t& takes)
      : inner_(std::move(inner)), out_(std::move(out)), takes_(takes) {}
  Task<Result<std::size_t>> read_some(MutableBytes into) override { return inner_->read_some(into); }
  Task<Status> write(std::span<const ByteView> pieces) override { return inner_->write(pieces); }
  bool writes_now() const override { return true; }
  std::size_t write_now(std::span<const ByteView> pieces) override {
    std::size_t written = 0;
    for (ByteView piece : pieces)
      for (std::uint8_t byte : piece) {
        if (written == takes_) break;
        out_->bytes.push_back(byte);
        ++written;
      }
    out_->changed.notify_all();
    return written;
  }
  void close() override { inner_->close(); }
  Address peer() const override { return inner_->peer(); }
  Address local() const override { return inner_->local(); }

 private:
  std::unique_ptr<Connection> inner_;
  std::shared_ptr<test::PipeLane> out_;
  const std::size_t& takes_;
};

struct Transfer {
  std::optional<Status> sent, received;
  ByteVector bytes;
};

}  // namespace

TEST_CASE("both ends learn the other's identity and share a channel binding that is unique to the connection") {
  TwoEnds world, other;
  world.open();
  other.open();
  EXPECT_EQ(world.client->peer_id(), world.bob.id());
  EXPECT_EQ(world.server->peer_id(), world.alice.id());
  EXPECT_EQ(world.client->channel_binding(), world.server->channel_binding());
  EXPECT_NE(world.client->channel_binding(), other.client->channel_binding());
}

TEST_CASE("a client without an id is accepted and has none") {
  TwoEnds world;
  TlsContext anonymous = TlsContext::anonymous();
  world.open(world.bob.id(), &anonymous);
  REQUIRE(world.server_done);
  CAPTURE(world.server_done->ok() ? "" : world.server_done->error().to_string());
  CAPTURE(world.client_done->ok() ? "" : world.client_done->error().to_string());
  REQUIRE(world.server_done->ok());
  REQUIRE(world.client_done->ok());
  EXPECT(!world.server->peer_id());
}

TEST_CASE("an unexpected peer is refused, and both sides learn why") {
  TwoEnds world;
  NodeId expected = identity_from(3).id();
  world.open(expected);
  REQUIRE(world.client_done);
  REQUIRE(world.client_done->is(Code::unauthenticated));
  EXPECT_EQ(world.client_done->error().message(),
            "the peer is " + world.bob.id().short_hex() + ", expected " + expected.short_hex());
  REQUIRE(world.server_done);
  REQUIRE(world.server_done->is(Code::unauthenticated));
  EXPECT(world.server_done->error().message().contains("certificate"));
}

TEST_CASE("data written in any pieces arrives completely and in order, however the reads are split") {
  for (std::size_t piece : {1u, 7u, 1'000u, 16'383u, 16'384u, 16'385u, 40'000u, 700'000u, 3'000'000u}) {
    TwoEnds world;
    FixedRandom dice(piece);
    if (piece % 2 == 1) world.pipe.to_server->split = [&dice](std::size_t size) { return dice.below(size) + 1; };
    if (piece > 20'000) world.pipe.to_server->capacity = 50'000;
    world.open();
    ByteVector bytes = random_bytes(piece == 1 ? 20'000 : 1'500'000, piece);
    Transfer there;
    world.group.spawn(TwoEnds::send(*world.client, bytes, piece, there.sent));
    world.group.spawn(TwoEnds::receive(*world.server, bytes.size(), there.bytes, there.received));
    world.run();
    REQUIRE(there.sent);
    EXPECT(there.sent->ok());
    REQUIRE(there.received);
    EXPECT(there.received->ok());
    EXPECT(equal(there.bytes, bytes));
  }
}

TEST_CASE("data passed to write_now arrives once and completely, however much of it the connection accepts") {
  TwoEnds world;
  std::size_t takes = 0;
  world.pipe.client = std::make_unique<EagerEnd>(std::move(world.pipe.client), world.pipe.to_server, takes);
  world.pipe.to_server->capacity = SIZE_MAX;
  world.open();
  world.client->renew_keys_after(5);
  REQUIRE(world.client->writes_now());
  ByteVector all;
  Transfer there;
  FixedRandom dice(1);
  for (std::size_t round = 0; round < 200; ++round) {
    ByteVector bytes = random_bytes(1 + dice.below(round % 25 == 24 ? 600'000 : 300), round);
    all.insert(all.end(), bytes.begin(), bytes.end());
    std::array<ByteView, 3> pieces = {ByteView(bytes).first(bytes.size() / 2), ByteView(),
                                      ByteView(bytes).subspan(bytes.size() / 2)};
    takes = dice.below(2) == 0 ? SIZE_MAX : dice.below(bytes.size() + 30);
    std::size_t written = world.client->write_now(pieces);
    REQUIRE(written <= bytes.size());
    if (written == bytes.size()) continue;
    // Nothing more is accepted until write() has sent the rest.
    EXPECT_EQ(world.client->write_now(pieces), 0);
    std::optional<Status> sent;
    ByteVector rest(bytes.begin() + static_cast<std::ptrdiff_t>(written), bytes.end());
    world.group.spawn(TwoEnds::send(*world.client, rest, 100, sent));
    world.run();
    REQUIRE(sent);
    REQUIRE(sent->ok());
  }
  world.group.spawn(TwoEnds::receive(*world.server, all.size(), there.bytes, there.received));
  world.run();
  EXPECT(equal(there.bytes, all));
}

TEST_CASE("both directions work at the same time, with repeated key updates") {
  TwoEnds world;
  world.pipe.to_server->capacity = world.pipe.to_client->capacity = 30'000;
  world.open();
  world.client->renew_keys_after(3);
  world.server->renew_keys_after(5);
  ByteVector up = random_bytes(2'000'000, 1), down = random_bytes(1'000'000, 2);
  Transfer there, back;
  world.group.spawn(TwoEnds::send(*world.client, up, 50'000, there.sent));
  world.group.spawn(TwoEnds::send(*world.server, down, 11'000, back.sent));
  world.group.spawn(TwoEnds::receive(*world.server, up.size(), there.bytes, there.received));
  world.group.spawn(TwoEnds::receive(*world.client, down.size(), back.bytes, back.received));
  world.run();
  EXPECT(equal(there.bytes, up));
  EXPECT(equal(back.bytes, down));
}

TEST_CASE("a finished stream ends, a broken one is closed, and both deliver earlier data") {
  for (bool finished : {true, false}) {
    TwoEnds world;
    world.open();
    Transfer there;
    world.group.spawn(TwoEnds::send(*world.client, random_bytes(1000, 1), 1000, there.sent));
    if (finished) world.group.spawn(TwoEnds::finish(*world.client));
    world.run();
    world.client->close();
    world.group.spawn(TwoEnds::receive(*world.server, 2000, there.bytes, there.received));
    world.run();
    EXPECT_EQ(there.bytes.size(), 1000);
    REQUIRE(there.received);
    EXPECT(there.received->is(finished ? Code::end_of_stream : Code::closed));
    // It stays in this state.
    world.group.spawn(TwoEnds::receive(*world.server, 2000, there.bytes, there.received));
    world.run();
    EXPECT(there.received->is(finished ? Code::end_of_stream : Code::closed));
    EXPECT(there.bytes.empty());
  }
}

TEST_CASE("a byte changed in transit is detected, and nothing after it is delivered") {
  for (std::size_t offset : {0u, 3u, 4u, 5u, 100u, 1020u}) {
    TwoEnds world;
    world.open();
    std::size_t start = world.client->local().port + 0u;
    start = 0;
    auto lane = world.pipe.to_server;
    start = lane->written;
    lane->tamper = [start, offset](std::size_t at, std::uint8_t& byte) {
      if (at == start + offset) byte ^= 1;
    };
    Transfer there;
    world.group.spawn(TwoEnds::send(*world.client, random_bytes(1000, 1), 1000, there.sent));
    world.group.spawn(TwoEnds::receive(*world.server, 1, there.bytes, there.received));
    world.run();
    world.client->close();
    world.run();
    REQUIRE(there.received);
    EXPECT(!there.received->ok());
    EXPECT(there.bytes.empty());
  }
}

TEST_CASE("no part of a modified record is delivered, whatever arrived with it and however it is read") {
  for (std::size_t read_size = 1; read_size <= 150; ++read_size) {
    TwoEnds world;
    world.open();
    ByteVector good = random_bytes(50, 1), changed = random_bytes(60, 2);
    Transfer first, second;
    world.group.spawn(TwoEnds::send(*world.client, good, 50, first.sent));
    world.run();
    std::size_t start = world.pipe.to_server->written;
    world.pipe.to_server->tamper = [start](std::size_t at, std::uint8_t& byte) {
      if (at == start + kTlsHeader + 59) byte ^= 1;
    };
    world.group.spawn(TwoEnds::send(*world.client, changed, 60, second.sent));
    world.run();
    auto read = [](TlsStream& stream, std::size_t size, ByteVector& all, ByteVector& last,
                   int& failures) -> Task<void> {
      for (int i = 0; i < 200 && failures < 3; ++i) {
        last.assign(size, 0);
        auto count = co_await stream.read_some(last);
        if (!count.ok()) {
          EXPECT(count.is(Code::bad_message));
          ++failures;
          continue;
        }
        all.insert(all.end(), last.begin(), last.begin() + static_cast<std::ptrdiff_t>(*count));
      }
    };
    ByteVector all, last;
    int failures = 0;
    world.group.spawn(read(*world.server, read_size, all, last, failures));
    world.run();
    EXPECT_EQ(failures, 3);
    EXPECT(equal(all, good));
    // Not even the part of the buffer that the reader must not use.
    if (read_size >= 8)
      EXPECT(std::search(last.begin(), last.end(), changed.begin(), changed.begin() + 8) == last.end());
  }
}

TEST_CASE("a byte changed anywhere in the handshake never leads to a working connection") {
  TwoEnds measured;
  measured.open();
  std::size_t up = measured.pipe.to_server->written, down = measured.pipe.to_client->written;
  for (std::size_t at = 0; at < up + down; ++at) {
    TwoEnds world;
    auto lane = at < up ? world.pipe.to_server : world.pipe.to_client;
    std::size_t offset = at < up ? at : at - up;
    lane->tamper = [offset, at](std::size_t position, std::uint8_t& byte) {
      if (position == offset) byte ^= static_cast<std::uint8_t>(1 + at % 255);
    };
    world.open(std::nullopt);
    // An end that still waits has received a longer length; its peer disconnects.
    if (!world.client_done) world.server->close();
    if (!world.server_done) world.client->close();
    world.run();
    REQUIRE(world.client_done);
    REQUIRE(world.server_done);
    bool both = world.client_done->ok() && world.server_done->ok();
    // The record version of the first messages is ignored by all implementations and not authenticated.
    if (!both) continue;
    EXPECT_EQ(world.client->channel_binding(), world.server->channel_binding());
    EXPECT_EQ(world.client->peer_id(), world.bob.id());
    EXPECT_EQ(world.server->peer_id(), world.alice.id());
  }
}

TEST_CASE("a cancelled read loses no data") {
  TwoEnds world;
  world.open();
  Transfer there;
  auto reader = std::make_unique<TaskGroup>(world.loop);
  reader->spawn(TwoEnds::receive(*world.server, 10, there.bytes, there.received));
  world.run();
  reader->cancel();
  world.run();
  REQUIRE(there.received);
  EXPECT(there.received->is(Code::cancelled));
  Transfer again;
  ByteVector bytes = random_bytes(50'000, 9);
  world.group.spawn(TwoEnds::send(*world.client, bytes, 50'000, again.sent));
  world.group.spawn(TwoEnds::receive(*world.server, bytes.size(), again.bytes, again.received));
  world.run();
  EXPECT(equal(again.bytes, bytes));
}

TEST_CASE("after a cancelled write the stream refuses further writes") {
  TwoEnds world;
  world.pipe.to_server->capacity = 20'000;
  world.open();
  Transfer there;
  auto writer = std::make_unique<TaskGroup>(world.loop);
  writer->spawn(TwoEnds::send(*world.client, random_bytes(100'000, 1), 100'000, there.sent));
  world.run();
  EXPECT(!there.sent);
  writer->cancel();
  world.run();
  REQUIRE(there.sent);
  EXPECT(there.sent->is(Code::cancelled));
  Transfer again;
  world.group.spawn(TwoEnds::send(*world.client, random_bytes(10, 1), 10, again.sent));
  world.run();
  REQUIRE(again.sent);
  EXPECT(again.sent->is(Code::closed));
}

TEST_CASE("a peer that does not speak TLS is distinguished from one that refuses") {
  TwoEnds world;
  auto plain = std::move(world.pipe.client);
  world.server = std::make_unique<TlsStream>(world.bob_tls, std::move(world.pipe.server), TlsSide::server);
  world.group.spawn(TwoEnds::shake(*world.server, world.server_done));
  auto talk = [](Connection& connection) -> Task<void> {
    std::string text = "GET / HTTP/1.1\r\nHost: example\r\n\r\n";
    ByteView piece = as_bytes(text);
    Status status = co_await connection.write(std::span<const ByteView>(&piece, 1));
    EXPECT(status.ok());
  };
  world.group.spawn(talk(*plain));
  world.run();
  REQUIRE(world.server_done);
  EXPECT(world.server_done->is(Code::bad_message));
}

TEST_CASE("a certificate that another key has signed, or a chain of certificates, proves no identity") {
  TwoEnds world;
  SSL_CTX* alice = world.alice_tls.handle();
  std::string reason;
  SUBCASE("another key") {
    REQUIRE(X509_sign(SSL_CTX_get0_certificate(alice), world.bob.key(), nullptr) > 0);
    reason = "not self-signed";
  }
  SUBCASE("a chain") {
    REQUIRE(SSL_CTX_ctrl(alice, SSL_CTRL_CHAIN_CERT, 1, SSL_CTX_get0_certificate(world.bob_tls.handle())) == 1);
    reason = "certificate chain";
  }
  world.open(world.bob.id());
  REQUIRE(world.server_done);
  REQUIRE(world.server_done->is(Code::unauthenticated));
  EXPECT(world.server_done->error().message().contains(reason));
  EXPECT(!world.server->peer_id());
}
