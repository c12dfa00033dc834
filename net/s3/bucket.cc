#include "net/s3/bucket.h"

#include <algorithm>
#include <cmath>

#include "base/semaphore.h"
#include "net/http/digest.h"

namespace vnetfs::s3_client {

namespace {
constexpr std::size_t kWindowedBytesMin = 128 * kKiB;
}  // namespace

// Dozens of connections on a slow link lose packets, and starve each other and small requests. So the large transfers
// of one direction are limited to what the link carries in some seconds. Callers limit the memory.
class Bucket::Window {
 public:
  explicit Window(Loop& loop) : bytes_(loop, kFirst) {}

  Task<Result<Permit>> enter(std::size_t bytes) { return bytes_.acquire(bytes); }
  std::uint64_t completed() const { return completed_; }
  bool busy() const { return bytes_.used() > 0; }
  // A transfer has succeeded. `before`: completed() when it began. `yields`: the other direction has priority.
  void note_transfer(std::size_t bytes, std::uint64_t before, Duration took, bool yields) {
    completed_ += bytes;
    const double rate = static_cast<double>(completed_ - before) / to_seconds(took + milliseconds(1));
    rate_ = rate_ > 0 ? std::lerp(rate_, rate, kSampleWeight) : rate;
    // A second transfer fills the round trip between two others. It may be somewhat larger.
    const std::size_t pair = std::min(bytes * 5 / 2, carried_in(kPairTime));
    bytes_.set_limit(std::max(bytes, yields ? carried_in(kYieldingTime) : std::max(pair, carried_in(kTime))));
  }
  void open_wide() { bytes_.set_limit(kWidest); }

 private:
  // Measured: on a line of 10 Mbit/s, two connections are fastest, and on one of 50 Mbit/s three.
  static constexpr Duration kTime = milliseconds(2500), kPairTime = seconds(16), kYieldingTime = seconds(1);
  // The number of connections should be steady: one that is added to a full link can starve for many seconds.
  static constexpr double kSampleWeight = 0.25;
  static constexpr std::size_t kFirst = kChunkSizeDefault + kMiB, kWidest = 1024 * kMiB;

  std::size_t carried_in(Duration time) const { return static_cast<std::size_t>(rate_ * to_seconds(time)); }

  Semaphore bytes_;
  std::uint64_t completed_ = 0;  // bytes
  double rate_ = 0;              // bytes per second
};

Bucket::Bucket(Env& env, const Location& location, http::Url endpoint, ClientOptions options)
    : env_(env),
      name_(location.bucket),
      prefix_(location.prefix),
      client_(env, std::move(endpoint), location.credentials, std::move(options)),
      uploads_(std::make_unique<Window>(env.loop())),
      downloads_(std::make_unique<Window>(env.loop())) {}

Bucket::~Bucket() = default;

Result<std::unique_ptr<Bucket>> Bucket::open(Env& env, const Location& location, ClientOptions options) {
  ASSIGN_OR_RETURN(http::Url endpoint, parse_endpoint(location.endpoint));
  if (location.bucket.empty() || location.bucket.contains('/'))
    return Error(Code::invalid_argument, "invalid name of a bucket: '" + location.bucket + "'");
  if (!location.authorities.empty()) {
    ASSIGN_OR_RETURN(options.trusted, http::TlsCertificate::trust_pem(location.authorities));
  }
  return std::unique_ptr<Bucket>(new Bucket(env, location, std::move(endpoint), std::move(options)));
}

Request Bucket::for_bucket(std::string method, http::HttpFields query) const {
  return {{}, std::move(method), "/" + name_, std::move(query)};
}

Request Bucket::for_object(std::string method, const std::string& key) const {
  return {{}, std::move(method), "/" + name_ + "/" + prefix_ + key};
}

Task<Result<Response>> Bucket::transfer(Request& request, std::size_t bytes) {
  if (bytes < kWindowedBytesMin) co_return co_await client_.send(request);
  const bool upload = request.length > 0;
  request.traffic = upload ? http::Traffic::upload : http::Traffic::download;
  Window& window = upload ? *uploads_ : *downloads_;
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await window.enter(bytes));
  const Instant begun = env_.now();
  const std::uint64_t before = window.completed();
  Result<Response> response = co_await client_.send(request);
  if (response.ok()) {
    // Downloads that fill the queue of the link delay the acknowledgements of uploads, which then cannot speed up.
    window.note_transfer(bytes, before, env_.now() - begun, !upload && uploads_->busy());
  } else if (code_info(response.error().code()).retry_may_help && env_.now() > client_.last_progress() + seconds(2)) {
    // During an outage, requests must not wait for each other's timeouts.
    window.open_wide();
  }
  co_return response;
}

