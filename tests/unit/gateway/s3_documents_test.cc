// The formats in which keys, versions and parts are stored, and the documents of lifecycle rules, forms and policies.
#include "node/gateway/http/byte_ranges.h"
#include "node/gateway/http/form_parser.h"
#include "node/gateway/objects/object_parts.h"
#include "node/gateway/objects/object_path.h"
#include "node/gateway/objects/version_label.h"
#include "node/gateway/s3/form_policy.h"
#include "node/gateway/s3/lifecycle_rules.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

Result<std::vector<LifecycleRule>> one_rule(const std::string& content) {
  return read_lifecycle_rules("<LifecycleConfiguration><Rule><Status>Enabled</Status>" + content +
                              "</Rule></LifecycleConfiguration>");
}

}  // namespace

TEST_CASE("the paths of keys do not change") {
  EXPECT_EQ(paths_of("b", "a/x.y")->natural, "/b/a/x.y");
  EXPECT_EQ(paths_of("b", "a/x.y")->escaped, "/b/a/.vortex-keys/=x..y");
  EXPECT_EQ(paths_of("b", "a/x.y")->versions, "/b/a/.vortex-versions/=x..y");
  EXPECT_EQ(paths_of("b", "a//x")->escaped, "/b/a/.vortex-keys/=.~x");
  EXPECT_EQ(paths_of("b", "a/")->escaped, "/b/a/.vortex-keys/=");
  EXPECT_EQ(paths_of("b", "a/")->directory, "/b/a");
  EXPECT_EQ(paths_of("b", std::string("\0\1", 2))->escaped, "/b/.vortex-keys/=\1\1\1\2");
  EXPECT_EQ(paths_of("b", std::string(256, 'x'))->escaped,
            "/b/.vortex-keys/=" + std::string(240, 'x') + "+/=" + std::string(16, 'x'));
  for (const char* key : {"..", "../x", ".snapshots/x", "a/.vortex-versions/=x/1", ".vortex-uploads", "/"})
    EXPECT_EQ(paths_of("b", key)->natural, "");
  EXPECT(paths_of(std::string(63, 'b'), std::string(kKeyMax, '/')).ok());
}

TEST_CASE("the labels of versions do not change, and later ones come first") {
  VersionLabel label;
  label.sequence = 2;
  label.random = 0xab;
  EXPECT_EQ(label.id(), "fffffffffffffffd00000000000000ab");
  VersionLabel later = label;
  later.sequence = 16;
  later.null = later.marker = true;
  EXPECT_LE(later.name(), label.name());
  EXPECT_EQ(later.id(), "null");
  EXPECT_EQ(later.name(), "ffffffffffffffef00000000000000ab-null");
  EXPECT((node::parse_version_name(label.name()) == label));
  EXPECT((later.has_id("null") && later.has_id(later.name()) && !later.has_id(label.id())));
  for (const std::string& wrong : {label.id() + " marker", label.id() + "/..", std::string(129, 'F')})
    EXPECT(!is_version_id(wrong));
  later.imported_id = "0b7e4c1a-52d9-4f0e-9a55-3c1d2e6f7a88";
  EXPECT(!later.is_valid());
  later.null = false;
  EXPECT(later.is_valid());
  EXPECT((later.id() == later.imported_id && is_version_id(later.id())));
  later.imported_id = label.name();
  EXPECT(!later.is_valid());
}

