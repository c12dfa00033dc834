// The examples of https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html and its neighbours.
#include "node/gateway/http/aws_chunks.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/object_metadata.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

constexpr std::string_view kExampleSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
constexpr std::string_view kNothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
constexpr std::string_view kExampleCredential = "AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request";
constexpr std::int64_t kExampleTime = 1369353600;  // 2013-05-24

HttpRequest example_request(std::string method, std::string target, HttpFields headers) {
  HttpRequest request;
  request.method = std::move(method);
  request.target = std::move(target);
  request.headers = std::move(headers);
  REQUIRE(parse_target(request).ok());
  return request;
}

// Adds what all examples have in common.
HttpRequest signed_example(std::string target, HttpFields more, const std::string& names,
                           const std::string& signature) {
  HttpFields headers = {{"host", "examplebucket.s3.amazonaws.com"},
                        {"x-amz-date", "20130524T000000Z"},
                        {"x-amz-content-sha256", std::string(kNothing)},
                        {"authorization", "AWS4-HMAC-SHA256 Credential=" + std::string(kExampleCredential) +
                                              ",SignedHeaders=" + names + ",Signature=" + signature}};
  headers.insert(headers.end(), more.begin(), more.end());
  return example_request("GET", std::move(target), std::move(headers));
}

Status verify_example(const HttpRequest& request, std::int64_t now_s) {
  auto signature = read_signature(request);
  REQUIRE(signature.ok());
  return verify(request, *signature, HmacKey(signing_key(kExampleSecret, signature->scope).bytes), now_s);
}

}  // namespace

TEST_CASE("signatures of the documentation of AWS are accepted, and refused when anything differs") {
  const std::string right = "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41";
  const std::string names = "host;range;x-amz-content-sha256;x-amz-date";
  HttpRequest request = signed_example("/test.txt", {{"range", "bytes=0-9"}}, names, right);
  EXPECT(verify_example(request, kExampleTime).ok());
  EXPECT(verify_example(request, kExampleTime + 3600).is(Code::expired));
  EXPECT(verify_example(request, kExampleTime - 3600).is(Code::expired));
  EXPECT(verify_example(signed_example("/test.tx", {{"range", "bytes=0-9"}}, names, right), kExampleTime)
             .is(Code::unauthenticated));
  EXPECT(verify_example(signed_example("/test.txt", {{"range", "bytes=0-8"}}, names, right), kExampleTime)
             .is(Code::unauthenticated));
  EXPECT(verify_example(signed_example("/test.txt", {{"range", "bytes=0-9"}, {"x-amz-acl", "x"}}, names, right),
                        kExampleTime)
             .is(Code::permission_denied));
  const std::string listing = "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7";
  request = signed_example("/?prefix=J&max-keys=2", {}, "host;x-amz-content-sha256;x-amz-date", listing);
  EXPECT(verify_example(request, kExampleTime).ok());
}

TEST_CASE("a presigned URL is valid until it expires") {
  const std::string target =
      "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2F"
      "aws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature="
      "aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404";
  const HttpRequest request = example_request("GET", target, {{"host", "examplebucket.s3.amazonaws.com"}});
  EXPECT(is_signed(request));
  EXPECT(verify_example(request, kExampleTime + 86400).ok());
  EXPECT(verify_example(request, kExampleTime + 86401).is(Code::expired));
}

TEST_CASE("metadata can be in a presigned URL") {
  HttpRequest request = example_request(
      "PUT", "/b/o?x-amz-meta-a=1&X-Amz-Meta-B=2&other=3&X-Amz-Date=5&x-amz-checksum-crc32=6", {{"x-amz-meta-c", "4"}});
  const HttpFields contained = headers_in_query(request);
  REQUIRE_EQ(contained.size(), 2);
  request.headers.insert(request.headers.end(), contained.begin(), contained.end());
  auto metadata = metadata_in(request);
  REQUIRE(metadata.ok());
  REQUIRE_EQ(metadata->size(), 3);
  EXPECT_EQ(metadata->at(1).name, "user.s3.x-amz-meta-b");
  EXPECT_EQ(as_text(metadata->at(1).value), "2");
}

