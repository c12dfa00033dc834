// The public API under many threads, against a running cluster that is disturbed in the meantime: client_threads
// KEY_FILE HOST:PORT…
#define DOCTEST_CONFIG_IMPLEMENT
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <set>
#include <thread>

#include "node/api/vortex/vortex.h"
#include "tests/unit/test.h"

using vortex::Bytes;
using vortex::Client;
using vortex::Code;
using vortex::Error;

namespace {

vortex::ConnectOptions the_cluster;

Client connect() {
  auto client = Client::connect(the_cluster);
  if (!client.ok()) FAIL(client.error().message);
  return std::move(*client);
}

Bytes some_bytes(std::size_t size, std::size_t seed) {
  Bytes bytes(size);
  for (std::size_t i = 0; i < size; ++i) bytes[i] = static_cast<std::byte>((i + seed) * 31 + (i >> 8) * seed);
  return bytes;
}

// Collects the failures of all threads; the main thread reports them.
class Failures {
 public:
  void expect(bool good, const std::string& what) {
    if (good) return;
    std::lock_guard lock(mutex_);
    all_.insert(what);
  }
  template <class T>
  bool expect_ok(const vortex::Result<T>& result, const std::string& what) {
    expect(result.ok(), result.ok() ? what : what + ": " + result.error().message);
    return result.ok();
  }
  ~Failures() {
    for (const std::string& complaint : all_) EXPECT_EQ(complaint, "");
  }