TEST_CASE("the parts of an object are kept as far as they fit") {
  std::vector<PartChecksum> parts(2, PartChecksum{"AAAAAA==", 5});
  EXPECT_EQ(parts_text(parts), "5:AAAAAA== 5:AAAAAA==");
  parts.resize(kPartsMax, parts.front());
  parts.back().size = 1;
  EXPECT_EQ(parts_text(parts), "5*9999 1*1");
  EXPECT_EQ(parse_parts("5*9999 1*1", 49'996).size(), kPartsMax);
  for (const char* wrong : {"5*9999", "0*99999999999 49996*1", "18446744073709551615*2 49998*1", "49996"})
    EXPECT(parse_parts(wrong, 49'996).empty());
  for (std::size_t i = 0; i < parts.size(); ++i) parts[i].size = i;
  EXPECT_EQ(parts_text(parts), "");
}

TEST_CASE("a lifecycle rule that is not understood completely is refused") {
  const std::string days = "<Expiration><Days>2</Days></Expiration>";
  const auto rules =
      one_rule(days + "<Filter><And><Prefix>p</Prefix><ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter>");
  REQUIRE(rules.ok());
  EXPECT((*read_lifecycle_rules(lifecycle_xml(*rules)) == *rules));
  node::Inode file;
  file.attributes.born = 1;
  EXPECT_EQ(expiry_of(*rules, "p1", file, kDay)->at, 3 * kDay.count());
  EXPECT(!expiry_of(*rules, "q1", file, kDay));
  file.attributes.changed = kDay.count() + 1;
  EXPECT_EQ(expiry_of(*rules, "p1", file, kDay)->at, 4 * kDay.count());
  file.size = 9;
  EXPECT(!expiry_of(*rules, "p1", file, kDay));
  for (const std::string& wrong :
       {days + "<Filter><Suffix>x</Suffix></Filter>", days + "<Filter>logs/</Filter>", days + "<Prefx>logs/</Prefx>",
        days + "<Filter><Tag><Key>a</Key></Tag></Filter>", std::string("<Expiration><Days>-1</Days></Expiration>"),
        days + "<Transition><Days>1</Days></Transition>", std::string()})
    EXPECT(!one_rule(wrong).ok());
}

TEST_CASE("a form is parsed in pieces of any size") {
  const std::string form =
      "--b\r\nContent-Disposition: form-data; name=\"Key\"\r\n\r\nk\r\n--b\r\ncontent-disposition: form-data; "
      "filename=\"C:\\x; name=y\"; name=\"file\"\r\n\r\n1\r\n--a\r\n\r\n--b--\r\n";
  for (std::size_t piece = 1; piece < form.size(); ++piece) {
    FormParser parser(*form_boundary("multipart/form-data; boundary=\"b\""));
    std::string content;
    for (std::size_t begin = 0, end = 0; !parser.ended();) {
      const auto step = parser.parse(as_bytes(form).subspan(begin, end - begin));
      REQUIRE((step.ok() && (step->used > 0 || end < form.size())));
      begin += step->used;
      content.append(as_text(step->data));
      if (step->used == 0) end = std::min(end + piece, form.size());
    }
    EXPECT_EQ(content, "1\r\n--a\r\n");
    EXPECT_EQ(parser.file_name(), "x; name=y");
    EXPECT((parser.fields() == HttpFields{{"key", "k"}}));
  }
  EXPECT(FormParser("b").parse(as_bytes(std::string(kFormFieldsMax, 'x'))).is(Code::too_large));
}

TEST_CASE("the policy of a form must permit each field") {
  auto check = [](const std::string& conditions, std::int64_t now_s) {
    const HttpFields fields = {{"bucket", "b"}, {"key", "up/1"}, {"policy", "…"}};
    return check_form_policy(R"({"expiration": "1970-01-01T00:01:00.000Z", "conditions": [)" + conditions + "]}",
                             fields, now_s);
  };
  const std::string both = R"({"bucket": "b"}, ["starts-with", "$key", "up/"])";
  EXPECT_EQ(check(both + R"(, ["content-length-range", 1, 7])", 60)->most, 7);
  EXPECT(check(both, 61).is(Code::permission_denied));
  EXPECT(check(R"({"bucket": "b"})", 0).is(Code::permission_denied));
  EXPECT(check(both + R"(, ["eq", "$key", "up/2"])", 0).is(Code::permission_denied));
  EXPECT(check(both + R"(, ["ends-with", "$key", "1"])", 0).is(Code::bad_message));
}

TEST_CASE("ranges that would multiply a file are ignored") {
  EXPECT_EQ(read_ranges("bytes=0-1, 20-, -3", 10, 8)->size(), 2);
  EXPECT(read_ranges("bytes=10-", 10, 8)->empty());
  EXPECT(!read_ranges("bytes=0-,0-", 10, 8));
  EXPECT(!read_ranges("bytes=0-1,2-3", 10, 1));
  EXPECT(accepts_gzip("br, GZIP;q=0.5"));
  EXPECT(!accepts_gzip("gzip; q=0.0, br"));
}
