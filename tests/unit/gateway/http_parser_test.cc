#include "node/gateway/http/http_parser.h"

#include "node/gateway/http/byte_ranges.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

struct ParsedRequest {
  HttpRequest request;
  std::string body;  // if it is sent in chunks
  std::string rest;  // not parsed
};

// Parses a request that arrives in pieces of `step` bytes.
Result<ParsedRequest> parse_by(std::string text, std::size_t step) {
  HttpParser parser;
  ParsedRequest parsed;
  std::size_t begin = 0, end = 0;
  bool has_header = false;
  while (true) {
    if (!has_header && parser.has_header()) {
      ASSIGN_OR_RETURN(parsed.request, parser.take_request());
      has_header = true;
    }
    if (has_header && (parser.ended() || parsed.request.length)) break;
    ASSIGN_OR_RETURN(HttpParser::Step one, parser.parse(as_bytes(text).subspan(begin, end - begin)));
    begin += one.used;
    parsed.body.append(as_text(one.data));
    if (one.used > 0) continue;
    if (end == text.size()) return Code::end_of_stream;
    end = std::min(end + step, text.size());
  }
  parsed.rest = text.substr(begin);
  return parsed;
}

}  // namespace

TEST_CASE("requests are parsed in pieces of any size") {
  const std::string text =
      "PUT /a%20b/c?x=1+2&y HTTP/1.1\r\nHost: h\r\nX-Amz-Meta-A:  v \r\nTransfer-Encoding: chunked\r\n\r\n"
      "5\r\nhello\r\n1;ext=1\r\n!\r\n0\r\nTrailer: t\r\n\r\nGET";
  for (std::size_t step : {1, 3, 64, 1000}) {
    auto parsed = parse_by(text, step);
    REQUIRE(parsed.ok());
    EXPECT_EQ(parsed->request.path, "/a b/c");
    EXPECT((parsed->request.query == HttpFields{{"x", "1 2"}, {"y", ""}}));
    EXPECT_EQ(parsed->request.header("x-amz-meta-a"), "v");
    EXPECT_EQ(parsed->body, "hello!");
    EXPECT(text.ends_with(parsed->rest));
  }
}

TEST_CASE("the end of a body in chunks can arrive in pieces of any size") {
  const std::string header = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
  for (const std::string body :
       {"0\r\n\r\n", "0;a=b\r\nA: b\r\n\r\n", "1\r\n!\r\n0\r\n\r\n", "1\r\n!\r\n000\r\nA: b\r\n\r\n"}) {
    for (std::size_t step = 1; step <= body.size(); ++step) {
      CAPTURE(body);
      CAPTURE(step);
      auto parsed = parse_by(header + body, step);
      REQUIRE(parsed.ok());
      EXPECT_EQ(parsed->body, body.starts_with('1') ? "!" : "");
      EXPECT_EQ(parsed->rest, "");
    }
  }
}

TEST_CASE("requests that a proxy could understand differently are refused") {
  const std::string begin = "POST / HTTP/1.1\r\nHost: h\r\n";
  for (const std::string headers :
       {"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", "Content-Length: 1\r\nContent-Length: 2\r\n\r\n",
        "Transfer-Encoding: xchunked\r\n\r\n", "Transfer-Encoding: chunked, identity\r\n\r\n",
        "Transfer-Encoding : chunked\r\n\r\n", "Content-Length: +1\r\n\r\n", "Content-Length: -1\r\n\r\n",
        "Host: other\r\n\r\n", "A: b\rC: d\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n-1\r\n\r\n",
        "Transfer-Encoding: chunked\r\n\r\n1\r\nab\r\n0\r\n\r\n"}) {
    CAPTURE(headers);
    EXPECT(parse_by(begin + headers, 1000).is(Code::bad_message));
  }
  EXPECT(parse_by("POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", 1000).is(Code::bad_message));
  EXPECT(parse_by("GET /%4 HTTP/1.1\r\n\r\n", 1000).is(Code::bad_message));
  EXPECT(parse_by("GET * HTTP/1.1\r\n\r\n", 1000).is(Code::bad_message));
}

TEST_CASE("the size of a header is limited, however it is divided") {
  const std::string field = "A: " + std::string(1000, 'a') + "\r\n";
  std::string many = "GET / HTTP/1.1\r\n";
  while (many.size() <= kHttpHeaderMax) many += field;
  for (std::size_t step : {500, 5000, 100'000}) EXPECT(parse_by(many + "\r\n", step).is(Code::too_large));
  EXPECT(parse_by("GET /" + std::string(kHttpHeaderMax, 'a'), 5000).is(Code::too_large));
}

TEST_CASE("ranges are read as the standard says") {
  auto reads = [](std::string_view header, std::uint64_t first, std::uint64_t length) {
    const auto ranges = read_ranges(header, 10, 1);
    return ranges && ranges->size() == 1 && ranges->front().first == first && ranges->front().length == length;
  };
  EXPECT(reads("bytes=0-0", 0, 1));
  EXPECT(reads("bytes=3-", 3, 7));
  EXPECT(reads("bytes=-3", 7, 3));
  EXPECT(reads("bytes=-30", 0, 10));
  EXPECT(reads("bytes=9-99", 9, 1));
  for (const char* unsatisfiable : {"bytes=10-", "bytes=-0"}) EXPECT(read_ranges(unsatisfiable, 10, 1).value().empty());
  for (const char* ignored : {"", "bytes=2-1", "bytes=a-b", "bytes=0-1,3-4", "lines=0-1", "bytes=-"})
    EXPECT(!read_ranges(ignored, 10, 1));
}

TEST_CASE("XML is written with all characters escaped, and requests in XML are read") {
  XmlWriter xml("Root", std::string_view());
  xml.open("Inner").add("Text", "<a&\"b\">\x01\n");
  EXPECT(xml.finish().ends_with("<Root><Inner><Text>&lt;a&amp;&quot;b&quot;&gt;&#1;&#10;</Text></Inner></Root>"));
  auto list = read_delete_list(
      "<?xml version=\"1.0\"?>\n<Delete xmlns=\"x\"><Quiet>true</Quiet><Object><Key>a &lt;b&gt;</Key></Object>"
      "<Object><Key> </Key></Object></Delete>");
  REQUIRE(list.ok());
  EXPECT(list->quiet);
  REQUIRE_EQ(list->objects.size(), 2);
  EXPECT_EQ(list->objects[0].key, "a <b>");
  EXPECT_EQ(list->objects[1].key, " ");
  auto parts = read_part_list(
      "<CompleteMultipartUpload><Part><ETag>\"e1\"</ETag><PartNumber>7</PartNumber></Part></CompleteMultipartUpload>");
  REQUIRE(parts.ok());
  EXPECT_EQ(parts->front().number, 7);
  EXPECT_EQ(parts->front().etag, "e1");
  for (const char* malformed : {"", "<Delete>", "<Delete/>", "<Other><Object><Key>a</Key></Object></Other>",
                                "<!DOCTYPE x [<!ENTITY e \"a\">]><Delete><Object>&e;</Object></Delete>"})
    EXPECT(read_delete_list(malformed).is(Code::bad_message));
}