 private:
  std::mutex mutex_;
  std::set<std::string> all_;
};

// Counts calls whose completion is pending. It may be destroyed as soon as wait() returns.
class Answers {
 public:
  void begin() {
    std::lock_guard lock(mutex_);
    ++open_;
  }
  void end() {
    std::lock_guard lock(mutex_);
    if (--open_ == 0) none_open_.notify_all();
  }
  void wait() {
    std::unique_lock lock(mutex_);
    none_open_.wait(lock, [this] { return open_ == 0; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable none_open_;
  int open_ = 0;
};

template <class Body>
void in_threads(unsigned count, Body body) {
  std::vector<std::thread> threads;
  for (unsigned number = 0; number < count; ++number) threads.emplace_back([&body, number] { body(number); });
  for (std::thread& thread : threads) thread.join();
}

// Whether the client is closed or being closed.
bool went(const Error& error) { return error.code == Code::closed || error.code == Code::cancelled; }

vortex::Result<Bytes> read_all(Client& client, const std::string& path) {
  auto reader = client.open_reader(path);
  if (!reader.ok()) return reader.error();
  Bytes all, room(50'000);
  while (true) {
    auto some = reader->read(room);
    if (!some.ok()) return some.error();
    if (*some == 0) return all;
    all.insert(all.end(), room.begin(), room.begin() + static_cast<std::ptrdiff_t>(*some));
  }
}

vortex::Result<vortex::Version> write_all(Client& client, const std::string& path, const Bytes& bytes) {
  auto writer = client.open_writer(path);
  if (!writer.ok()) return writer.error();
  for (std::size_t at = 0; at < bytes.size(); at += 70'001) {
    auto part = std::span(bytes).subspan(at, std::min<std::size_t>(70'001, bytes.size() - at));
    if (auto written = writer->write(part); !written.ok()) return written.error();
  }
  return writer->commit();
}

void use_everything(Client& client, unsigned number, Failures& wrong) {
  constexpr std::size_t kRounds = 12;
  const std::string home = "/shared/" + std::to_string(number);
  Answers answers, fetches;
  wrong.expect_ok(client.make_directory(home, true), "mkdir");
  for (std::size_t round = 0; round < kRounds; ++round) {
    const std::string path = home + "/" + std::to_string(round);
    const Bytes content = some_bytes(round % 4 == 3 ? 2'500'000 : 3000, number * 100 + round);
    if (round % 2 == 0) {
      wrong.expect_ok(client.store(path, content), "store");
    } else {
      wrong.expect_ok(write_all(client, path, content), "write a stream");
    }
    fetches.begin();
    client.fetch_async(path, {}, [&, content](vortex::Result<Bytes> fetched) {
      if (wrong.expect_ok(fetched, "fetch, asynchronous")) wrong.expect(*fetched == content, "fetched wrong bytes");
      fetches.end();
    });
    answers.begin();
    client.store_async(path + ".later", content, {}, [&, path](vortex::Result<vortex::Version> stored) {
      wrong.expect_ok(stored, "store, asynchronous");
      client.stat_async(path + ".later", true, [&](vortex::Result<vortex::FileInfo> info) {
        wrong.expect_ok(info, "stat in a callback");
        answers.end();
      });
    });
    auto streamed = read_all(client, path);
    if (wrong.expect_ok(streamed, "read a stream")) wrong.expect(*streamed == content, "a stream has wrong bytes");
    fetches.wait();  // a fetch that is retried on another node would find the file renamed
    wrong.expect_ok(client.rename(path, path + ".moved"), "rename");
    wrong.expect_ok(client.list(home), "list");
  }
  answers.wait();
  auto removed = client.remove_tree(home);
  if (wrong.expect_ok(removed, "remove")) wrong.expect(*removed > 2 * kRounds, "fewer files than were stored");
}

}  // namespace

TEST_CASE("threads share a client, and each reads what it has stored") {
  Client client = connect();
  Failures wrong;
  in_threads(5, [&](unsigned number) { use_everything(client, number, wrong); });
}

TEST_CASE("streams return a clear error when their client is closed by another thread") {
  REQUIRE(connect().store("/long", some_bytes(20'000'000, 1)).ok());
  for (unsigned round = 0; round < 6; ++round) {
    Failures wrong;
    std::optional<Client> client(connect());
    std::atomic<unsigned> busy = 0;
    auto last_words = [&](const Error& error) { wrong.expect(went(error), "a stream ended with: " + error.message); };
    auto read = [&, reader = client->open_reader("/long")]() mutable {
      Bytes room(1000 << round);
      ++busy;
      while (true) {
        auto some = reader->read(room);
        if (!some.ok()) return last_words(some.error());
        if (*some == 0) return;
      }
    };
    auto write = [&, writer = client->open_writer("/never")]() mutable {
      const Bytes part = some_bytes(1000 << round, 2);
      ++busy;
      while (true)
        if (auto written = writer->write(part); !written.ok()) return last_words(written.error());
    };
    std::thread reader(std::move(read)), writer(std::move(write));
    while (busy < 2) std::this_thread::yield();
    client.reset();
    reader.join();
    writer.join();
  }
  EXPECT(connect().stat("/never").is(Code::not_found));
}

TEST_CASE("streams can be abandoned while data is in transit") {
  Client client = connect();
  REQUIRE(client.store("/left", some_bytes(20'000'000, 1)).ok());
  Failures wrong;
  in_threads(4, [&](unsigned number) {
    Bytes room(1000);
    for (int round = 0; round < 5; ++round) {
      auto reader = client.open_reader("/left");
      if (wrong.expect_ok(reader, "open")) wrong.expect_ok(reader->read(room), "read");
      auto writer = client.open_writer("/half" + std::to_string(number));
      if (wrong.expect_ok(writer, "open to write")) wrong.expect(writer->write(some_bytes(1'500'000, 1)).ok(), "write");
    }
    wrong.expect(client.stat("/half" + std::to_string(number)).is(Code::not_found), "an incomplete file exists");
  });
}

TEST_CASE("every call completes once when its client is closed, including calls made in callbacks") {
  for (int round = 0; round < 8; ++round) {
    std::atomic<int> begun = 0, answered = 0;
    std::optional<Client> client(connect());
    Client* known = &*client;
    std::function<void(vortex::Result<vortex::FileInfo>)> again = [&](const vortex::Result<vortex::FileInfo>& info) {
      if (info.ok()) {
        ++begun;
        known->stat_async("/", true, again);
      }
      ++answered;
    };
    in_threads(4, [&](unsigned number) {
      for (int i = 0; i < 10; ++i) {
        begun += 2;
        known->stat_async("/", true, again);
        known->store_async("/going" + std::to_string(number), some_bytes(i % 5 == 0 ? 100'000 : 100, 3), {},
                           [&](const vortex::Result<vortex::Version>&) { ++answered; });
      }
    });
    while (answered < round * 20 && answered < begun)
      std::this_thread::yield();  // if equal, no callback has started another call
    if (round % 2 == 0) {
      client.reset();
    } else {
      *client = connect();  // destroys the old client
    }
    EXPECT_EQ(answered, begun);
  }
}

TEST_CASE("clients can be created and destroyed in several threads") {
  Failures wrong;
  in_threads(4, [&](unsigned number) {
    for (int round = 0; round < 4; ++round) {
      const std::string path = "/visitor" + std::to_string(number);
      Client client = connect();
      wrong.expect_ok(client.store(path, path), "store");
      auto fetched = client.fetch(path);
      if (wrong.expect_ok(fetched, "fetch")) wrong.expect(vortex::as_text(*fetched) == path, "another file");
      vortex::ConnectOptions nowhere = the_cluster;
      nowhere.addresses = {"127.0.0.1:1"};
      nowhere.timeout = std::chrono::seconds(1);
      wrong.expect(!Client::connect(nowhere).ok(), "connected to an address without a node");
    }
  });
}

int main(int count, char** words) {
  doctest::Context context(count, words);
  if (count < 3) return 2;
  the_cluster.key_file = words[1];
  for (int i = 2; i < count; ++i)
    if (words[i][0] != '-') the_cluster.addresses.emplace_back(words[i]);
  the_cluster.timeout = std::chrono::seconds(60);
  return context.run();
}
