// With real sockets and threads, so that the thread sanitizer sees them.
#include "net/large_transfers.h"

#include <thread>

#include "base/hash.h"
#include "base/task_group.h"
#include "net/messages/basic.h"
#include "net/tls_stream.h"
#include "tests/unit/base/real_world.h"
#include "tests/unit/net/fixed_random.h"

using namespace vnetfs;
using namespace vnetfs::net;

namespace {

// Counts the bytes that other threads than that of the loop move.
class CountedEnd final : public Connection {
 public:
  explicit CountedEnd(std::unique_ptr<Connection> inner) : inner_(std::move(inner)) {}
  Task<Result<std::size_t>> read_some(MutableBytes into) override { return inner_->read_some(into); }
  Task<Status> write(std::span<const ByteView> pieces) override { return inner_->write(pieces); }
  std::size_t read_now(MutableBytes into) override {
    return into.size() <= late_bytes ? 0 : count(read_apart, inner_->read_now(into.first(into.size() - late_bytes)));
  }
  std::size_t write_now(std::span<const ByteView> pieces) override {
    return count(written_apart, inner_->write_now(pieces));
  }
  Pool* transfer_threads() const override { return inner_->transfer_threads(); }
  void close() override { inner_->close(); }
  Address peer() const override { return inner_->peer(); }
  Address local() const override { return inner_->local(); }

  std::size_t read_apart = 0, written_apart = 0;
  std::size_t late_bytes = 0;  // at the end of each payload: only the loop gets them

 private:
  std::size_t count(std::size_t& sum, std::size_t bytes) const {
    if (std::this_thread::get_id() != loop_thread_) sum += bytes;
    return bytes;
  }

