#include "node/gateway/objects/download.h"

#include <zlib.h>

#include <algorithm>
#include <memory>

#include "base/check.h"
#include "base/limits.h"
#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/stream.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kFetchWindow = 16 * kMiB;
constexpr std::size_t kCompressorMemory = 512 * kKiB;
constexpr std::size_t kRangesMax = 32;
constexpr std::uint64_t kCompressedMin = 1 * kKiB;

std::int64_t modified_s(const node::Inode& file) { return file.attributes.modified / 1'000'000'000; }

bool range_is_wanted(const HttpRequest& request, const node::Inode& file) {
  const std::string_view condition = request.header("if-range");
  if (condition.empty()) return true;
  const auto date = parse_http_date(condition);
  // A weak ETag is that of compressed bytes.
  return date ? modified_s(file) == *date : !condition.starts_with("W/") && lists_etag(condition, etag_of(file));
}

// Null if the response has no such header.
HttpField* response_header(HttpResponse& response, std::string_view name) {
  const auto found =
      std::ranges::find(response.headers, name, [](const HttpField& one) { return lower_case(one.name); });
  return found == response.headers.end() ? nullptr : &*found;
}

bool is_compressible(HttpResponse& response, std::uint64_t size) {
  const HttpField* type = response_header(response, "content-type");
  if (!type || size < kCompressedMin || response_header(response, "content-encoding")) return false;
  const std::string text = lower_case(type->value.substr(0, type->value.find(';')));
  return text.starts_with("text/") || text.ends_with("json") || text.ends_with("xml") || text.ends_with("javascript");
}

std::string content_range(const ByteRange& range, std::uint64_t size) {
  return "bytes " + std::to_string(range.first) + "-" + std::to_string(range.first + range.length - 1) + "/" +
         std::to_string(size);
}

constexpr std::size_t kZeros = 64 * kKiB;
// Compressed or decrypted at once, so that other connections do not wait for long.
constexpr std::size_t kConvertedAtOnce = 128 * kKiB;

struct Compressor {
  Compressor() : output(kConvertedAtOnce) {
    constexpr int kGzipFormat = MAX_WBITS + 16, kMemoryLevel = 8;
    CHECK(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kGzipFormat, kMemoryLevel, Z_DEFAULT_STRATEGY) == Z_OK);
  }
  Compressor(const Compressor&) = delete;
  ~Compressor() { deflateEnd(&stream); }
  z_stream stream{};
  ByteVector output;
};

// Writes a response, as it is or compressed with gzip. The header waits for the first bytes, so that a file that
// cannot be read gets an error.
class BodyWriter final : public node::ByteSink {
 public:
  BodyWriter(HttpConnection& http, HttpResponse head, std::optional<std::uint64_t> length, bool gzip)
      : http_(http),
        head_(std::move(head)),
        length_(length),
        compressor_(gzip ? std::make_unique<Compressor>() : nullptr) {}

  Task<Status> write(std::uint64_t, Buffer bytes) override { co_return co_await add(bytes.view()); }
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override;
  Task<Status> add(ByteView bytes);
  Task<Status> finish();
  Task<Status> begin() { return http_.begin_response(*std::exchange(head_, std::nullopt), length_); }
  bool has_begun() const { return !head_; }

 private:
  Task<Status> compress(ByteView bytes, bool last);

  HttpConnection& http_;
  std::optional<HttpResponse> head_;
  const std::optional<std::uint64_t> length_;
  std::unique_ptr<Compressor> compressor_;  // null without compression
};

Task<Status> BodyWriter::compress(ByteView bytes, bool last) {
  z_stream& stream = compressor_->stream;
  ByteVector& output = compressor_->output;
  stream.next_in = const_cast<std::uint8_t*>(bytes.data());
  stream.avail_in = static_cast<std::uint32_t>(bytes.size());
  int result = Z_OK;
  while (stream.avail_in > 0 || (last && result != Z_STREAM_END)) {
    stream.next_out = output.data();
    stream.avail_out = static_cast<std::uint32_t>(output.size());
    result = deflate(&stream, last ? Z_FINISH : Z_NO_FLUSH);
    if (result < 0) co_return Error(Code::internal, "cannot compress the response");
    if (stream.avail_out == output.size()) continue;
    CO_RETURN_IF_ERROR(co_await http_.write(ByteView(output).first(output.size() - stream.avail_out)));
  }
  co_return Status();
}

Task<Status> BodyWriter::add(ByteView bytes) {
  if (head_) CO_RETURN_IF_ERROR(co_await begin());
  if (!compressor_) co_return co_await http_.write(bytes);
  while (!bytes.empty()) {
    const ByteView part = bytes.first(std::min(bytes.size(), kConvertedAtOnce));
    CO_RETURN_IF_ERROR(co_await compress(part, false));
    bytes = bytes.subspan(part.size());
  }
  co_return Status();
}

