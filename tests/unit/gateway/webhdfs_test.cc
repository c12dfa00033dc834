// The parsers of WebHDFS.
#include "node/gateway/webhdfs/delegation_token.h"
#include "node/gateway/webhdfs/parameters.h"
#include "tests/unit/test.h"

namespace vnetfs::gateway::webhdfs {

TEST_CASE("a delegation token has the format of Hadoop, and no part of one is accepted") {
  const DelegationToken token{.key = "key", .issued_ms = 127, .expires_ms = 256, .kind = "k", .service = "s"};
  const std::string golden = "DQADa2V5AAB_jgEAAAAgAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAABawFz";
  REQUIRE(token.to_text() == golden);
  REQUIRE((DelegationToken::parse(golden) == token));
  for (std::size_t size = 0; size < golden.size(); ++size)
    REQUIRE(!DelegationToken::parse(golden.substr(0, size)).has_value());
}

TEST_CASE("parameters of WebHDFS are read in any case, and invalid values are refused") {
  auto parse = [](const char* name, const char* value) { return Parameters::parse(HttpFields(1, {name, value})); };
  REQUIRE(parse("OverWrite", "True")->overwrite);
  REQUIRE(*parse("permission", "1750")->permission == 01750);
  REQUIRE(!parse("accesstime", "-1")->accessed_ns.has_value());
  for (const char* value : {"ab", "\"ab\"", "0x6162", "0sYWI="})
    REQUIRE((as_text(parse("xattr.value", value)->xattr_value) == "ab"));
  REQUIRE(!parse("recursive", "1").ok());
  REQUIRE(!parse("offset", "-1").ok());
  REQUIRE(!parse("permission", "4755").ok());
  REQUIRE(!parse("modificationtime", "9223372036855").ok());
  REQUIRE(!parse("xattr.value", "0x616").ok());
}

}  // namespace vnetfs::gateway::webhdfs
