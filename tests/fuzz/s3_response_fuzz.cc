// Reads any bytes as the response of an S3 server. The result must not depend on the pieces in which they arrive.
#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/check.h"
#include "net/http/response.h"
#include "net/s3/listing.h"
#include "tools/import/canned_acl.h"

namespace {

using namespace vnetfs;

std::optional<http::Response> parsed(ByteView all, std::size_t piece, bool answers_head) {
  http::ResponseParser parser(answers_head);
  while (!all.empty() && !parser.ended()) {
    const std::size_t offered = std::min(piece, all.size());
    ByteView bytes = all.first(offered);
    const Result<ByteView> data = parser.parse(bytes);
    if (!data.ok()) return std::nullopt;
    CHECK(bytes.size() < offered && data->size() <= offered - bytes.size());
    parser.response().text += as_text(*data);
    all = all.subspan(offered - bytes.size());
  }
  parser.close();
  if (!parser.ended()) return std::nullopt;
  return parser.response();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView bytes(data, size);
  for (const bool answers_head : {false, true}) {
    const auto whole = parsed(bytes, size, answers_head), pieces = parsed(bytes, 1 + size % 7, answers_head);
    CHECK(whole.has_value() == pieces.has_value());
    if (!whole) continue;
    CHECK(whole->status >= 200 && whole->status == pieces->status && whole->keep_alive == pieces->keep_alive);
    CHECK(whole->headers == pieces->headers && whole->text == pieces->text);
    CHECK(!answers_head || whole->text.empty());
  }
  for (const std::string_view content : s3_client::xml_elements(as_text(bytes), "Key")) {
    CHECK(!content.contains("</Key>"));
    CHECK(s3_client::xml_unescaped(content).size() <= content.size());
  }
  if (const auto listing = s3_client::read_listing(as_text(bytes), ""); listing.ok())
    for (const s3_client::ListedObject& object : listing->objects) CHECK(object.modified_ns >= 0);
  CHECK(importer::CannedAcl::of(as_text(bytes)).name.empty() || as_text(bytes).contains("<Grant>"));
  return 0;
}