  const std::unique_ptr<Connection> inner_;
  const std::thread::id loop_thread_ = std::this_thread::get_id();
};

using SocketEnds = std::array<std::unique_ptr<Connection>, 2>;

Task<void> shake_hands(TlsStream& stream) {
  const Status shaken = co_await stream.handshake();
  EXPECT(shaken.ok());
  stream.renew_keys_after(100);
}

Task<SocketEnds> connect_sockets(Env& env, bool encrypted) {
  const auto listener = env.network().listen(*Address::parse("127.0.0.1:0"));
  REQUIRE(listener.ok());
  auto client = co_await env.network().connect((*listener)->local());
  auto server = co_await (*listener)->accept();
  REQUIRE((client.ok() && server.ok()));
  SocketEnds ends = {std::move(*client), std::move(*server)};
  if (!encrypted) co_return ends;
  const TlsContext context(Identity::generate(env.random()));
  TaskGroup handshakes(env.loop());
  for (const TlsSide side : {TlsSide::client, TlsSide::server}) {
    std::unique_ptr<Connection>& end = ends[static_cast<std::size_t>(side)];
    auto stream = std::make_unique<TlsStream>(context, std::move(end), side);
    handshakes.spawn(shake_hands(*stream));
    end = std::move(stream);
  }
  co_await handshakes.join();
  co_return ends;
}

// Sizes around the limit for other threads, and beyond what a socket takes at once.
std::vector<Buffer> mixed_payloads() {
  std::vector<Buffer> payloads;
  for (const std::size_t size : {4 * kMiB + 64, std::size_t(1), 256 * kKiB, 300 * kKiB + 7, 8 * kMiB, 70 * kKiB, kMiB})
    payloads.push_back(Buffer::copy_of(test::random_bytes(size, size)));
  return payloads;
}

Task<void> send_payloads(Connection& to, const std::vector<Buffer>& payloads, std::size_t rounds, Status& status) {
  const FrameHeader header{
      .kind = Kind::response, .method = Echo::kInfo.number, .flags = kFlagPayloadChecksum, .request_id = 1};
  SendQueue queue;
  SendQueue::Batch batch;
  for (std::size_t round = 0; round < rounds && status.ok(); ++round) {
    for (const Buffer& payload : payloads) REQUIRE(queue.add(Priority::bulk, header, round, kKiB, payload).ok());
    while (!queue.empty() && status.ok()) {
      queue.take(batch);
      status = co_await write_batch(to, batch);
    }
  }
}

struct AdmitAll final : Admission {
  bool admit(const FrameHeader&) override { return true; }
};

// Reads `frames` frames, whose payloads repeat those that are expected.
Task<Status> receive_payloads(Connection& from, const std::vector<Buffer>& expected, std::size_t frames) {
  AdmitAll admission;
  FrameParser parser(admission);
  for (std::size_t received = 0; received < frames;) {
    const Result<Frame*> next = parser.next();
    CHECK(next.ok());
    if (const Frame* frame = *next) {
      EXPECT(equal(frame->payload, expected[received++ % expected.size()]));
      continue;
    }
    CO_ASSIGN_OR_RETURN(const std::size_t size, co_await read_into(from, parser.free_space(), parser));
    parser.received(size);
  }
  co_return Status();
}

Task<void> keep_status(Task<Status> task, Status& status) { status = co_await std::move(task); }

template <bool kEncrypted>
Task<void> exchange_payloads(Env& env) {
  SocketEnds sockets = co_await connect_sockets(env, kEncrypted);
  std::array<CountedEnd, 2> ends = {CountedEnd(std::move(sockets[0])), CountedEnd(std::move(sockets[1]))};
  const std::vector<Buffer> payloads = mixed_payloads();
  std::array<Status, 2> sent, received;
  TaskGroup group(env.loop());
  for (std::size_t i = 0; i < ends.size(); ++i) {
    group.spawn(send_payloads(ends[i], payloads, 2, sent[i]));
    group.spawn(keep_status(receive_payloads(ends[i], payloads, 2 * payloads.size()), received[i]));
  }
  co_await group.join();
  for (std::size_t i = 0; i < ends.size(); ++i) {
    EXPECT((sent[i].ok() && received[i].ok()));
    // Of 27 MiB. The loop writes at most the last 256 KiB of a batch; what it reads depends on the timing.
    EXPECT(ends[i].written_apart > 24 * kMiB);
    EXPECT(ends[i].read_apart > 0);
  }
}

Task<void> receive_late_end(Env& env) {
  SocketEnds sockets = co_await connect_sockets(env, false);
  CountedEnd end(std::move(sockets[1]));
  end.late_bytes = 100;
  const std::vector<Buffer> payloads(1, Buffer::copy_of(test::random_bytes(4 * kMiB, 1)));
  Status sent;
  TaskGroup group(env.loop());
  group.spawn(send_payloads(*sockets[0], payloads, 1, sent));
  AdmitAll admission;
  FrameParser parser(admission);
  for (bool complete = false; !complete;) {
    const auto size = co_await read_into(end, parser.free_space(), parser);
    parser.received(size.value());
    const std::uint64_t before = hashed_bytes().xxh3;
    complete = parser.next().value() != nullptr;
    EXPECT_LT(hashed_bytes().xxh3 - before, 64 * kKiB);
  }
  co_await group.join();
  EXPECT(sent.ok());
}

template <std::size_t kBodySize>
Task<void> receive_body(Env& env) {
  SocketEnds sockets = co_await connect_sockets(env, false);
  CountedEnd end(std::move(sockets[1]));
  const ByteVector sent = test::random_bytes(kBodySize, 1);
  const std::array<ByteView, 1> pieces = {sent};
  Status written;
  TaskGroup group(env.loop());
  group.spawn(keep_status(sockets[0]->write(pieces), written));
  ByteVector body(kBodySize);
  for (MutableBytes rest = body; !rest.empty();) {
    const auto size = co_await read_body_part(end, rest.first(std::min(rest.size(), 256 * kKiB)), rest.size());
    rest = rest.subspan(size.value());
  }
  co_await group.join();
  EXPECT((written.ok() && body == sent));
  EXPECT_EQ(end.read_apart > 0, kBodySize > kMiB);
}

template <bool kEncrypted>
Task<void> close_during_transfers(Env& env) {
  const std::vector<Buffer> payloads = mixed_payloads();
  for (std::size_t frames = 1; frames <= payloads.size(); ++frames) {
    SocketEnds ends = co_await connect_sockets(env, kEncrypted);
    std::array<Status, 3> endless;
    TaskGroup group(env.loop());
    group.spawn(send_payloads(*ends[0], payloads, SIZE_MAX, endless[0]));
    group.spawn(send_payloads(*ends[1], payloads, SIZE_MAX, endless[1]));
    group.spawn(keep_status(receive_payloads(*ends[0], payloads, SIZE_MAX), endless[2]));
    const Status begun = co_await receive_payloads(*ends[1], payloads, frames);
    EXPECT(begun.ok());
    ends[0]->close();
    co_await group.join();
    for (const Status& status : endless) EXPECT(status.is(Code::closed));
  }
}

}  // namespace

TEST_CASE("other threads move large frames, in both directions at once") {
  in_real_world(exchange_payloads<false>);
  in_real_world(exchange_payloads<true>);
}

TEST_CASE("the loop does not checksum a large frame whose end it has read") { in_real_world(receive_late_end); }

TEST_CASE("other threads read a large HTTP body, but not a small one") {
  in_real_world(receive_body<16 * kMiB>);
  in_real_world(receive_body<kMiB>);
}

TEST_CASE("closing a connection ends the transfers of both ends, also those on other threads") {
  in_real_world(close_during_transfers<false>);
  in_real_world(close_during_transfers<true>);
}
