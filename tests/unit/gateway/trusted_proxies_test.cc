#include "node/gateway/http/trusted_proxies.h"

#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

RequestOrigin origin_with(const std::string& header, std::vector<std::string> lines,
                          RequestOrigin peer = {"10.0.0.7"}) {
  http::HttpRequest request;
  for (std::string& line : lines) request.headers.push_back({"x-forwarded-" + header, std::move(line)});
  return TrustedProxies::parse("10.0.0.0/24, fd00::1").value().origin_of(request, std::move(peer));
}

}  // namespace

TEST_CASE("the client is the last address that is no trusted proxy") {
  EXPECT_EQ(origin_with("for", {}).address, "10.0.0.7");
  EXPECT_EQ(origin_with("for", {"6.6.6.6, 1.2.3.4, fd00::1"}).address, "1.2.3.4");
  EXPECT_EQ(origin_with("for", {"10.0.0.9", "1.2.3.4:5678"}).address, "1.2.3.4");
  EXPECT_EQ(origin_with("for", {"::FFFF:1.2.3.4"}).address, "1.2.3.4");
  EXPECT_EQ(origin_with("for", {"[2001:DB8:0::1]:443"}).address, "2001:db8::1");
  for (const char* wrong : {"6.6.6.6, unknown", "10.0.0.1/8", "[", "6.6.6.6,,10.0.0.1"})
    EXPECT_EQ(origin_with("for", {wrong}).address, "0.0.0.0");
  for (const char* other : {"10.0.1.7", "127.0.0.1"})
    EXPECT_EQ(origin_with("for", {"1.2.3.4"}, {other}).address, other);
}

TEST_CASE("a forwarded request uses TLS if all proxies say so") {
  EXPECT(origin_with("proto", {"HTTPS"}).uses_tls);
  EXPECT(!origin_with("proto", {"https", "http"}).uses_tls);
  EXPECT(!origin_with("proto", {"http"}, {"10.0.0.7", true}).uses_tls);
  EXPECT(!origin_with("proto", {"https"}, {"10.0.1.7"}).uses_tls);
}

TEST_CASE("trusted proxies must be numeric") {
  for (const char* wrong : {"proxy.example.org", "10.0.0.0/33", ",10.0.0.1"})
    EXPECT(TrustedProxies::parse(wrong).is(Code::bad_config));
}