Task<Status> BodyWriter::hole(std::uint64_t, std::uint64_t length) {
  const ByteVector zeros(static_cast<std::size_t>(std::min<std::uint64_t>(length, kZeros)));
  while (length > 0) {
    const std::size_t part = static_cast<std::size_t>(std::min<std::uint64_t>(length, zeros.size()));
    CO_RETURN_IF_ERROR(co_await add(ByteView(zeros).first(part)));
    length -= part;
  }
  co_return Status();
}

Task<Status> BodyWriter::finish() {
  if (head_) CO_RETURN_IF_ERROR(co_await begin());
  if (compressor_) CO_RETURN_IF_ERROR(co_await compress(ByteView(), true));
  co_return co_await http_.end_body();
}

class DecryptingSink final : public node::ByteSink {
 public:
  DecryptingSink(RangeDecryptor& decryptor, BodyWriter& body) : decryptor_(decryptor), body_(body) {}

  Task<Status> write(std::uint64_t, Buffer bytes) override {
    for (std::size_t done = 0; done < bytes.size(); done += kConvertedAtOnce) {
      const ByteView stored = bytes.view().subspan(done, std::min(bytes.size() - done, kConvertedAtOnce));
      CO_ASSIGN_OR_RETURN(const ByteView plain, decryptor_.add(stored));
      if (!plain.empty()) CO_RETURN_IF_ERROR(co_await body_.add(plain));
    }
    co_return Status();
  }
  // A very short chunk of ciphertext can consist of zeros.
  Task<Status> hole(std::uint64_t offset, std::uint64_t length) override {
    if (length > kZeros) co_return Error(Code::damaged, "the encrypted object has a hole");
    const ByteVector zeros(length);
    co_return co_await write(offset, Buffer::copy_of(zeros));
  }

 private:
  RangeDecryptor& decryptor_;
  BodyWriter& body_;
};

// What the body of a response consists of.
struct BodyPlan {
  std::vector<ByteRange> ranges;
  std::vector<std::string> texts;  // before each range, and behind the last one; empty for a single range

  std::uint64_t length() const {
    std::uint64_t bytes = 0;
    for (const ByteRange& range : ranges) bytes += range.length;
    for (const std::string& text : texts) bytes += text.size();
    return bytes;
  }
};

// Makes the response one with these ranges.
BodyPlan plan_ranges(Env& env, std::vector<ByteRange> ranges, std::uint64_t size, HttpResponse& response) {
  BodyPlan plan{.ranges = std::move(ranges)};
  response.status = 206;
  if (plan.ranges.size() == 1) {
    response.add("Content-Range", content_range(plan.ranges.front(), size));
    return plan;
  }
  const std::string boundary = env.random().id().hex();
  HttpField& type = *response_header(response, "content-type");
  std::erase_if(type.value, [](char c) { return c == '\r' || c == '\n'; });
  for (const ByteRange& range : plan.ranges)
    plan.texts.push_back("\r\n--" + boundary + "\r\nContent-Type: " + type.value +
                         "\r\nContent-Range: " + content_range(range, size) + "\r\n\r\n");
  plan.texts.push_back("\r\n--" + boundary + "--\r\n");
  type.value = "multipart/byteranges; boundary=" + boundary;
  return plan;
}

Task<Status> fetch_stored(node::ClientParts& client, const node::OpenedFile& file, ByteRange range,
                          node::ByteSink& sink, node::TransferMemory& memory) {
  node::Fetcher fetcher(client.env, client.files, client.holders);
  node::FetchOptions options;
  options.offset = range.first;
  options.length = range.length;
  options.window_bytes = kFetchWindow;
  options.memory = &memory;
  options.record_timeout = client.timeout;
  options.accept_ciphertext = true;
  co_return co_await fetcher.fetch(file, sink, std::move(options));
}

Task<Status> send_body(BodyWriter& body, node::ClientParts& client, const node::OpenedFile& file, const BodyPlan& plan,
                       const std::optional<ObjectCipher>& cipher, node::TransferMemory& memory) {
  for (std::size_t i = 0; i < plan.ranges.size(); ++i) {
    if (!plan.texts.empty()) CO_RETURN_IF_ERROR(co_await body.add(as_bytes(plan.texts[i])));
    if (cipher) {
      RangeDecryptor decryptor(*cipher, plan.ranges[i]);
      DecryptingSink sink(decryptor, body);
      CO_RETURN_IF_ERROR(co_await fetch_stored(client, file, decryptor.stored_range(), sink, memory));
    } else {
      CO_RETURN_IF_ERROR(co_await fetch_stored(client, file, plan.ranges[i], body, memory));
    }
  }
  if (!plan.texts.empty()) CO_RETURN_IF_ERROR(co_await body.add(as_bytes(plan.texts.back())));
  co_return co_await body.finish();
}

}  // namespace

