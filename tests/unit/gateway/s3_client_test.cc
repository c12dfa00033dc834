#include <set>

#include "base/task_group.h"
#include "net/s3/bucket.h"
#include "tests/sim/machine.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

// Answers each request with the next response, and closes the connection.
Task<void> serve_scripted(Listener& listener, std::vector<std::string> responses) {
  ByteVector buffer(4 * kKiB);
  for (const std::string& response : responses) {
    const auto connection = co_await listener.accept();
    if (!connection.ok()) co_return;
    for (std::string request; !request.ends_with("\r\n\r\n");) {
      const Result<std::size_t> got = co_await (*connection)->read_some(buffer);
      request += as_text(ByteView(buffer).first(*got));
    }
    const std::vector<ByteView> pieces(1, as_bytes(response));
    (void)(co_await (*connection)->write(pieces)).ok();
  }
}

Task<Result<Duration>> time_scripted_range(Env& env, std::string host, std::vector<std::string> responses) {
  const auto listener = env.network().listen(Address{"0.0.0.0", 80}).value();
  TaskGroup server(env.loop());
  server.spawn(serve_scripted(*listener, std::move(responses)));
  const auto bucket = s3_client::Bucket::open(env, {"http://" + host, "bucket", "", {"id", "secret"}}, {}).value();
  const Instant begun = env.now();
  const Result<Buffer> bytes = co_await bucket->get_range("key", 2, 4);
  co_await server.stop();
  CO_RETURN_IF_ERROR(bytes);
  EXPECT(as_text(*bytes) == "moon");
  co_return env.now() - begun;
}

// The time for which the client has waited for the bytes 2 to 5.
Result<Duration> scripted_range(std::vector<std::string> responses) {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  return world.run(machine, time_scripted_range, machine.host(), std::move(responses));
}

const std::string kRangeHead = "HTTP/1.1 206 -\r\nContent-Range: bytes 2-5/9\r\nContent-Length: 4\r\n\r\n";

// A store that takes three seconds for a download. The key "small" has one byte.
class SlowStore {
 public:
  SlowStore(Env& env, const std::string& host)
      : env_(env),
        listener_(env.network().listen(Address{"0.0.0.0", 80}).value()),
        bucket_(s3_client::Bucket::open(env, {"http://" + host, "bucket", "", {}}, {}).value()),
        tasks_(env.loop()) {
    tasks_.spawn(accept());
  }

  Task<void> get(std::string key) {
    const std::size_t size = key == "small" ? 1 : content_.size();
    const Result<Buffer> bytes = co_await bucket_->get_range(key, 0, size);
    EXPECT(bytes.ok());
  }
  Task<void> put() {
    const Status stored = co_await bucket_->put("large", content_);
    EXPECT(stored.ok());
  }
  Task<void> stop() { return tasks_.stop(); }

  Duration upload_time = seconds(3);
  std::string connections;  // a letter for the connection of each request

 private:
  Task<void> accept() {
    for (char name = 'a';; ++name) {
      auto connection = co_await listener_->accept();
      if (!connection.ok()) co_return;
      tasks_.spawn(serve(std::move(*connection), name));
    }
  }
  Task<void> serve(std::unique_ptr<Connection> connection, char name) {
    for (Status status; status.ok();) status = co_await respond(*connection, name);
  }
  Task<Status> respond(Connection& connection, char name) {
    ByteVector buffer(64 * kKiB);
    std::string request;
    std::size_t header = std::string::npos;
    while (header == std::string::npos || (request[0] == 'P' && request.size() < header + 4 + content_.size())) {
      CO_ASSIGN_OR_RETURN(const std::size_t got, co_await connection.read_some(buffer));
      header = request.append(as_text(ByteView(buffer).first(got))).find("\r\n\r\n");
    }
    connections += name;
    const Duration time = request[0] == 'P' ? upload_time : seconds(3);
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, time));
    const std::size_t size = request.starts_with("GET /bucket/large") ? content_.size() : 1;
    const std::string head = "HTTP/1.1 200 -\r\nContent-Length: " + std::to_string(size) + "\r\n\r\n";
    const std::vector<ByteView> pieces = {as_bytes(head), ByteView(content_).first(size)};
    co_return co_await connection.write(pieces);
  }

  Env& env_;
  const ByteVector content_ = ByteVector(kChunkSizeDefault);
  const std::unique_ptr<Listener> listener_;
  const std::unique_ptr<s3_client::Bucket> bucket_;
  TaskGroup tasks_;
};

