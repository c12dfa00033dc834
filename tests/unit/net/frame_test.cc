#include "net/frame.h"

#include <set>

#include "base/hash.h"
#include "base/limits.h"
#include "net/frame_parser.h"
#include "net/limits.h"
#include "net/messages/message_table.h"
#include "net/send_queue.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;

namespace {

FrameHeader request_header(std::uint16_t method = Echo::kInfo.number) {
  FrameHeader header;
  header.kind = Kind::request;
  header.method = method;
  header.request_id = 0x0102030405060708;
  header.deadline_ms = 1500;
  return header;
}

struct FixedAdmission final : Admission {
  bool admit(const FrameHeader&) override { return yes; }
  bool yes = true;
};

ByteVector bytes_of(SendQueue& send_queue) {
  ByteVector bytes;
  SendQueue::Batch batch;
  while (!send_queue.empty()) {
    send_queue.take(batch);
    for (ByteView piece : batch.pieces()) bytes.insert(bytes.end(), piece.begin(), piece.end());
  }
  return bytes;
}

Buffer stripes(std::size_t size) {
  Buffer buffer = Buffer::allocate(size);
  for (std::size_t i = 0; i < size; ++i) buffer.writable()[i] = static_cast<std::uint8_t>(i * 31 + i / 253);
  return buffer;
}

// Passes the bytes in reads of at most `split` bytes and returns the body and payload of every frame.
Result<std::vector<std::pair<ByteVector, ByteVector>>> parse_all(ByteView bytes, std::size_t split,
                                                                 bool admitted = true) {
  FixedAdmission accepting;
  accepting.yes = admitted;
  FrameParser parser(accepting);
  std::vector<std::pair<ByteVector, ByteVector>> frames;
  while (!bytes.empty()) {
    MutableBytes space = parser.free_space();
    std::size_t size = std::min({split, space.size(), bytes.size()});
    std::copy_n(bytes.begin(), size, space.begin());
    bytes = bytes.subspan(size);
    parser.received(size);
    while (true) {
      ASSIGN_OR_RETURN(Frame * frame, parser.next());
      if (!frame) break;
      frames.emplace_back(to_vector(frame->body), to_vector(frame->payload));
    }
  }
  return frames;
}

// Returns the parser's result for a header with one change and a valid checksum.
template <class Change>
Result<FrameHeader> load_changed(Change change) {
  FrameHeader header = request_header();
  change(header);
  std::array<std::uint8_t, kFrameHeaderSize> bytes;
  store_header(header, bytes.data());
  return load_header(bytes.data());
}

}  // namespace

TEST_CASE("a frame has exactly the specified bytes") {
  SendQueue send_queue;
  EchoRequest request;
  request.data = to_vector(as_bytes("moon"));
  FrameHeader header = request_header();
  header.flags = kFlagPayloadChecksum;
  REQUIRE(send_queue.add(Priority::normal, header, request, 100, Buffer::copy_of(as_bytes("dust"))).ok());
  // clang-format off
  const std::string expected =
      "56584e46"          // magic
      "02" "01"           // version, kind
      "0200"              // method
      "0100" "0000"       // flags, reserved
      "dc050000"          // deadline
      "0807060504030201"  // request id
      "08000000"          // length of the body
      "04000000"          // length of the payload
      "bc192cfbb9c96ef5"  // sum of the body
      "a172334d56428bcd"  // sum of the payload
      "6d8bf895a863dc3b"  // sum of the header
      "04000000" "6d6f6f6e"
      "64757374";
  // clang-format on
  EXPECT_EQ(to_hex(bytes_of(send_queue)), expected);
}

TEST_CASE("every flipped bit of a header is detected") {
  std::array<std::uint8_t, kFrameHeaderSize> bytes;
  store_header(request_header(), bytes.data());
  REQUIRE(load_header(bytes.data()).ok());
  for (std::size_t bit = 0; bit < 8 * kFrameHeaderSize; ++bit) {
    auto mask = static_cast<std::uint8_t>(1 << bit % 8);
    bytes[bit / 8] ^= mask;
    EXPECT(!load_header(bytes.data()).ok());
    bytes[bit / 8] ^= mask;
  }
}

