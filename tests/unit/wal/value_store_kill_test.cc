#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "base/real/runner.h"
#include "tests/unit/base/real_world.h"
#include "tests/unit/test.h"
#include "tests/unit/wal/value_store_model.h"
#include "tests/unit/wal/value_store_rig.h"

using namespace vnetfs;
using namespace vnetfs::wal::values;

namespace {
constexpr std::size_t kKilledKeys = 300;

ValueStoreOptions busy_options(sim::Dice& dice) {
  ValueStoreOptions options;
  options.segment_bytes = 64 * kKiB << dice.below(5);
  options.reclaim_dead_share = 0.2;
  options.reclaim_bytes_per_second = 0;
  options.checkpoint_records_min = 100 + dice.below(500);
  options.checkpoint_bytes_min = kMiB;
  options.reserve_bytes = kMiB;
  options.preallocates = true;
  return options;
}

// The child process: opens the store, checks it, and uses it until it is killed. It writes every event to the pipe
// before it relies on it.
Task<int> child(Env& env, std::uint64_t device_bytes, ValueModel& model, std::uint64_t seed) {
  sim::Dice dice(seed, "kill");
  ValueStoreOptions options = busy_options(dice);
  options.on_damage = [&model](const wal::values::Damage& damage) {
    if (damage.torn) return;
    ValueModel::Event event;
    event.kind = ValueModel::Event::Kind::fault;
    model.journal(event);
  };
  std::unique_ptr<wal::device::DeviceDisk> disk;
  auto opening = co_await open_on_device(env, "values", options, device_bytes, disk);
  if (!opening.ok()) co_return 3;
  auto store = std::move(opening).value();
  Status verified = co_await verify_after_crash(*store, model);
  if (!verified.ok()) co_return 4;
  TaskGroup clients(env.loop());
  for (std::uint64_t i = 0; i < 8; ++i)
    clients.spawn(random_client(env, *store, model, sim::Dice(dice.next(), "client", i)));
  clients.spawn(random_maintenance(env, *store, sim::Dice(dice.next(), "maintenance")));
  co_await clients.join();
  co_return 5;  // only a signal ends it
}

[[noreturn]] void run_child(const std::string& directory, std::uint64_t device_bytes, ValueModel& model,
                            std::uint64_t seed, int pipe) {
  if (::chdir(directory.c_str()) != 0) ::_exit(2);
  model.journal = [pipe](const ValueModel::Event& event) {
    if (::write(pipe, &event, sizeof event) != static_cast<ssize_t>(sizeof event)) ::_exit(6);
  };
  RealOptions options;
  options.log_level = LogLevel::error;
  options.disk_threads = 4;
  options.pool_threads = 1;
  Runner runner(options);
  ::_exit(runner.run_without_signals(child(runner.env(), device_bytes, model, seed)));
}

// Reads the journal until the kill, and then the rest of it.
void follow(ValueModel& model, pid_t pid, int pipe, Duration life) {
  auto end = std::chrono::steady_clock::now() + life;
  bool killed = false;
  std::vector<char> rest;
  for (;;) {
    if (!killed && std::chrono::steady_clock::now() >= end) {
      ::kill(pid, SIGKILL);
      killed = true;
    }
    char buffer[8192];
    ssize_t got = ::read(pipe, buffer, sizeof buffer);
    if (got < 0 && errno == EAGAIN) {
      pollfd wait = {pipe, POLLIN, 0};
      ::poll(&wait, 1, 1);
      continue;
    }
    if (got <= 0) break;
    rest.insert(rest.end(), buffer, buffer + got);
    std::size_t used = 0;
    for (; rest.size() - used >= sizeof(ValueModel::Event); used += sizeof(ValueModel::Event)) {
      ValueModel::Event event;
      std::memcpy(&event, rest.data() + used, sizeof event);
      model.happened(event);
    }
    rest.erase(rest.begin(), rest.begin() + static_cast<std::ptrdiff_t>(used));
  }
}

std::uint64_t space_beyond_end(const std::string& path) {
  struct stat status;
  REQUIRE(::stat(path.c_str(), &status) == 0);
  return static_cast<std::uint64_t>(std::max<off_t>(status.st_blocks * 512 - status.st_size, 0));
}

Task<void> preallocate_and_stop(Env& env) {
  const TestDirectory directory("/var/tmp");
  const std::string first = directory / segment_name(1), second = directory / segment_name(2);
  ValueStoreOptions options;
  options.segment_bytes = 16 * kMiB;
  options.writers = 1;
  options.preallocates = true;
  options.background = false;
  auto store = (co_await ValueStore::open(env, directory.path(), options)).value();
  for (const std::size_t size : {kKiB, kMiB, kMiB, kMiB}) {
    const auto put = co_await store->put(env.random().id(), Buffer::copy_of(ByteVector(size, 1)), 0);
    EXPECT(put.ok());
    const bool sealed = std::filesystem::exists(second);
    EXPECT_EQ(space_beyond_end(first) > kMiB, size == kMiB && !sealed);
    if (std::filesystem::file_size(first) > 2 * kMiB) store->seal_segments();
  }
  EXPECT_GT(space_beyond_end(second), 4 * kMiB);
  const TestDirectory crashed("/var/tmp");
  std::filesystem::copy(directory.path(), crashed.path(), std::filesystem::copy_options::recursive);
  Status stopped = co_await store->stop();
  EXPECT_LT(space_beyond_end(second), kMiB);
  const std::string left = crashed / segment_name(2);
  const auto file = co_await env.disk().open(left, OpenOptions());
  co_await file.value()->preallocate(8 * kMiB);
  EXPECT_GT(space_beyond_end(left), kMiB);
  store = (co_await ValueStore::open(env, crashed.path(), options)).value();
  EXPECT_LT(space_beyond_end(left), kMiB);
  const auto put = co_await store->put(env.random().id(), Buffer::copy_of(ByteVector(kMiB, 1)), 0);
  EXPECT(put.ok());
  while (stopped.ok() && space_beyond_end(crashed / segment_name(3)) > kMiB)
    stopped = co_await sleep_for(env, milliseconds(50));
  if (stopped.ok()) stopped = co_await store->stop();
  EXPECT(stopped.ok());
}
}  // namespace