unsigned failed_condition(const HttpRequest& request, const node::Inode& file, const std::string& prefix) {
  if (!request.has_header_with(prefix + "if-")) return 0;
  const std::string etag = etag_of(file);
  const std::string_view match = request.header(prefix + "if-match");
  const std::string_view none_match = request.header(prefix + "if-none-match");
  const auto unmodified = parse_http_date(request.header(prefix + "if-unmodified-since"));
  const auto modified = parse_http_date(request.header(prefix + "if-modified-since"));
  if (!match.empty() && !lists_etag(match, etag)) return 412;
  if (match.empty() && unmodified && modified_s(file) > *unmodified) return 412;
  if (!none_match.empty()) return lists_etag(none_match, etag) ? 304 : 0;
  return modified && modified_s(file) <= *modified ? 304 : 0;
}

bool has_conditions(const HttpRequest& request) {
  return !request.header("if-match").empty() || !request.header("if-none-match").empty() ||
         !request.header("if-unmodified-since").empty();
}

bool conditions_hold(const HttpRequest& request, const node::Inode& file) {
  const std::string_view match = request.header("if-match"), none_match = request.header("if-none-match");
  const std::string etag = etag_of(file);
  if (!none_match.empty() && lists_etag(none_match, etag)) return false;
  if (!match.empty()) return lists_etag(match, etag);
  const auto unmodified = parse_http_date(request.header("if-unmodified-since"));
  return !unmodified || modified_s(file) <= *unmodified;
}

Task<Reply> send_file(HttpConnection& http, node::ClientParts& client, RequestMemory memory, node::OpenedFile file,
                      HttpResponse response, DownloadOptions options) {
  const HttpRequest& request = http.request();
  if (!options.cipher) CO_EXPLAIN_IF_ERROR(node::check_plaintext(file.inode), s3::kNoSuchKey);
  const std::uint64_t size = object_size(file.inode);
  const bool compressible = options.plain_http && is_compressible(response, size);
  if (compressible) response.add("Vary", "Accept-Encoding");
  // Conditions and ranges are not meant for the page that explains an error.
  const bool requested = response.status == 200 && !options.part_as_whole;
  const unsigned failed = requested ? failed_condition(request, file.inode, std::string()) : 0;
  if (failed == 412) co_return refuse(s3::kPreconditionFailed);
  if (failed != 0) {
    Reply reply(failed);
    reply.head.headers = std::move(response.headers);
    // Clients would compare them with the body, which is missing.
    std::erase_if(reply.head.headers, [](const HttpField& one) { return one.name.starts_with("x-amz-checksum-"); });
    co_return reply;
  }
  std::optional<std::vector<ByteRange>> ranges;
  if (requested && range_is_wanted(request, file.inode))
    ranges = read_ranges(request.header("range"), size, options.plain_http ? kRangesMax : 1);
  if (ranges && ranges->empty()) {
    Reply reply = refuse(s3::kInvalidRange);
    reply.head.add("Content-Range", "bytes */" + std::to_string(size));
    co_return reply;
  }
  BodyPlan plan;
  plan.ranges.push_back(options.part.value_or(ByteRange{0, size}));
  if (options.part && options.part->length > 0 && !options.part_as_whole) ranges = plan.ranges;
  if (ranges) plan = plan_ranges(client.env, *ranges, size, response);
  const bool whole_answer = request.method != "HEAD";
  SharedTransferMemory window(memory, client);
  if (options.cipher) window.add_overhead(2 * kConvertedAtOnce);
  if (whole_answer && file.inode.manifest) {
    const std::size_t piece = std::min<std::uint64_t>(file.inode.size, node::FetchOptions::kNarrowWindow);
    const Status reserved = co_await window.reserve(piece);
    if (reserved.is(Code::cancelled)) co_return already_sent();
    CO_EXPLAIN_IF_ERROR(reserved, s3::kNoSuchKey);
  }
  std::optional<KeyPermit> compression;
  if (compressible && whole_answer && !ranges && accepts_gzip(request.header("accept-encoding")))
    compression = memory.try_acquire(client, kCompressorMemory);
  std::optional<std::uint64_t> length = plan.length();
  if (compression) {
    length.reset();
    response_header(response, "etag")->value.insert(0, "W/");
    response.add("Content-Encoding", "gzip");
  }
  BodyWriter body(http, std::move(response), length, compression.has_value());
  auto sending = whole_answer ? send_body(body, client, file, plan, options.cipher, window) : body.begin();
  const Status sent = co_await std::move(sending);
  // The error does not keep its code: a missing chunk must not look like a missing file.
  if (!body.has_begun() && !sent.is(Code::cancelled))
    co_return refuse(s3::kServiceUnavailable, "cannot read the file: " + std::string(sent.error().message()));
  // The client notices that bytes are missing.
  if (!sent.ok()) http.close();
  co_return already_sent();
}

}  // namespace vnetfs::gateway