TEST_CASE("headers with valid checksums but invalid fields are refused") {
  EXPECT(load_changed([](FrameHeader&) {}).ok());
  EXPECT(load_changed([](FrameHeader& h) { h.magic ^= 1; }).is(Code::bad_message));
  EXPECT(load_changed([](FrameHeader& h) { h.version = kVersion + 1; }).is(Code::unsupported_version));
  EXPECT(load_changed([](FrameHeader& h) { h.version = 0; }).is(Code::unsupported_version));
  EXPECT(load_changed([](FrameHeader& h) { h.kind = Kind(0); }).is(Code::bad_message));
  EXPECT(load_changed([](FrameHeader& h) { h.kind = Kind(kKindMax + 1); }).is(Code::bad_message));
  EXPECT(load_changed([](FrameHeader& h) { h.method = 1000; }).ok());
  EXPECT(load_changed([](FrameHeader& h) { h.method = 0xffff; }).ok());
  EXPECT(load_changed([](FrameHeader& h) { h.method = 1000, h.body_length = kFrameBodyMax + 1; }).is(Code::too_large));
  EXPECT(load_changed([](FrameHeader& h) { h.flags = 4; }).is(Code::bad_message));
  EXPECT(load_changed([](FrameHeader& h) { h.flags = kFlagPartition; }).ok());
  EXPECT(load_changed([](FrameHeader& h) {
           h.kind = Kind::response, h.deadline_ms = 0, h.flags = kFlagPartition;
         }).is(Code::bad_message));
  EXPECT(load_changed([](FrameHeader& h) { h.payer = 1; }).ok());
  EXPECT(load_changed([](FrameHeader& h) {
           h.kind = Kind::response, h.deadline_ms = 0, h.payer = 1;
         }).is(Code::bad_message));
  EXPECT(load_changed([](FrameHeader& h) { h.request_id = kNoticeId; }).ok());
  EXPECT(load_changed([](FrameHeader& h) { h.request_id = 0, h.kind = Kind::cancel; }).is(Code::bad_message));
  EXPECT(load_changed([](FrameHeader& h) { h.body_length = Echo::kInfo.body_max + 1; }).is(Code::too_large));
  EXPECT(load_changed([](FrameHeader& h) { h.payload_length = 0xffffffff; }).is(Code::too_large));
  EXPECT(load_changed([](FrameHeader& h) { h.payload_length = 1; }).is(Code::bad_message));  // without its checksum
  EXPECT(load_changed([](FrameHeader& h) { h.flags = kFlagPayloadChecksum; }).is(Code::bad_message));
  EXPECT(load_changed([](FrameHeader& h) { h.payload_checksum = 1; }).is(Code::bad_message));
  auto as = [](Kind kind, auto change) {
    return load_changed([kind, change](FrameHeader& h) {
      h.kind = kind;
      h.deadline_ms = 0;
      change(h);
    });
  };
  auto nothing = [](FrameHeader&) {};
  auto no_method = [](FrameHeader& h) { h.method = 0; };
  EXPECT(as(Kind::response, nothing).ok());
  EXPECT(as(Kind::response, [](FrameHeader& h) { h.deadline_ms = 1; }).is(Code::bad_message));
  EXPECT(as(Kind::error, nothing).ok());
  EXPECT(as(Kind::error, [](FrameHeader& h) { h.body_length = kErrorBodyMax + 1; }).is(Code::too_large));
  EXPECT(as(Kind::error, [](FrameHeader& h) { h.payload_length = 1; }).is(Code::bad_message));
  EXPECT(as(Kind::error, no_method).is(Code::bad_message));
  EXPECT(as(Kind::cancel, no_method).ok());
  EXPECT(as(Kind::cancel, nothing).is(Code::bad_message));
  EXPECT(as(Kind::ping, no_method).ok());
  EXPECT(as(Kind::pong, no_method).ok());
  EXPECT(as(Kind::ping, [](FrameHeader& h) { h.method = 0, h.body_length = 1; }).is(Code::bad_message));
  EXPECT(as(Kind::goodbye, no_method).is(Code::bad_message));
  EXPECT(as(Kind::goodbye, [](FrameHeader& h) { h.method = 0, h.request_id = 0; }).ok());
}

TEST_CASE("the checksum of a large payload covers each byte and the order of its blocks") {
  Buffer payload = Buffer::allocate(2 * kChunkCheckBlock + 1);
  const MutableBytes bytes = payload.writable();
  std::ranges::fill(bytes, 0);
  bytes[1] = 1;
  std::set<std::uint64_t> checksums = {payload_checksum(payload)};
  std::swap(bytes[1], bytes[kChunkCheckBlock + 1]);
  EXPECT(checksums.insert(payload_checksum(payload)).second);
  for (const std::size_t at : {std::size_t(0), kChunkCheckBlock, 2 * kChunkCheckBlock}) {
    payload.keep_block_checksums();
    payload.writable()[at] ^= 2;
    EXPECT(checksums.insert(payload_checksum(payload)).second);
  }
  payload.keep_block_checksums();
  EXPECT(checksums.contains(payload_checksum(payload)));
  const Buffer part = payload.slice(1, 2 * kChunkCheckBlock);
  EXPECT_EQ(payload_checksum(part), payload_checksum(Buffer::copy_of(part)));
}

