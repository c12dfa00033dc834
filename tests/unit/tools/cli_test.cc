#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/unit/test.h"
#include "tools/cli/command.h"
#include "tools/cli/help.h"
#include "tools/cli/hide_secrets.h"
#include "tools/cli/output.h"
#include "tools/cli/parse.h"

using namespace vnetfs;
using namespace vnetfs::cli;

namespace {

// Prints its arguments, or fails if --fail is given.
Command echo(const std::string& name) {
  Command command;
  command.name = name;
  command.group = "trying";
  command.arguments = "WORD…";
  command.arguments_min = 1;
  command.arguments_max = 2;
  command.summary = "says it again";
  command.flags = {{"--loud", "", "louder", 'l'}, {"--times", "N", "how often", 't'}, {"--fail", "", "fails", 'f'}};
  command.run = [name](const Invocation& invocation, Output& out) -> Status {
    if (invocation.has("--fail")) return Error(Code::damaged, "broken on purpose");
    ASSIGN_OR_RETURN(double times, invocation.number("--times", 1, 0));
    std::string said = name;
    for (const std::string& argument : invocation.arguments) said += " " + argument;
    if (invocation.has("--loud")) said += "!";
    out.text(said + " x" + std::to_string(static_cast<int>(times)) + "\n");
    out.put("said", said);
    return {};
  };
  return command;
}

struct Echoed {
  int status;
  std::string out;
  std::string err;
};

Echoed run_words(const std::vector<std::string>& words) {
  std::ostringstream out, err;
  int status = cli::run({echo("chunk"), echo("wal inspect"), echo("wal")}, words, out, err);
  return {status, out.str(), err.str()};
}

nlohmann::json error_of(const Echoed& ran) { return nlohmann::json::parse(ran.out).at("error"); }

}  // namespace

TEST_CASE("arguments and flags are accepted in any order") {
  EXPECT_EQ(run_words({"chunk", "a", "b"}).out, "chunk a b x1\n");
  EXPECT_EQ(run_words({"chunk", "--loud", "a", "--times", "3", "b"}).out, "chunk a b! x3\n");
  EXPECT_EQ(run_words({"chunk", "a", "--times=4"}).out, "chunk a x4\n");
  EXPECT_EQ(run_words({"chunk", "-lt5", "a"}).out, "chunk a! x5\n");
  EXPECT_EQ(run_words({"chunk", "-lt", "6", "a"}).out, "chunk a! x6\n");
  EXPECT_EQ(run_words({"chunk", "-", "--", "--loud"}).out, "chunk - --loud x1\n");
}

TEST_CASE("the number of arguments follows from their description") {
  auto takes = [](const char* arguments, std::size_t least, std::size_t most, bool passes_on = false) {
    const Command command = cli::declare("group", "name", arguments, "summary", nullptr);
    return command.arguments_min == least && command.arguments_max == most && command.passes_on == passes_on;
  };
  EXPECT(takes("", 0, 0));
  EXPECT(takes("PATH [NAME]", 1, 2));
  EXPECT(takes("[PATH...]", 0, Command::kAny));
  EXPECT(takes("SRC... DST", 2, Command::kAny));
  EXPECT(takes("OWNER[:GROUP] PATH...", 2, Command::kAny));
  EXPECT(takes("[-- NODE_OPTIONS...]", 0, 0, true));
}

TEST_CASE("a command that passes arguments on accepts them only after --") {
  Command up = echo("up");
  up.arguments_min = up.arguments_max = 0;
  up.passes_on = true;
  up.run = [](const Invocation& invocation, Output& out) -> Status {
    for (const std::string& word : invocation.passed_on) out.text(word + "\n");
    return {};
  };
  std::ostringstream out, err;
  EXPECT_EQ(cli::run({up}, {"up", "--loud", "--", "--flag", "3"}, out, err), 0);
  EXPECT_EQ(out.str(), "--flag\n3\n");
  EXPECT_EQ(cli::run({up}, {"up", "3"}, out, err), 2);
  EXPECT(err.str().contains("unexpected argument '3' for 'up'"));
}

TEST_CASE("the longest matching command name is selected") {
  EXPECT_EQ(run_words({"wal", "inspect", "dir"}).out, "wal inspect dir x1\n");
  EXPECT_EQ(run_words({"wal", "dir"}).out, "wal dir x1\n");
}