TEST_CASE("segments are preallocated for large values, and what is left of that returns") {
  in_real_world(preallocate_and_stop);
}

TEST_CASE("a process killed at random moments loses no acknowledged value on a real file system") {
  const char* wanted = std::getenv("VORTEX_KILLS");
  const int rounds = wanted ? std::atoi(wanted) : 8;
  const std::uint64_t device_bytes = files_or_device(256 * kMiB);
  std::string directory = (std::filesystem::temp_directory_path() / "vortex-kill-XXXXXX").string();
  REQUIRE(::mkdtemp(directory.data()) != nullptr);
  ValueModel model(kKilledKeys);
  sim::Dice dice(static_cast<std::uint64_t>(rounds), "moments");
  // On a busy machine some processes are killed before they have stored anything.
  for (int round = 0; round < rounds || model.puts <= static_cast<std::uint64_t>(rounds); ++round) {
    int ends[2];
    REQUIRE(::pipe2(ends, O_CLOEXEC) == 0);
    pid_t pid = ::fork();
    REQUIRE(pid >= 0);
    if (pid == 0) run_child(directory, device_bytes, model, dice.next(), ends[1]);
    ::close(ends[1]);
    ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
    static_cast<void>(dice.next());
    follow(model, pid, ends[0], milliseconds(static_cast<std::int64_t>(dice.below(round % 3 == 0 ? 60 : 500))));
    ::close(ends[0]);
    int status = 0;
    REQUIRE(::waitpid(pid, &status, 0) == pid);
    CAPTURE(round);
    INFO(model.first_fault());
    REQUIRE(WIFSIGNALED(status));
    REQUIRE(WTERMSIG(status) == SIGKILL);
    REQUIRE(model.faults().empty());
    model.crashed();
  }
  DOCTEST_MESSAGE("puts ", model.puts, ", erasures ", model.erasures, ", reads checked ", model.reads);
  std::filesystem::remove_all(directory);
}
