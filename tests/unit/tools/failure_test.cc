#include "tools/remote/failure.h"

#include "tests/unit/test.h"
#include "tools/commands/trash_commands.h"
#include "tools/remote/target.h"

using namespace vnetfs;
using namespace vnetfs::remote;

namespace {

struct Explained {
  std::string message, hint;
};

Explained explained(Attempt attempt, const std::string& path, const Error& error, bool nodes_down = false) {
  Failure failure = explain(attempt, path, error, nodes_down);
  EXPECT(failure.error.is(error.code()));
  return {std::string(failure.error.message()), failure.hint};
}

}  // namespace

TEST_CASE("an error names what failed, the path and the reason") {
  EXPECT_EQ(explained(Attempt::read, "/a", Code::not_found).message, "cannot read /a: not found");
  EXPECT_EQ(explained(Attempt::remove, "/a", Code::not_empty).message, "cannot remove /a: directory not empty");
  Error full(Code::no_space, "the disk is full");
  EXPECT_EQ(explained(Attempt::copy, "/a to /b", full).message, "cannot copy /a to /b: the disk is full");
  EXPECT_EQ(explained(Attempt::read, "/\x1b[31m", Code::not_found).message, "cannot read /\\x1b[31m: not found");
}

TEST_CASE("creating a file in a missing directory names that directory") {
  Explained directory = explained(Attempt::create_directory, "/a/b/c", Code::not_found);
  EXPECT_EQ(directory.message, "cannot create /a/b/c: /a/b does not exist (use -p)");
  EXPECT_EQ(directory.hint, "");
  Explained file = explained(Attempt::store, "/a/b", Code::not_found);
  EXPECT_EQ(file.message, "cannot store /a/b: /a does not exist");
  EXPECT_EQ(file.hint, "'vortex mkdir -p /a' creates it");
}

TEST_CASE("a denial is not explained twice") {
  Error denied(Code::permission_denied, "permission denied: key \"app\" cannot read /private");
  EXPECT_EQ(explained(Attempt::list, "/private", denied).message, denied.message());
}

TEST_CASE("hints depend on what was attempted, and on the state of the cluster") {
  EXPECT_NE(explained(Attempt::store, "/a", Code::no_space).hint, "");
  EXPECT_EQ(explained(Attempt::read, "/a", Code::no_space).hint, "");
  Error few(Code::too_few_nodes, "9 copies require as many nodes, but only 3 accept data");
  EXPECT_EQ(explained(Attempt::store, "/a", few, false).hint, "");
  EXPECT_EQ(explained(Attempt::store, "/a", few, true).hint, "'vortex nodes' shows which nodes are down");
}

TEST_CASE("root.key is recommended only if no lesser key would do") {
  auto hint = [](Reason why) { return administration_hint(Error(Code::permission_denied, why, "any words")); };
  EXPECT(hint(Reason::none).contains("root.key"));
  EXPECT_EQ(hint(Reason::not_owner), "an administrator can do it for you");
  EXPECT(hint(Reason::needs_read_all).ends_with("vortex key create r:/"));
  EXPECT(hint(Reason::missing_right).starts_with("use an access key with this"));
}

TEST_CASE("the suggested 'trash restore' has the path and the options, quoted for a shell") {
  cli::Invocation invocation;
  EXPECT_EQ(restore_command_line("/photos", invocation), "vortex trash restore /photos");
  invocation.set("--since", "10m");
  EXPECT_EQ(restore_command_line("/a'; b", invocation), "vortex trash restore --since 10m $'/a\\x27; b'");
}

TEST_CASE("a refused connection is blamed on the access key only if that can be the reason") {
  Error refused(Code::unauthenticated, "a:1: this cluster requires TLS");
  Failure plain = explain_connection(refused, net::Transport::plain);
  EXPECT_EQ(plain.error.message(), "cannot connect to a:1: this cluster requires TLS");
  EXPECT_EQ(plain.hint, "");
  EXPECT(explain_connection(refused, net::Transport::tls).hint.contains("access key"));
}

TEST_CASE("the root directory cannot be removed, however it is written") {
  for (const char* path : {"/", "//", "/.", "/./"})
    EXPECT_EQ(check_removable(path).error().message(), "refusing to remove /");
  EXPECT(check_removable("/a").ok());
}

TEST_CASE("the words in a path do not choose the hint") {
  const Error denied(Code::permission_denied, Reason::missing_right, "cannot read /object lock");
  EXPECT(explained(Attempt::read, "/object lock", denied).hint.starts_with("use an access key"));
}
