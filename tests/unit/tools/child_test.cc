#include "tools/dev/child.h"

#include <signal.h>
#include <unistd.h>

#include <filesystem>

#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dev;

namespace {
struct ChildLog {
  std::string path = std::filesystem::temp_directory_path() / ("vortex_child_" + std::to_string(::getpid()));
  ~ChildLog() { std::filesystem::remove(path); }
};
Result<Started> start_shell(const ChildLog& log, const std::string& script, Duration timeout = seconds(20)) {
  return start_child({"/bin/sh", "-c", script}, log.path, timeout);
}
}  // namespace

TEST_CASE("a process is started, runs, and is gone after it was stopped") {
  ChildLog log;
  auto started = start_shell(log, "echo ready here; exec sleep 1000");
  REQUIRE(started.ok());
  EXPECT_EQ(started->first_line, "ready here");
  EXPECT(started->child.alive());
  Child other = started->child;
  ++other.started;
  EXPECT(!other.alive());  // its process id may be reused, its start time is different
  EXPECT(end_child(other, SIGKILL, seconds(10)).ok());
  EXPECT(started->child.alive());
  EXPECT(end_child(started->child, SIGTERM, seconds(10)).ok());
  EXPECT(!started->child.alive());
  EXPECT(end_child(started->child, SIGTERM, seconds(10)).ok());
}

TEST_CASE("a process that exits before it is ready fails with its last output") {
  ChildLog log;
  auto started = start_shell(log, "echo first >&2; echo 'the disk is on fire' >&2; exit 3");
  REQUIRE(!started.ok());
  EXPECT(started.error().message().contains("the disk is on fire"));
  EXPECT(!start_child({"/nowhere/program"}, log.path, seconds(20)).ok());
}

TEST_CASE("a process that never becomes ready is not left running") {
  ChildLog log;
  std::string message;
  // On a busy machine the shell may need more time to print its process id, which ends the message.
  for (Duration timeout = milliseconds(300); !message.contains(": "); timeout *= 4) {
    auto started = start_shell(log, "echo $$ >&2; exec sleep 1000", timeout);
    REQUIRE(!started.ok());
    message = std::string(started.error().message());
  }
  int pid = std::stoi(message.substr(message.rfind(' ')));
  EXPECT(::kill(pid, 0) != 0);
}

TEST_CASE("a process that ignores the request to stop is reported") {
  ChildLog log;
  auto started = start_shell(log, "trap '' TERM; echo ready; while :; do sleep 1; done");
  REQUIRE(started.ok());
  EXPECT(end_child(started->child, SIGTERM, milliseconds(200)).is(Code::timed_out));
  EXPECT(end_child(started->child, SIGKILL, seconds(10)).ok());
}