TEST_CASE("frames are parsed completely and in order, however the reads are split") {
  std::vector<std::pair<ByteVector, ByteVector>> sent;
  SendQueue send_queue;
  for (std::size_t size : {0, 1, 3, 100, 1000, 5000, 60000}) {
    for (std::size_t payload_size : {0, 1, 70, 5000, 100000}) {
      EchoRequest request;
      request.data = to_vector(stripes(size));
      Buffer payload = stripes(payload_size);
      FrameHeader header = request_header();
      if (payload_size > 0) header.flags = kFlagPayloadChecksum;
      sent.emplace_back(encode(request), to_vector(payload));
      REQUIRE(send_queue.add(Priority::normal, header, request, Echo::kInfo.body_max, std::move(payload)).ok());
    }
  }
  ByteVector bytes = bytes_of(send_queue);
  for (std::size_t split : {13, 56, 57, 64, 1000, 1024, 4096, 65536, 1000000}) {
    auto frames = parse_all(bytes, split);
    REQUIRE(frames.ok());
    EXPECT(*frames == sent);
  }
  auto refused = parse_all(bytes, 999, false);
  REQUIRE(refused.ok());
  REQUIRE(refused->size() == sent.size());
  for (std::size_t i = 0; i < sent.size(); ++i) {
    EXPECT((*refused)[i].first.empty());
    EXPECT((*refused)[i].second.empty());
  }
}

TEST_CASE("a corrupted body or payload is detected") {
  SendQueue send_queue;
  EchoRequest request;
  request.data.resize(50);
  FrameHeader header = request_header();
  header.flags = kFlagPayloadChecksum;
  REQUIRE(send_queue.add(Priority::normal, header, request, 100, stripes(200)).ok());
  ByteVector bytes = bytes_of(send_queue);
  REQUIRE(parse_all(bytes, 64).ok());
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    bytes[at] ^= 0x10;
    EXPECT(!parse_all(bytes, 64).ok());
    bytes[at] ^= 0x10;
  }
}

TEST_CASE("a payload with its own checksums has none in the frame") {
  SendQueue send_queue;
  EchoBulkRequest request;
  REQUIRE(send_queue.add(Priority::bulk, request_header(EchoBulk::kInfo.number), request, 100, stripes(200)).ok());
  auto frames = parse_all(bytes_of(send_queue), 64);
  REQUIRE(frames.ok());
  EXPECT((*frames)[0].second == to_vector(stripes(200)));
}

TEST_CASE("a refused payload allocates nothing, and an idle connection little memory") {
  FixedAdmission refusing;
  refusing.yes = false;
  FrameParser parser(refusing);
  std::array<std::uint8_t, kFrameHeaderSize> bytes;
  FrameHeader header = request_header(EchoBulk::kInfo.number);
  header.payload_length = static_cast<std::uint32_t>(kPayloadMax);
  store_header(header, bytes.data());
  std::memcpy(parser.free_space().data(), bytes.data(), bytes.size());
  parser.received(bytes.size());
  auto frame = parser.next();
  REQUIRE(frame.ok());
  REQUIRE(*frame);
  EXPECT((*frame)->refused);
  EXPECT_LE(parser.memory(), kReceiveBufferMin);
}

namespace {
constexpr std::uint16_t kLargeBody = CompareMembers::kInfo.number;
static_assert(CompareMembers::kInfo.body_max == kFrameBodyMax);

ByteVector frame_of(std::uint16_t method, std::size_t body, std::uint64_t id) {
  SendQueue send_queue;
  EchoRequest request;
  request.data.resize(body - 4);
  FrameHeader header = request_header(method);
  header.request_id = id;
  REQUIRE(send_queue.add(Priority::normal, header, request, body, Buffer()).ok());
  return bytes_of(send_queue);
}

// Returns the maximum memory used.
std::size_t feed(FrameParser& parser, ByteView bytes, std::vector<std::uint64_t>& ids) {
  std::size_t most = 0;
  while (!bytes.empty()) {
    MutableBytes space = parser.free_space();
    std::size_t size = std::min(space.size(), bytes.size());
    std::copy_n(bytes.begin(), size, space.begin());
    bytes = bytes.subspan(size);
    parser.received(size);
    while (true) {
      auto frame = parser.next();
      REQUIRE(frame.ok());
      if (!*frame) break;
      ids.push_back((*frame)->header.request_id);
      if ((*frame)->refused) EXPECT((*frame)->body.empty());
    }
    most = std::max(most, parser.memory());
  }
  return most;
}
}  // namespace

