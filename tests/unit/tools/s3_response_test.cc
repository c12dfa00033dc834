#include <algorithm>
#include <string>

#include "net/http/response.h"
#include "net/s3/listing.h"
#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

// Passes the text in pieces of this size, and then closes the connection. `closed` if the response has not ended.
Result<http::Response> s3_response_of(std::string_view text, std::size_t piece = SIZE_MAX, bool answers_head = false) {
  http::ResponseParser parser(answers_head);
  for (; !text.empty(); text.remove_prefix(std::min(piece, text.size()))) {
    for (ByteView bytes = as_bytes(text.substr(0, piece)); !bytes.empty() && !parser.ended();) {
      ASSIGN_OR_RETURN(const ByteView data, parser.parse(bytes));
      parser.response().text += as_text(data);
    }
  }
  parser.close();
  if (!parser.ended()) return Code::closed;
  return parser.response();
}

}  // namespace

TEST_CASE("the body of an S3 response ends with its length, its last chunk or the connection, in pieces of any size") {
  const std::pair<std::string, bool> samples[] = {
      {"HTTP/1.1 200 OK\r\nETag:  x \r\nContent-Length: 11\r\n\r\nhello\nworldNEXT", true},
      {"HTTP/1.1 200 OK\r\nETag: x\r\nConnection: Close\r\nContent-Length: 11\r\n\r\nhello\nworld", false},
      {"HTTP/1.0 200 OK\r\nETag: x\r\nContent-Length: 11\r\n\r\nhello\nworld", false},
      {"HTTP/1.1 200\r\nETag: x\r\n\r\nhello\nworld", false},
      {"HTTP/1.1 200 OK\nETag: x\n\nhello\nworld", false},
      {"HTTP/1.1 100 Continue\r\nETag: y\r\n\r\nHTTP/1.1 200 OK\r\nETag: x\r\nTransfer-Encoding: chunked\r\n\r\n"
       "1;a=b\r\nh\r\nA\r\nello\nworld\r\n0\r\nTrailer: z\r\n\r\nNEXT",
       true}};
  for (const auto& [text, keep_alive] : samples) {
    for (std::size_t piece = 1; piece <= text.size(); ++piece) {
      const auto response = s3_response_of(text, piece);
      REQUIRE(response.ok());
      EXPECT_EQ(response->status, 200);
      EXPECT(response->header("etag") == "x");
      EXPECT_EQ(response->text, "hello\nworld");
      EXPECT_EQ(response->keep_alive, keep_alive);
    }
  }
}

TEST_CASE("S3 responses to HEAD and with the status 204 have no body") {
  const auto head = s3_response_of("HTTP/1.1 200 OK\r\nContent-Length: 7\r\n\r\n", SIZE_MAX, true);
  EXPECT((head.ok() && head->length == 7u && head->keep_alive));
  const auto removed = s3_response_of("HTTP/1.1 204 No Content\r\n\r\n");
  EXPECT((removed.ok() && removed->keep_alive));
}

TEST_CASE("malformed and incomplete S3 responses are refused") {
  const std::string ok = "HTTP/1.1 200 OK\r\n", chunked = ok + "Transfer-Encoding: chunked\r\n\r\n";
  for (const std::string& text :
       {std::string("SSH-2.0-OpenSSH\r\n"), std::string("HTTP/1.1 4294967496 OK\r\n"), ok + "no colon\r\n",
        ok + "Content-Length: -1\r\n\r\n", ok + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n",
        ok + "Transfer-Encoding: gzip\r\n\r\n", ok + std::string(http::kResponseLinesMax, 'a'), chunked + "\r\n",
        chunked + "1x\r\n", chunked + "10000000000000000\r\n", chunked + "1\r\nab\r\n0\r\n\r\n"})
    EXPECT(s3_response_of(text).is(Code::bad_message));
  for (const std::string& text : {ok, ok + "Content-Length: 2\r\n\r\na", chunked + "1\r\na\r\n", chunked + "0\r\n"})
    EXPECT(s3_response_of(text).is(Code::closed));
}

TEST_CASE("elements are found in the XML of an S3 response") {
  const std::string xml = "<R><KeyCount>2</KeyCount><Key>a&amp;lt;&#34;&b</Key><Key></Key><Key>cut";
  EXPECT_EQ(s3_client::xml_elements(xml, "Key").size(), 2);
  EXPECT_EQ(s3_client::xml_text(xml, "Key"), "a&lt;\"&b");
  EXPECT_EQ(s3_client::xml_text(xml, "Prefix"), "");
}