Task<Status> Bucket::put(std::string key, ByteView bytes) {
  auto md5 = [bytes] {
    const auto digest = http::make_md5();
    digest->update(bytes);
    return to_base64(digest->finish());
  };
  const std::string digest = co_await env_.pool().run(md5);
  Request request = for_object("PUT", key);
  request.headers = {{"content-md5", digest}};
  request.length = bytes.size();
  request.source = [bytes](MutableBytes into, std::uint64_t offset) {
    std::copy_n(bytes.data() + offset, into.size(), into.data());
  };
  CO_RETURN_IF_ERROR(co_await transfer(request, bytes.size()));
  co_return Status();
}

Task<Result<Buffer>> Bucket::get(std::string key, std::size_t size_max) {
  Request request = for_object("GET", key);
  request.text_max = size_max;
  CO_ASSIGN_OR_RETURN(const Response response, co_await client_.send(request));
  if (response.status != 200 || (!response.length && response.header("transfer-encoding").empty()))
    co_return Error(Code::damaged, "GET " + request.path + ": the response does not show that it is complete");
  co_return Buffer::copy_of(as_bytes(response.text));
}

Task<Result<Buffer>> Bucket::get_range(std::string key, std::uint64_t offset, std::size_t length) {
  if (length == 0) co_return Buffer();
  const std::string range = std::to_string(offset) + "-" + std::to_string(offset + length - 1);
  Error wrong(Code::damaged, "the store has not sent the bytes " + range);
  Buffer buffer = Buffer::allocate(length);
  std::uint64_t received = 0;
  Request request = for_object("GET", key);
  request.headers = {{"range", "bytes=" + range}};
  request.sink = [&](ByteView bytes, std::uint64_t at) -> Status {
    received = at + bytes.size();
    if (received > length) return wrong;
    std::copy(bytes.begin(), bytes.end(), buffer.writable().data() + at);
    return Status();
  };
  CO_ASSIGN_OR_RETURN(const Response response, co_await transfer(request, length));
  const bool right_start =
      response.status == 206 ? response.header("content-range").starts_with("bytes " + range + "/") : offset == 0;
  if (!right_start || received != length) co_return std::move(wrong).with_context("GET " + request.path);
  co_return buffer;
}

Task<Status> Bucket::erase(std::string key) {
  const Request request = for_object("DELETE", key);
  const Result<Response> response = co_await client_.send(request);
  if (!response.ok() && !response.is(Code::not_found)) co_return response.error();
  co_return Status();
}

Task<Result<Listing>> Bucket::list_page(Request request, std::string marker, std::string version_marker) {
  request.query.push_back({"encoding-type", "url"});
  CO_ASSIGN_OR_RETURN(const Response response, co_await client_.send(request));
  Result<Listing> page = read_listing(response.text, prefix_);
  if (page.ok() && !marker.empty() && page->next == marker && page->next_version == version_marker)
    page = Error(Code::bad_message, "the listing does not advance");
  if (!page.ok()) co_return std::move(page).error().with_context("GET " + request.path);
  co_return page;
}

Task<Result<Listing>> Bucket::list(std::string prefix, std::string token) {
  Request request = for_bucket("GET", {{"list-type", "2"}, {"prefix", prefix_ + prefix}});
  if (!token.empty()) request.query.push_back({"continuation-token", token});
  return list_page(std::move(request), std::move(token), "");
}

Task<Result<Listing>> Bucket::list_versions(std::string prefix, std::string key_marker, std::string version_marker) {
  Request request = for_bucket("GET", {{"versions", ""}, {"prefix", prefix_ + prefix}});
  if (!key_marker.empty()) request.query.push_back({"key-marker", key_marker});
  if (!version_marker.empty()) request.query.push_back({"version-id-marker", version_marker});
  return list_page(std::move(request), std::move(key_marker), std::move(version_marker));
}

}  // namespace vnetfs::s3_client