TEST_CASE("the body of a refused frame is skipped without being stored, and the next frame is found") {
  FixedAdmission refusing;
  FrameParser parser(refusing);
  std::vector<std::uint64_t> ids;
  refusing.yes = false;
  ByteVector large = frame_of(kLargeBody, kFrameBodyMax, 1);
  EXPECT_LE(feed(parser, ByteView(large).first(large.size() - 1), ids), kReceiveBuffer);
  EXPECT_EQ(parser.under_way(), large.size());
  EXPECT_EQ(parser.ended(), 0);
  feed(parser, ByteView(large).last(1), ids);
  EXPECT_EQ(parser.under_way(), 0);
  EXPECT_EQ(parser.ended(), 1);
  refusing.yes = true;
  feed(parser, frame_of(Echo::kInfo.number, 100, 2), ids);
  EXPECT(ids == std::vector<std::uint64_t>({1, 2}));
  EXPECT_EQ(parser.ended(), 2);
}

TEST_CASE("the memory for a large body is freed with its frame, whatever follows it") {
  FixedAdmission accepting;
  FrameParser parser(accepting);
  std::vector<std::uint64_t> ids;
  ByteVector large = frame_of(kLargeBody, kFrameBodyMax, 1), next = frame_of(Echo::kInfo.number, 100, 2);
  feed(parser, large, ids);
  parser.release();
  EXPECT_LE(parser.memory(), kReceiveBuffer);
  // A partial frame occupies only the memory it needs.
  feed(parser, ByteView(next).first(30), ids);
  EXPECT_EQ(parser.under_way(), kFrameHeaderSize);
  parser.shrink();
  feed(parser, ByteView(next).subspan(30, 50), ids);
  EXPECT_LE(parser.memory(), kReceiveBufferMin);
  EXPECT_EQ(parser.under_way(), next.size());
  feed(parser, ByteView(next).subspan(80), ids);
  EXPECT_EQ(parser.under_way(), 0);
  EXPECT(ids == std::vector<std::uint64_t>({1, 2}));
}

TEST_CASE("freeing memory in the middle of a frame does not change it") {
  SendQueue send_queue;
  EchoRequest request;
  request.data = to_vector(stripes(700));
  FrameHeader header = request_header();
  header.flags = kFlagPayloadChecksum;
  REQUIRE(send_queue.add(Priority::normal, header, request, 1000, stripes(5000)).ok());
  ByteVector bytes = bytes_of(send_queue);
  FixedAdmission accepting;
  FrameParser parser(accepting);
  int frames = 0;
  for (int round = 0; round < 3; ++round) {
    for (std::size_t at = 0; at < bytes.size();) {
      parser.shrink();
      MutableBytes space = parser.free_space();
      std::size_t size = std::min({space.size(), bytes.size() - at, std::size_t(37)});
      std::copy_n(bytes.begin() + static_cast<std::ptrdiff_t>(at), size, space.begin());
      at += size;
      parser.received(size);
      auto frame = parser.next();
      REQUIRE(frame.ok());
      if (!*frame) continue;
      ++frames;
      EXPECT(equal((*frame)->payload, stripes(5000)));
      EXPECT(equal((*frame)->body.subspan(4), stripes(700)));
    }
  }
  EXPECT_EQ(frames, 3);
}

TEST_CASE("the buffer grows under load and shrinks again") {
  FixedAdmission accepting;
  FrameParser parser(accepting);
  SendQueue send_queue;
  EchoRequest request;
  request.data.resize(100);
  for (int i = 0; i < 10000; ++i)
    REQUIRE(send_queue.add(Priority::normal, request_header(), request, 200, Buffer()).ok());
  ByteVector bytes = bytes_of(send_queue);
  ByteView rest = bytes;
  while (!rest.empty()) {
    MutableBytes space = parser.free_space();
    std::size_t size = std::min(space.size(), rest.size());
    std::copy_n(rest.begin(), size, space.begin());
    rest = rest.subspan(size);
    parser.received(size);
    while (*parser.next()) {
    }
  }
  EXPECT_EQ(parser.memory(), kReceiveBuffer);
  parser.shrink();
  EXPECT_EQ(parser.memory(), kReceiveBuffer);  // the buffer that was handed out must stay valid
  parser.free_space();
  EXPECT_EQ(parser.memory(), kReceiveBufferMin);
}

