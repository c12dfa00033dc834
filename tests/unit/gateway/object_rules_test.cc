// What objects and buckets allow, and what is derived from their parts.
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/object_checksum.h"
#include "node/gateway/s3/virtual_host.h"
#include "node/gateway/webdav/if_header.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

TEST_CASE("the checksum of an object is derived from those of its parts") {
  const std::string content(100'000, 'x');
  for (const std::string algorithm : {"crc32", "crc32c", "crc64nvme", "sha256"}) {
    auto checksum = [&algorithm](std::string_view bytes) {
      auto digest = make_checksum("x-amz-checksum-" + algorithm);
      digest->update(as_bytes(bytes));
      return to_base64(digest->finish());
    };
    std::vector<PartChecksum> parts(3);
    const std::string_view all = content;
    const std::vector<std::string_view> pieces = {all.substr(0, 70'001), all.substr(70'001, 29'998),
                                                  all.substr(99'999)};
    for (std::size_t i = 0; i < parts.size(); ++i) {
      parts[i].value = checksum(pieces[i]);
      parts[i].size = pieces[i].size();
    }
    const auto whole = join_checksums(algorithm, true, parts), composite = join_checksums(algorithm, false, parts);
    const bool derivable = algorithm != "sha256";
    REQUIRE_EQ(whole.has_value(), derivable);
    if (whole) EXPECT_EQ(whole->value, checksum(content));
    REQUIRE(composite);
    EXPECT(composite->value.ends_with("-3"));
  }
}

TEST_CASE("the conditions of the header If are parsed, and malformed ones are refused") {
  const auto header = parse_if("</a%20b> (<urn:x> [W/\"e\"]) (Not <urn:y>)");
  REQUIRE(header.ok());
  REQUIRE_EQ(header->lists.size(), 2);
  EXPECT_EQ(header->lists[0].path, "/a b");
  EXPECT_EQ(header->lists[0].conditions[1].value, "e");
  EXPECT(header->lists[1].conditions[0].negated);
  EXPECT_EQ(header->tokens().size(), 2);
  EXPECT(parse_if("")->lists.empty());
  std::string many;
  for (int i = 0; i < 16; ++i) many.append("(<a>)");
  EXPECT(parse_if(many).ok());
  EXPECT(!parse_if(many + "(<a>)").ok());
  for (const char* wrong : {"(", "()", "<a> (<b>)", "(<b)", "x", "([\"e\"", "(Not)"}) EXPECT(!parse_if(wrong).ok());
}

TEST_CASE("a bucket can be a host name below the domain") {
  HttpRequest request;
  request.path = "/a/b";
  HttpField& host = request.headers.emplace_back();
  host.name = "host";
  for (const char* name : {"Photos.S3.example.org:8080", "s3.example.org", "photos.example.org"}) {
    host.value = name;
    const ObjectName found = object_in(request, "s3.example.org");
    const bool in_host = host.value.starts_with("Photos");
    EXPECT_EQ(found.bucket, in_host ? "photos" : "a");
    EXPECT_EQ(found.key, in_host ? "a/b" : "b");
  }
}