Task<Result<std::string>> connections_of_mixed_requests(Env& env, std::string host) {
  SlowStore store(env, host);
  for (int round = 0; round < 2; ++round) {
    co_await store.put();
    co_await store.get("large");
    co_await store.get("small");
  }
  co_await store.stop();
  co_return store.connections;
}

Task<Result<std::size_t>> connections_of_downloads(Env& env, std::string host, bool uploads) {
  SlowStore store(env, host);
  store.upload_time = seconds(25);
  TaskGroup requests(env.loop());
  if (uploads) requests.spawn(store.put());
  for (int i = 0; i < 6; ++i) requests.spawn(store.get("large"));
  co_await requests.join();
  co_await store.stop();
  co_return std::set<char>(store.connections.begin(), store.connections.end()).size() - (uploads ? 1 : 0);
}

}  // namespace

TEST_CASE("uploads, downloads and small requests to an S3 store each keep their connection") {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  EXPECT_EQ(world.run(machine, connections_of_mixed_requests, machine.host()).value(), "abcabc");
}

TEST_CASE("slow downloads from an S3 store run in pairs, but one at a time beside an upload") {
  for (const bool uploads : {false, true}) {
    sim::World world(1);
    sim::Machine& machine = world.add_machine();
    EXPECT_EQ(world.run(machine, connections_of_downloads, machine.host(), uploads).value(), uploads ? 1U : 2U);
  }
}

TEST_CASE("the S3 client repeats a truncated read, and waits as long as the server asks") {
  const auto waited =
      scripted_range({kRangeHead + "su", "HTTP/1.1 503 -\r\nRetry-After: 20\r\n\r\n", kRangeHead + "moon"});
  EXPECT((waited.ok() && *waited >= seconds(20)));
  EXPECT(scripted_range({}).is(Code::timed_out));
}

TEST_CASE("the S3 client refuses other bytes than it has asked for") {
  for (const char* response : {"HTTP/1.1 200 -\r\n\r\nmoon", "HTTP/1.1 206 -\r\nContent-Range: bytes 0-3/9\r\n\r\nmoon",
                               "HTTP/1.1 206 -\r\nContent-Range: bytes 2-5/9\r\n\r\nmoo",
                               "HTTP/1.1 206 -\r\nContent-Range: bytes 2-5/9\r\n\r\nmoons"})
    EXPECT(scripted_range({response}).is(Code::damaged));
}

TEST_CASE("the S3 client does not take a missing bucket for a missing object") {
  EXPECT(scripted_range({"HTTP/1.1 404 -\r\n\r\n<Code>NoSuchKey</Code>"}).is(Code::not_found));
  EXPECT(scripted_range({"HTTP/1.1 404 -\r\n\r\n<Code>NoSuchBucket</Code>"}).is(Code::bad_config));
}

TEST_CASE("a listing of another store keeps its order, and is refused if it is cut off") {
  const std::string entry = "<Key>p/a+b%2B</Key><LastModified>1970-01-01T00:00:01.25Z</LastModified>";
  const std::string xml =
      "<ListVersionsResult xmlns='x'><IsTruncated>false</IsTruncated><EncodingType>url</EncodingType><DeleteMarker>" +
      entry + "</DeleteMarker><Version>" + entry +
      "<ETag>&#x22;e&quot;</ETag><Size>7</Size></Version></ListVersionsResult>";
  const auto listing = s3_client::read_listing(xml, "p/");
  REQUIRE((listing.ok() && listing->objects.size() == 2));
  const s3_client::ListedObject& last = listing->objects.back();
  EXPECT((listing->objects.front().delete_marker && last.key == "a b+" && last.etag == "e" && last.size == 7));
  EXPECT_EQ(last.modified_ns, 1'250'000'000);
  for (std::size_t size = 0; size < xml.size(); ++size)
    EXPECT(!s3_client::read_listing(xml.substr(0, size), "p/").ok());
  EXPECT(!s3_client::read_listing(xml, "q/").ok());
}