TEST_CASE("frames that arrive one at a time use the memory of one, for any duration") {
  FixedAdmission accepting;
  FrameParser parser(accepting);
  std::vector<std::uint64_t> ids;
  ByteVector one = frame_of(kLargeBody, 12'000, 1), slightly_larger = frame_of(kLargeBody, 12'100, 2);
  for (int round = 0; round < 20; ++round) {
    feed(parser, one, ids);
    feed(parser, slightly_larger, ids);
  }
  EXPECT_EQ(ids.size(), 40);
  EXPECT_EQ(parser.memory(), slightly_larger.size());
}

TEST_CASE("memory used for a burst of writes is freed afterwards") {
  SendQueue send_queue;
  SendQueue::Batch batch;
  EchoRequest request;
  request.data.resize(10'000);
  for (int i = 0; i < 20; ++i)
    REQUIRE(send_queue.add(Priority::normal, request_header(), request, 20'000, Buffer()).ok());
  send_queue.take(batch);
  send_queue.clear(batch);
  EXPECT_GT(send_queue.spare_memory(), 60'000);
  send_queue.shrink();
  EXPECT_EQ(send_queue.spare_memory(), 0);
}

TEST_CASE("urgent frames are sent first, but every priority makes progress") {
  SendQueue send_queue;
  EchoRequest request;
  request.data.resize(1000);
  auto add = [&](Priority priority, std::uint64_t id, std::size_t count) {
    FrameHeader header = request_header();
    header.request_id = id;
    for (std::size_t i = 0; i < count; ++i) REQUIRE(send_queue.add(priority, header, request, 2000, Buffer()).ok());
  };
  add(Priority::bulk, 3, 3000);
  add(Priority::normal, 2, 3000);
  add(Priority::control, 1, 10);
  SendQueue::Batch batch;
  send_queue.take(batch);
  auto frame_id = [](ByteView piece) { return load_header(piece.data())->request_id; };
  EXPECT_EQ(frame_id(batch.pieces().front()), 1);
  EXPECT_EQ(frame_id(batch.pieces().back()), 3);
  EXPECT_LE(batch.bytes(), kWriteBatch + 2 * kSegmentSize + 4000);
  EXPECT_GE(batch.bytes(), kWriteBatch);
}

TEST_CASE("a body above its limit is not sent, and earlier frames still are") {
  SendQueue send_queue;
  EchoRequest request;
  REQUIRE(send_queue.add(Priority::normal, request_header(), request, 100, Buffer()).ok());
  request.data.resize(200);
  EXPECT(send_queue.add(Priority::normal, request_header(), request, 100, Buffer()).is(Code::too_large));
  EXPECT_EQ(bytes_of(send_queue).size(), kFrameHeaderSize + 4);
}

TEST_CASE("cancelled requests are not sent, responses are") {
  SendQueue send_queue;
  EchoRequest request;
  for (std::uint64_t id = 1; id <= 10; ++id) {
    FrameHeader header = request_header();
    header.request_id = id;
    if (id % 2 == 0) {
      header.kind = Kind::response;
      header.deadline_ms = 0;
    }
    if (id % 3 == 0) header.flags = kFlagPayloadChecksum;
    REQUIRE(send_queue.add(Priority::normal, header, request, 100, id % 3 == 0 ? stripes(50) : Buffer()).ok());
  }
  EXPECT(send_queue.drop_requests() == std::vector<std::uint64_t>({1, 3, 5, 7, 9}));
  // They are no longer queued.
  for (std::uint64_t id = 1; id <= 11; ++id) EXPECT(!send_queue.drop_request(Priority::normal, id));
  ByteVector bytes = bytes_of(send_queue);
  EXPECT_EQ(bytes.size(), 5 * (kFrameHeaderSize + 4) + 50);
  EXPECT(parse_all(bytes, 1000).ok());
}

TEST_CASE("an error keeps its reason on the network, and its code if the reason is unknown") {
  ByteVector bytes = encode(ErrorBody(Error(Code::no_space, Reason::quota_exceeded, "x")));
  EXPECT_EQ(to_hex(bytes), "1c01000000000100000078");
  EXPECT(decode<ErrorBody>(bytes)->to_error().is(Reason::quota_exceeded));
  bytes[1] = 0xff;
  EXPECT(decode<ErrorBody>(bytes)->to_error().is(Code::no_space));
}
