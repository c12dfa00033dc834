#include "tools/cli/connection.h"

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>

#include "tests/unit/test.h"
#include "tools/cli/output.h"

using namespace vnetfs;
using namespace vnetfs::cli;

namespace {

struct ClientEnvironment {
  ClientEnvironment() {
    std::filesystem::remove_all(directory);
    std::filesystem::create_directories(directory + "/.config/vortex");
    write("root.key", node::AccessKeyText().to_text());
    variables["HOME"] = directory;
  }
  ~ClientEnvironment() { std::filesystem::remove_all(directory); }

  std::string write(const std::string& name, const std::string& text) const {
    std::ofstream(directory + "/" + name) << text;
    return directory + "/" + name;
  }
  Result<ConnectionSettings> read() {
    Output output(false, out, err);
    auto variables_of = variables;
    auto environment = [variables_of](const std::string& name) -> std::optional<std::string> {
      auto found = variables_of.find(name);
      if (found == variables_of.end()) return std::nullopt;
      return found->second;
    };
    return connection_settings(invocation, environment, output);
  }

  // Other builds may be tested at the same time.
  std::string directory =
      std::filesystem::temp_directory_path() / ("vortex_connection_test_" + std::to_string(::getpid()));
  std::map<std::string, std::string> variables;
  Invocation invocation;
  std::ostringstream out, err;
};

}  // namespace

TEST_CASE("flags override the environment, which overrides the configuration file") {
  ClientEnvironment environment;
  environment.write(".config/vortex/client.json", R"({"connect": ["a:1", "b:2"], "key": ")" + environment.directory +
                                                      R"(/root.key", "transport": "plain"})");
  auto settings = environment.read();
  REQUIRE(settings.ok());
  EXPECT_EQ(settings->addresses.size(), 2);
  EXPECT((settings->transport == net::Transport::plain));

  environment.variables["VORTEX_CONNECT"] = "c:3";
  EXPECT_EQ(environment.read()->addresses[0].to_string(), "c:3");
  environment.invocation.set("--connect", "d:4,e:5,");
  EXPECT_EQ(environment.read()->addresses[1].to_string(), "e:5");
  environment.invocation.set("--transport", "tls");
  EXPECT((environment.read()->transport == net::Transport::tls));

  environment.variables["VORTEX_CONFIG"] = environment.write("other.json", R"({"key": "/nowhere"})");
  EXPECT(environment.read().is(Code::bad_config));
  environment.variables["VORTEX_KEY"] = node::AccessKeyText().to_text();
  EXPECT(environment.read().ok());
}

TEST_CASE("missing and invalid connection settings are reported") {
  auto error_with = [](auto change) {
    ClientEnvironment environment;
    environment.invocation.set("--connect", "a:1");
    environment.invocation.set("--key", environment.directory + "/root.key");
    REQUIRE(environment.read().ok());
    change(environment);
    auto settings = environment.read();
    REQUIRE(!settings.ok());
    return std::string(settings.error().message());
  };
  auto says = [](const std::string& error, const char* what) { return error.contains(what); };
  auto set = [](const char* flag, std::string value) {
    return [flag, value](ClientEnvironment& environment) { environment.invocation.set(flag, value); };
  };
  EXPECT(says(error_with([](ClientEnvironment& environment) { environment.invocation = Invocation(); }),
              "no address of a cluster"));
  EXPECT(says(error_with(set("--connect", "a")), "a"));
  EXPECT(says(error_with(set("--connect", ",")), "empty"));
  EXPECT(says(error_with(set("--key", "/nowhere/key")), "/nowhere/key"));
  EXPECT(says(error_with(set("--key", "vxkey1aaaa")), "mistyped"));
  EXPECT(says(error_with(set("--transport", "pigeon")), "pigeon"));
  EXPECT(says(error_with(set("--timeout", "soon")), "--timeout"));
  EXPECT(says(error_with(set("--log-level", "loud")), "loud"));
  EXPECT(says(error_with(set("--config", "/nowhere/client.json")), "/nowhere/client.json"));
  EXPECT(says(error_with([](ClientEnvironment& environment) {
                environment.invocation.set("--config", environment.write("x", "{\"conect\": \"a:1\"}"));
              }),
              "unknown setting \"conect\" (did you mean \"connect\"?)"));
  EXPECT(says(error_with([](ClientEnvironment& environment) {
                environment.invocation.set("--config", environment.write("x", "["));
              }),
              "JSON"));
  EXPECT(says(error_with([](ClientEnvironment& environment) {
                environment.invocation = Invocation();
                environment.invocation.set("--connect", "a:1");
              }),
              "access key"));
}