TEST_CASE("a usage error exits with status 2 and a suggestion") {
  Echoed ran = run_words({"chnuk", "a"});
  EXPECT_EQ(ran.status, 2);
  EXPECT_EQ(ran.err, "vortex: unknown command 'chnuk'\nhint: did you mean 'chunk'?\n");
  EXPECT(run_words({"chunk", "--luod", "a"}).err.contains("'--loud'"));
  EXPECT(run_words({"chunk"}).err.contains("requires WORD"));
  EXPECT(run_words({"chunk", "a", "b", "c"}).err.contains("unexpected argument 'c'"));
  EXPECT(run_words({"chunk", "a", "--times"}).err.contains("--times N"));
  EXPECT(run_words({"chunk", "a", "--loud=yes"}).err.contains("takes no value"));
  for (const char* number : {"x", "", "-1", "nan", "inf", "1x"}) {
    CAPTURE(number);
    Echoed wrong = run_words({"chunk", "a", "--times", number});
    EXPECT_EQ(wrong.status, 2);
    EXPECT(wrong.err.contains("for --times: expected a number"));
  }
  EXPECT_EQ(run_words({}).status, 2);
  EXPECT_EQ(run_words({"--", "--json"}).status, 2);
}

TEST_CASE("with --json the output is a single object, also for errors") {
  Echoed good = run_words({"--json", "chunk", "a"});
  EXPECT_EQ(good.status, 0);
  EXPECT_EQ(nlohmann::json::parse(good.out).at("said"), "chunk a");

  Echoed failed = run_words({"chunk", "a", "--fail", "--json"});
  EXPECT_EQ(failed.status, 7);
  EXPECT_EQ(failed.err, "");
  EXPECT_EQ(error_of(failed).at("code"), "damaged");
  EXPECT_EQ(error_of(failed).at("message"), "broken on purpose");

  Echoed unknown = run_words({"wal-inspect", "--json"});
  EXPECT_EQ(unknown.status, 2);
  EXPECT_EQ(error_of(unknown).at("code"), "invalid_argument");
  EXPECT_EQ(error_of(unknown).at("hint"), "did you mean 'wal inspect'?");
}

TEST_CASE("invalid UTF-8 does not break the JSON") {
  Echoed ran = run_words({"chunk", "\xff", "--json"});
  EXPECT_EQ(ran.status, 0);
  EXPECT(nlohmann::json::parse(ran.out).contains("said"));
}

TEST_CASE("the second column of the help is aligned, also after non-ASCII text") {
  cli::Command narrow, wide;
  narrow.name = "cat", narrow.arguments = "PATH…", narrow.summary = "prints";
  wide.name = "find", wide.arguments = "PATH", wide.summary = "looks";
  std::string text = cli::help_text({narrow, wide});
  EXPECT(text.contains("  cat PATH…  prints\n"));
  EXPECT(text.contains("  find PATH  looks\n"));
}

TEST_CASE("help lists all commands, and each command has its own help") {
  for (auto words : std::vector<std::vector<std::string>>{{"help"}, {"--help"}, {"-h"}}) {
    Echoed ran = run_words(words);
    EXPECT_EQ(ran.status, 0);
    EXPECT(ran.out.contains("wal inspect WORD…"));
  }
  for (auto words : std::vector<std::vector<std::string>>{{"help", "chunk"}, {"chunk", "--help"}}) {
    Echoed ran = run_words(words);
    EXPECT_EQ(ran.status, 0);
    EXPECT(ran.out.contains("-t, --times N"));
  }
  Echoed unknown = run_words({"help", "chunks"});
  EXPECT_EQ(unknown.status, 2);
  EXPECT(unknown.err.contains("'chunk'"));
}

TEST_CASE("a failure to write the output is an error") {
  std::ostringstream out, err;
  out.setstate(std::ios::badbit);
  EXPECT_EQ(run({echo("chunk")}, {"chunk", "a"}, out, err), 1);
  EXPECT(err.str().contains("cannot write to standard output"));
}

TEST_CASE("names are similar when up to a third differs, or when one is a prefix") {
  std::vector<std::string> names = {"status", "stat", "store"};
  EXPECT_EQ(similar("stats", names), std::vector<std::string>{"stat", "status"});
  EXPECT_EQ(similar("sto", names), std::vector<std::string>{"store"});
  EXPECT_EQ(similar("xyz", names), std::vector<std::string>{});
}

TEST_CASE("secrets in the arguments of a program are overwritten") {
  std::string words[] = {"vortex-node", "--join", "vxjoin1abcd", "--join=vxjoin1abcd", "vxkey1efgh", "vx"};
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  hide_secrets(static_cast<int>(arguments.size()), arguments.data());
  const std::string wanted[] = {"vortex-node", "--join", "vxjoinxxxxx", "--join=vxjoinxxxxx", "vxkeyxxxxx", "vx"};
  EXPECT(std::ranges::equal(words, wanted));
}
