// The clients of lease_figures.py. They use only the public API.
#include <algorithm>
#include <atomic>
#include <iostream>
#include <thread>

#include "node/api/vortex/vortex.h"

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using vortex::Client;

std::vector<std::string> addresses;
std::string key_file;

// Clients take turns in choosing their node.
Client connect(std::size_t number = 0) {
  return *Client::connect({.addresses = {addresses[number % addresses.size()]}, .key_file = key_file});
}
void must(const vortex::Status& status) {
  if (!status) vortex::abort_with(status.error());
}
double microseconds_since(Clock::time_point begun) {
  return std::chrono::duration<double, std::micro>(Clock::now() - begun).count();
}
// Tells the script something, and waits for its line. After "reading", that comes when all reads are cached.
void report(const std::string& text) {
  std::cout << text << std::endl;
  std::string line;
  std::getline(std::cin, line);
}

template <class Call>
void time_calls(int count, Call call) {
  const Clock::time_point begun = Clock::now();
  for (int i = 0; i < count; ++i) call();
  report(std::to_string(count) + " " + std::to_string(microseconds_since(begun) / count));
}

void cached() {
  Client client = connect();
  must(client.make_directory("/a/b", true));
  (void)*client.store("/a/b/file", "text");
  vortex::Session session = *client.open_session();
  vortex::File file = *session.open("/buffered", {.create = true});
  {
    const std::jthread reader([&session](std::stop_token stop) {
      for (; !stop.stop_requested(); std::this_thread::sleep_for(10ms)) (void)*session.stat("/a/b/file");
    });
    report("reading");
  }
  report("ready");
  time_calls(20'000, [&] { (void)*session.stat("/a/b/file"); });
  time_calls(2'000, [&] { (void)*client.stat("/a/b/file"); });
  time_calls(20'000, [&] { must(file.write_at(0, vortex::as_bytes("text"))); });
  Client other = connect(1);
  time_calls(4, [&] {
    // A client does without write leases for a while if one is recalled within half a second.
    std::this_thread::sleep_for(600ms);
    must(file.write_at(0, vortex::as_bytes("text")));
    const Clock::time_point begun = Clock::now();
    (void)*other.stat("/buffered");
    std::cerr << "  a stat that recalls a write lease: " << microseconds_since(begun) << " µs\n";
  });
}

// The size of the file counts the writes.
std::atomic<std::uint64_t> written = 0;

void write_for(Client& client, const char* what, Clock::duration lasts, Clock::duration pause) {
  std::vector<double> times;
  for (const Clock::time_point end = Clock::now() + lasts; Clock::now() < end; std::this_thread::sleep_for(pause)) {
    const Clock::time_point begun = Clock::now();
    (void)*client.store("/shared/file", std::string(written + 1, 'x'));
    times.push_back(microseconds_since(begun));
    ++written;
  }
  std::ranges::sort(times);
  std::cout << what << ", a write every " << pause / 1ms << " ms: " << times.size() << " writes, median "
            << times[times.size() / 2] << " µs, longest " << times.back() << " µs" << std::endl;
}

int shared(std::size_t readers) {
  Client writer = connect();
  must(writer.make_directory("/shared"));
  write_for(writer, "alone", 2s, 10ms);
  write_for(writer, "alone", 5s, 500ms);
  std::atomic<std::uint64_t> answers = 0, stale = 0, started = 0;
  std::vector<std::jthread> threads;
  for (std::size_t number = 0; number < readers; ++number) {
    threads.emplace_back([&, number](std::stop_token stop) {
      Client client = connect(number);
      vortex::Session session = *client.open_session({.directory = "/shared"});
      for (++started; !stop.stop_requested(); std::this_thread::sleep_for(100ms)) {
        const std::uint64_t before = written;
        stale += session.stat("/shared/file")->size < before;
        ++answers;
      }
    });
  }
  while (started < readers) std::this_thread::sleep_for(10ms);
  // Each series begins with a directory that all readers keep.
  for (const auto pause : {500ms, 10ms}) {
    report("reading");
    write_for(writer, "with readers", 5s, pause);
  }
  for (std::jthread& thread : threads) thread.request_stop();
  threads.clear();
  std::cout << answers << " answers, " << stale << " stale" << std::endl;
  return stale == 0 ? 0 : 1;
}

// Has a lock, a removed file and two write leases until it is killed.
void hold() {
  Client client = connect();
  vortex::Session session = *client.open_session();
  const vortex::OpenOptions create{.create = true};
  vortex::File locked = *session.open("/locked", create), removed = *session.open("/removed", create);
  vortex::File wanted = *session.open("/wanted", create), unwanted = *session.open("/unwanted", create);
  must(locked.lock(vortex::LockMode::exclusive));
  must(removed.append(vortex::Bytes(1 << 20, std::byte('x'))));
  must(removed.sync());
  must(client.remove("/removed"));
  must(wanted.append(vortex::as_bytes("buffered")));
  must(unwanted.append(vortex::as_bytes("buffered")));
  report("ready");
}

void lock() {
  Client client = connect(1);
  vortex::Session session = *client.open_session();
  must(session.open("/locked")->lock(vortex::LockMode::exclusive));
}

}  // namespace

int main(int count, char** words) {
  if (count < 4) return 2;
  const std::string what = words[1];
  key_file = words[2];
  addresses.assign(words + 3, words + count);
  if (what == "shared") return shared(100);
  if (what == "cached") cached();
  if (what == "hold") hold();
  if (what == "lock") lock();
  return 0;
}