TEST_CASE("signed chunks are decoded, however they are divided, and a change is noticed") {
  ChunkSignatures signatures;
  signatures.time = "20130524T000000Z";
  signatures.scope = "20130524/us-east-1/s3/aws4_request";
  signatures.key = signing_key(kExampleSecret, signatures.scope);
  signatures.previous = "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9";
  const std::string body =
      "10000;chunk-signature=ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648\r\n" +
      std::string(65536, 'a') +
      "\r\n400;chunk-signature=0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497\r\n" +
      std::string(1024, 'a') +
      "\r\n0;chunk-signature=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9\r\n\r\n";
  auto decode_by = [&signatures](std::string text, std::size_t step) -> Result<std::size_t> {
    AwsChunks chunks(signatures);
    ChunkVerifier verifier(signatures);
    std::size_t begin = 0, end = 0, data = 0;
    while (!chunks.ended()) {
      ASSIGN_OR_RETURN(AwsChunks::Step one, chunks.decode(as_bytes(text).subspan(begin, end - begin)));
      begin += one.used;
      data += one.data.size();
      verifier.expect(chunks.take_signed());
      verifier.update(one.data);
      if (verifier.forged()) return Code::unauthenticated;
      if (one.used > 0) continue;
      if (end == text.size()) return Code::end_of_stream;
      end = std::min(end + step, text.size());
    }
    return data;
  };
  for (std::size_t step : {1, 7, 1000, 100'000}) {
    auto decoded = decode_by(body, step);
    REQUIRE(decoded.ok());
    EXPECT_EQ(*decoded, 66560);
  }
  std::string changed = body;
  changed[1000] = 'b';
  EXPECT(decode_by(changed, 1000).is(Code::unauthenticated));
  EXPECT(decode_by(body.substr(0, body.size() - 2), 1000).is(Code::end_of_stream));
  EXPECT(decode_by(body.substr(0, body.size() - 2) + "unsigned:1\r\n\r\n", 1000).is(Code::unauthenticated));
  EXPECT(decode_by("zz\r\n", 1000).is(Code::bad_message));
}

TEST_CASE("checksums match their published test values") {
  const std::pair<std::string, std::string> expected[] = {
      {"x-amz-checksum-crc32", "cbf43926"},
      {"x-amz-checksum-crc32c", "e3069283"},
      {"x-amz-checksum-crc64nvme", "ae8b14860a799888"},
      {"x-amz-checksum-sha1", "f7c3bc1d808e04732adf679965ccc34ca7ae3441"}};
  for (const auto& [name, value] : expected) {
    auto whole = make_checksum(name), parts = make_checksum(name);
    whole->update(as_bytes("123456789"));
    for (char digit = '1'; digit <= '9'; ++digit) parts->update(as_bytes(std::string(1, digit)));
    EXPECT_EQ(to_hex(whole->finish()), value);
    EXPECT_EQ(to_hex(parts->finish()), value);
  }
  EXPECT(make_checksum("x-amz-checksum-other") == nullptr);
  EXPECT_EQ(to_base64(as_bytes("ab")), "YWI=");
  EXPECT((from_base64("YWI=") == to_vector(as_bytes("ab"))));
  EXPECT(!from_base64("YWI").has_value());
}

TEST_CASE("dates are written and read in the formats of HTTP and S3") {
  constexpr std::int64_t kNs = kExampleTime * 1'000'000'000 + 5'000'000;
  EXPECT_EQ(http_date(kNs), "Fri, 24 May 2013 00:00:00 GMT");
  EXPECT_EQ(http_date(1'709'251'199'999'999'999), "Thu, 29 Feb 2024 23:59:59 GMT");
  EXPECT_EQ(iso_date(kNs), "2013-05-24T00:00:00.005Z");
  EXPECT_EQ(iso_date(-1), "1969-12-31T23:59:59.999Z");
  EXPECT_EQ(iso_date(INT64_MAX), "2262-04-11T23:47:16.854Z");
  EXPECT_EQ(iso_date(INT64_MIN), "1677-09-21T00:12:43.145Z");
  EXPECT((parse_http_date(http_date(kNs)) == kExampleTime));
  EXPECT((parse_basic_date("20130524T000000Z") == kExampleTime));
  EXPECT(!parse_http_date("yesterday").has_value());
}
