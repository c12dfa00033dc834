#include "tools/gateway/download.h"

#include <algorithm>
#include <charconv>

#include "node/transfer/fetcher.h"
#include "tools/gateway/dates.h"
#include "tools/gateway/object_metadata.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kFetchWindow = 16 * kMiB;
constexpr std::size_t kZeros = 64 * kKiB;
// Larger files are read in chunks.
constexpr std::uint64_t kSmallDownload = 1 * kMiB;

class ResponseSink final : public node::ByteSink {
 public:
  explicit ResponseSink(HttpConnection& http) : http_(http) {}
  Task<Status> write(std::uint64_t, Buffer bytes) override { co_return co_await http_.write(bytes.view()); }
  Task<Status> hole(std::uint64_t, std::uint64_t length) override {
    const ByteVector zeros(static_cast<std::size_t>(std::min<std::uint64_t>(length, kZeros)));
    while (length > 0) {
      const std::size_t part = static_cast<std::size_t>(std::min<std::uint64_t>(length, zeros.size()));
      CO_RETURN_IF_ERROR(co_await http_.write(ByteView(zeros).first(part)));
      length -= part;
    }
    co_return Status();
  }

 private:
  HttpConnection& http_;
};

std::int64_t modified_s(const node::Inode& file) { return file.attributes.modified / 1'000'000'000; }

bool range_is_wanted(const HttpRequest& request, const node::Inode& file) {
  const std::string_view condition = request.header("if-range");
  if (condition.empty()) return true;
  const auto date = parse_http_date(condition);
  return date ? modified_s(file) <= *date : lists_etag(condition, etag_of(file));
}

std::optional<std::uint64_t> range_bound(std::string_view text) {
  std::uint64_t number = 0;
  auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (text.empty() || failure != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace

bool lists_etag(std::string_view list, const std::string& etag) {
  return list == "*" || list == etag || list.find("\"" + etag + "\"") != std::string_view::npos;
}

unsigned failed_condition(const HttpRequest& request, const node::Inode& file, const std::string& prefix) {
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

RangeKind read_range(std::string_view header, std::uint64_t size, ByteRange& into) {
  constexpr std::string_view kUnit = "bytes=";
  into.first = 0;
  into.length = size;
  const std::size_t hyphen = header.find('-');
  if (!header.starts_with(kUnit) || hyphen == std::string_view::npos) return RangeKind::whole;
  const std::string_view from = header.substr(kUnit.size(), hyphen - kUnit.size()), to = header.substr(hyphen + 1);
  const auto first = range_bound(from), last = range_bound(to);
  if ((!first && !from.empty()) || (!last && !to.empty()) || (!first && !last)) return RangeKind::whole;
  if (!first) {
    into.length = std::min(*last, size);
    into.first = size - into.length;
    return into.length > 0 ? RangeKind::part : RangeKind::unsatisfiable;
  }
  if (last && *last < *first) return RangeKind::whole;
  if (*first >= size) return RangeKind::unsatisfiable;
  into.first = *first;
  into.length = std::min(last.value_or(size - 1), size - 1) - *first + 1;
  return RangeKind::part;
}

Task<Reply> send_file(HttpConnection& http, node::ClientParts& client, TransferLimits& limits, node::OpenedFile file,
                      HttpResponse response) {
  const HttpRequest& request = http.request();
  const std::uint64_t size = file.inode.size;
  const unsigned failed = failed_condition(request, file.inode, std::string());
  if (failed == 412) co_return refuse(s3::kPreconditionFailed);
  if (failed != 0) {
    Reply reply(failed);
    reply.head.headers = std::move(response.headers);
    // Clients would compare them with the body, which is missing.
    std::erase_if(reply.head.headers, [](const HttpField& one) { return one.name.starts_with("x-amz-checksum-"); });
    co_return reply;
  }
  ByteRange range;
  RangeKind kind = RangeKind::whole;
  if (range_is_wanted(request, file.inode)) kind = read_range(request.header("range"), size, range);
  range.length = kind == RangeKind::whole ? size : range.length;
  if (kind == RangeKind::unsatisfiable) {
    Reply reply = refuse(s3::kInvalidRange);
    reply.head.add("Content-Range", "bytes */" + std::to_string(size));
    co_return reply;
  }
  if (kind == RangeKind::part) {
    response.status = 206;
    response.add("Content-Range", "bytes " + std::to_string(range.first) + "-" +
                                      std::to_string(range.first + range.length - 1) + "/" + std::to_string(size));
  }
  std::unique_ptr<KeyPermit> permit;
  const bool whole_answer = request.method != "HEAD";
  if (whole_answer && range.length > kSmallDownload) {
    auto acquired = co_await limits.acquire(client, limits.downloads, 1);
    if (acquired.is(Code::cancelled)) co_return already_sent();
    if (!acquired.ok()) co_return explain(acquired.error(), s3::kNoSuchKey);
    permit = std::move(*acquired);
  }
  Status begun = co_await http.begin_response(std::move(response), range.length);
  if (!begun.ok() || !whole_answer) co_return already_sent();
  ResponseSink sink(http);
  node::FetchOptions options;
  options.offset = range.first;
  options.length = range.length;
  options.window_bytes = kFetchWindow;
  options.record_timeout = client.timeout;
  node::Fetcher fetcher(client.env, client.files, client.holders);
  Status fetched = co_await fetcher.fetch(std::move(file), sink, std::move(options));
  // The client notices that bytes are missing.
  if (!fetched.ok()) http.close();
  co_return already_sent();
}

}  // namespace vnetfs::gateway
