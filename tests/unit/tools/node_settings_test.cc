#include "tools/vortex-node/settings.h"

#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "base/real/resolver.h"
#include "tests/unit/test.h"
#include "tools/vortex-node/log_file.h"
#include "tools/vortex-node/own_address.h"
#include "tools/vortex-node/program.h"

using namespace vnetfs;

namespace {

std::string complaint_about(const std::vector<std::string>& arguments) {
  auto settings = read_node_settings(arguments);
  return settings.ok() ? std::string() : std::string(settings.error().message());
}

// Other builds may be tested at the same time.
std::string scratch(const std::string& name) {
  const std::string unique = "vortex_test_" + std::to_string(::getpid()) + "_" + name;
  std::filesystem::path path = std::filesystem::temp_directory_path() / unique;
  std::filesystem::remove_all(path);
  return path.string();
}

}  // namespace

TEST_CASE("with a raw device, the state directory is no place for plain keys") {
  auto raw =
      read_node_settings({"--data", "/d", "--data", "/dev/sdx", "--state-dir", "/s", "--encryption-key", "/s/k"});
  EXPECT(raw->is_on_disks("/s"));
  EXPECT(!raw->is_on_disks("/etc/vortex"));
  EXPECT(load_encryption_keys(*raw).error().message().ends_with("move it to another disk"));
  EXPECT(!read_node_settings({"--data", "/dev/shm/d", "--state-dir", "/s"})->is_on_disks("/s"));
}

TEST_CASE("command-line flags and the configuration file use the same names") {
  auto settings = read_node_settings({"--data", "/d", "--create", "--listen", "127.0.0.1:1", "--zone=rack-7",
                                      "--capacity", "2TiB", "--topology", "ring", "--heartbeat", "100ms"});
  REQUIRE(settings.ok());
  EXPECT_EQ(settings->node.data, "/d");
  EXPECT(settings->node.create);
  EXPECT_EQ(settings->node.listen.to_string(), "127.0.0.1:1");
  EXPECT_EQ(settings->node.location.zone, "rack-7");
  EXPECT_EQ(settings->node.capacity, std::uint64_t(2) << 40);
  EXPECT((settings->node.heartbeat == milliseconds(100)));
  EXPECT_EQ(settings->node.replicas, 3);

  std::string file = scratch("node.json");
  std::ofstream(file) << R"({"zone": "rack-8", "replicas": 5, "log-json": true, "heartbeat": "1s"})";
  settings = read_node_settings({"--data", "/d", "--config", file, "--zone", "rack-7"});
  REQUIRE(settings.ok());
  EXPECT_EQ(settings->node.location.zone, "rack-7");
  EXPECT_EQ(settings->node.replicas, 5);
  EXPECT((settings->log_format == LogFormat::json));

  // A configuration file is read at every start, and must not create a cluster on a replaced disk.
  std::ofstream(file) << R"({"data": "/d", "create": true})";
  settings = read_node_settings({"--config", file});
  REQUIRE(settings.ok());
  EXPECT(!settings->node.create);
  EXPECT(settings->node.create_in_file);
  settings = read_node_settings({"--config", file, "--create"});
  REQUIRE(settings.ok());
  EXPECT(settings->node.create);
  std::filesystem::remove(file);
}

TEST_CASE("an invalid setting is named") {
  const std::vector<std::pair<std::vector<std::string>, std::string>> wrong = {
      {{}, "\"data\""},
      {{"--data", "/d", "--create", "--join", "x"}, "\"join\""},
      {{"--data", "/d", "--partitions", "100"}, "\"partitions\""},
      {{"--data", "/d", "--replicas", "2"}, "\"replicas\""},
      {{"--data", "/d", "--min-replicas", "5"}, "\"min-replicas\""},
      {{"--data", "/d", "--rereplicate-after", "1s", "--heartbeat", "1s"}, "\"rereplicate-after\""},
      {{"--data", "/d", "--zone", "a b"}, "\"zone\""},
      {{"--data", "/d", "--topology", "star"}, "\"topology\""},
      {{"--data", "/d", "--inline-max", "1MiB"}, "\"inline-max\""},
      {{"--data", "/d", "--advertise", "host:0"}, "\"advertise\""},
      {{"--data", "/d", "--listne", "x:1"}, "--listen"},
      {{"--data", "/d", "stray"}, "\"stray\""},
      {{"--data", "/d", "--config", "/nowhere/node.json"}, "/nowhere/node.json"}};
  for (const auto& [arguments, named] : wrong) {
    std::string error = complaint_about(arguments);
    DOCTEST_INFO(error);
    EXPECT(error.contains(named));
  }
}

TEST_CASE("help and version are printed, and errors refer to the help") {
  std::ostringstream out, err;
  EXPECT_EQ(run_node_program({"--help"}, out, err), 0);
  EXPECT(out.str().contains("--rereplicate-after"));
  EXPECT_EQ(run_node_program({"--version"}, out, err), 0);
  EXPECT(out.str().contains("vortex-node "));
  EXPECT_EQ(err.str(), "");
  EXPECT_EQ(run_node_program({"--dtaa", "x"}, out, err), 2);
  EXPECT(err.str().contains("did you mean \"--data\""));
}

TEST_CASE("after a log rotation the file is created again, with the same descriptor") {
  std::string path = scratch("log");
  auto log = LogFile::open(path);
  REQUIRE(log.ok());
  int descriptor = log->descriptor();
  DescriptorLogSink sink(descriptor, LogFormat::text);
  LogRecord record;
  record.message = "before";
  sink.write(record);
  std::filesystem::rename(path, path + ".1");
  EXPECT(log->reopen().ok());
  EXPECT_EQ(log->descriptor(), descriptor);
  record.message = "after";
  sink.write(record);
  auto text = [](const std::string& name) {
    std::ostringstream all;
    all << std::ifstream(name).rdbuf();
    return all.str();
  };
  EXPECT(text(path + ".1").contains("before"));
  EXPECT(text(path).contains("after"));
  EXPECT(!text(path).contains("before"));
  std::filesystem::remove(path);
  std::filesystem::remove(path + ".1");
  EXPECT(LogFile::open("/nowhere/at/all/log").is(Code::bad_config));
}

TEST_CASE("a node that listens on all addresses announces one of its machine") {
  EXPECT(is_wildcard("0.0.0.0"));
  EXPECT(is_wildcard("::"));
  EXPECT(!is_wildcard("127.0.0.1"));
  std::string address = own_address();
  EXPECT(is_numeric(address));
  EXPECT(!is_wildcard(address));
}
