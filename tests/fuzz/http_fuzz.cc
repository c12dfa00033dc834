// The input as an HTTP request with a signature, as a body in signed chunks, as headers, and as the documents of
// requests.
#include <algorithm>

#include "base/check.h"
#include "node/gateway/http/aws_chunks.h"
#include "node/gateway/http/http_parser.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/trusted_proxies.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/s3/cors.h"
#include "node/gateway/s3/signature_v2.h"
#include "node/gateway/webdav/if_header.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

constexpr std::int64_t kNow = 1'800'000'000;

// Gives a parser the input in pieces of `step` bytes until `ended`. Returns the bytes of the body, or nothing if the
// input is malformed or incomplete.
template <class Parse, class Ended>
std::optional<std::string> feed(ByteView input, std::size_t step, Parse parse, Ended ended) {
  std::string data;
  std::size_t begin = 0, end = 0;
  while (!ended()) {
    auto one = parse(input.subspan(begin, end - begin));
    if (!one.ok()) return std::nullopt;
    CHECK(one->used <= end - begin && one->data.size() <= one->used);
    begin += one->used;
    data.append(as_text(one->data));
    if (one->used > 0) continue;
    if (end == input.size()) return std::nullopt;
    end = std::min(end + step, input.size());
  }
  return data;
}

std::optional<std::string> parse_request(ByteView input, std::size_t step) {
  HttpParser parser;
  auto parse = [&parser](ByteView bytes) { return parser.parse(bytes); };
  if (!feed(input, step, parse, [&parser] { return parser.has_header(); })) return std::nullopt;
  const auto request = parser.take_request();
  if (!request.ok()) return std::nullopt;
  const RequestOrigin origin = TrustedProxies::parse("10.0.0.0/8")->origin_of(*request, {"10.0.0.7"});
  CHECK(node::IpNetwork::parse(origin.address).has_value());
  CHECK(uri_decode(uri_encode(request->path, Slashes::keep)) == request->path);
  if (auto signature = read_signature(*request); signature.ok())
    CHECK(!verify(*request, *signature, HmacKey(signing_key("secret", signature->scope).bytes), kNow).ok());
  if (auto signature = read_signature_v2(*request); signature.ok())
    CHECK(!verify_v2(*request, *signature, "secret", std::string(), kNow).ok());
  return request->method + request->target;
}

std::optional<std::string> decode_chunks(ByteView input, std::size_t step) {
  AwsChunks chunks(std::nullopt);
  auto decode = [&chunks](ByteView bytes) { return chunks.decode(bytes); };
  return feed(input, step, decode, [&chunks] { return chunks.ended(); });
}

// What is stored can be read again.
void read_documents(std::string_view text) {
  if (auto rules = read_cors_rules(text); rules.ok()) CHECK(read_cors_rules(cors_xml(*rules)).ok());
  if (auto tags = tags_in_header(text); tags.ok()) CHECK(tags_in_header(tags_text(*tags)).ok());
  if (auto tags = read_tag_set(text); tags.ok()) {
    HttpFields again;
    CHECK(parse_query(tags_text(*tags), again).ok() && again.size() == tags->size());
  }
  if (auto lock = read_lock_info(text); lock.ok()) CHECK(lock->owner.empty() || !element_in(lock->owner).empty());
  if (auto changes = read_property_changes(text); changes.ok())
    for (const PropertyChange& one : *changes) CHECK(one.element.empty() || !element_in(one.element).empty());
  if (auto condition = parse_if(text); condition.ok())
    for (const IfList& list : condition->lists) CHECK(!list.conditions.empty());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView input(data, size);
  const auto whole = parse_request(input, size), pieces = parse_request(input, 3);
  if (whole && pieces) CHECK(*whole == *pieces);
  CHECK(decode_chunks(input, size) == decode_chunks(input, 3));
  AwsChunks verified{ChunkSignatures()};
  auto decode = [&verified](ByteView bytes) { return verified.decode(bytes); };
  if (const auto forged = feed(input, size, decode, [&verified] { return verified.ended(); })) {
    ChunkVerifier verifier{ChunkSignatures()};
    verifier.expect(verified.take_signed());
    verifier.update(as_bytes(*forged));
    CHECK(verifier.forged());
  }
  if (auto list = read_delete_list(as_text(input)); list.ok()) CHECK(!list->objects.empty());
  if (auto parts = read_part_list(as_text(input)); parts.ok()) CHECK(!parts->empty());
  read_documents(as_text(input));
  return 0;
}
