// What WebDAV clients store as XML, and what one request can cost.
#include "node/gateway/http/xml.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

std::string repeated(const std::string& text, int times) {
  std::string all;
  for (int i = 0; i < times; ++i) all.append(text);
  return all;
}

std::string request_for(const std::string& name_space, const std::string& names) {
  return "<propfind xmlns=\"" + name_space + "\"><prop>" + names + "</prop></propfind>";
}

std::string change_of(const std::string& name_space, const std::string& properties) {
  return "<D:propertyupdate xmlns:D=\"DAV:\" xmlns=\"" + name_space + "\"><D:set><D:prop>" + properties +
         "</D:prop></D:set></D:propertyupdate>";
}

}  // namespace

TEST_CASE("the properties that a request names are read, each once") {
  auto names = read_property_names(
      "<D:propfind xmlns:D=\"DAV:\" xmlns:x=\"urn:x\"><D:prop><D:getetag/><x:a/><b/><x:a/></D:prop></D:propfind>");
  REQUIRE(names.ok());
  EXPECT((*names == std::vector<XmlName>{{"DAV:", "getetag"}, {"urn:x", "a"}, {"", "b"}}));
  EXPECT(read_property_names("")->empty());
  EXPECT(read_property_names("<propfind>").is(Code::bad_message));
}

TEST_CASE("a short request cannot name much more than it contains") {
  const std::string long_name(30'000, 'n');
  EXPECT(read_property_names(request_for(long_name, repeated("<a/>", 8'700))).is(Code::bad_message));
  EXPECT(read_property_names(request_for(long_name, repeated("<a/>", 1000))).is(Code::bad_message));
  EXPECT(read_property_names(request_for("DAV:", repeated("<a/>", 3000))).is(Code::bad_message));
  std::string many;
  for (int i = 0; i < 101; ++i) many.append("<a" + std::to_string(i) + "/>");
  EXPECT(read_property_names(request_for("DAV:", many)).is(Code::too_large));
  // Each property would be stored with all namespaces that are declared around it.
  std::string namespaces;
  for (int i = 0; i < 40; ++i) namespaces.append("\" xmlns:n" + std::to_string(i) + "=\"urn:" + std::string(200, 'n'));
  EXPECT(read_property_changes(change_of("urn:x" + namespaces, "<a/><b/>")).ok());
  EXPECT(read_property_changes(change_of("urn:x" + namespaces, many)).is(Code::too_large));
}

TEST_CASE("an element that would make other documents malformed is not stored") {
  auto changes = read_property_changes(change_of("urn:x", "<a b=\"1\">&amp;<c>\xc3\xa4</c></a>"));
  REQUIRE(changes.ok());
  const std::string& stored = changes->front().element;
  EXPECT_EQ(element_in(stored), stored);
  for (const char* wrong : {"<a b=\"1\" b=\"2\"/>", "<a n:b=\"1\"/>", "<n:a/>", "<a><n:b/></a>", "<a>&#1;</a>",
                            "<a>\xff</a>", "<a>\xed\xa0\x80</a>", "<a:b:c xmlns:a=\"urn:a\"/>", "<a xmlns:b=\"\"/>",
                            "<a xmlns:b=\"urn:1\" xmlns:c=\"urn:1\" b:d=\"\" c:d=\"\"/>", "<a xmlns=\"}\"/>"}) {
    CAPTURE(wrong);
    EXPECT(read_property_changes(change_of("urn:x", wrong)).is(Code::bad_message));
  }
  // Attributes of a file can have been set by other means.
  for (const char* wrong : {"", "text", "<a/><b/>", "<a>", "<a b=\"1\" b=\"2\"/>"}) EXPECT(element_in(wrong).empty());
  EXPECT_EQ(element_in("<!DOCTYPE a><?b?><a>&c;</a>"), "<a xmlns=\"\">&amp;c;</a>");
}

TEST_CASE("an element that is nested deeply is refused without recursion") {
  const int depth = 1'000'000;
  EXPECT(element_in(repeated("<a>", depth) + repeated("</a>", depth)).empty());
  EXPECT(!element_in(repeated("<a>", 30) + repeated("</a>", 30)).empty());
}
