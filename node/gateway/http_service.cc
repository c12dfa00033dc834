#include "node/gateway/http_service.h"

#include "base/prometheus.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/webdav/webdav.h"
#include "node/server/admin/limited_reports.h"

namespace vnetfs::gateway {

namespace {

// No bucket can have this name.
constexpr std::string_view kNodePages = "/_/";

// The page below /_/ that the request is for. Probes made for MinIO have no credentials, so requests with them still
// reach all objects of a bucket named minio.
std::optional<std::string_view> node_page_of(const HttpRequest& request) {
  constexpr std::pair<std::string_view, std::string_view> kProbes[] = {{"/minio/health/live", "health"},
                                                                       {"/minio/health/ready", "ready"},
                                                                       {"/minio/health/cluster", "ready"},
                                                                       {"/minio/health/cluster/read", "ready"}};
  if (request.path.starts_with(kNodePages)) return std::string_view(request.path).substr(kNodePages.size());
  if (request.method != "GET" && request.method != "HEAD") return std::nullopt;
  for (const auto& [path, page] : kProbes)
    if (request.path == path && request.header("authorization").empty() && !is_signed(request)) return page;
  return std::nullopt;
}

Task<void> redirect_to_console(HttpConnection& http) {
  HttpResponse response(301);
  response.add("Location", std::string(kNodePages));
  Status sent = co_await http.respond(std::move(response), std::string());
  if (!sent.ok()) http.close();
}

}  // namespace

HttpService::HttpService(Env& env, Metrics& metrics, KeyClients& keys, BucketCache& buckets, FindFile find,
                         std::string domain, std::string website_domain)
    : metrics_text_([&metrics] { return prometheus_text(metrics); }),
      buckets_(buckets),
      domain_(std::move(domain)),
      website_domain_(std::move(website_domain)),
      memory_(env.loop()),
      s3_(env, metrics, keys, memory_, buckets, domain_),
      rest_(keys, memory_, std::move(find), std::bind_front(&BucketCache::versioning, &buckets)),
      webhdfs_(keys, memory_, buckets) {}

Task<void> HttpService::serve(HttpConnection& http) {
  const HttpRequest& request = http.request();
  const bool in_host = !bucket_of_host(request, domain_).empty();
  // First: the origin of a website has neither the console nor a way to sign in.
  if (auto website = website_in(request, website_domain_, in_host)) {
    http.set_interface("s3");
    co_return co_await s3_.serve_website(http, std::move(*website));
  }
  const auto page = node_page_of(request);
  if (!in_host && page) co_return co_await serve_node_page(http, *page);
  if (!in_host && pages_ && request.path == "/_" && (request.method == "GET" || request.method == "HEAD"))
    co_return co_await redirect_to_console(http);
  if (!in_host && webhdfs::is_request(request) && !is_signed(request)) co_return co_await webhdfs_.serve(http);
  const ObjectName name = object_in(request, domain_);
  const bool no_password = request.header("authorization").empty();
  // Clients of S3 expect its errors, and not to be asked for a password.
  const bool of_s3 =
      is_signed(request) || in_host || !request.header("amz-sdk-invocation-id").empty() || s3_.is_form(request);
  http.set_interface(of_s3 ? "s3" : is_webdav(request.method) ? "webdav" : "rest");
  const auto question = cors_question(request);
  // A browser also asks before it uses a presigned URL.
  const bool preflight = request.method == "OPTIONS" && no_password && !name.bucket.empty() && (question || of_s3);
  HttpFields permission;
  if (question && !name.bucket.empty()) {
    const std::string bucket = co_await s3_.claimed_bucket(http);
    const auto settings = co_await buckets_.find(bucket);
    if (settings.ok() && !(*settings)->is_concealed(bucket)) {
      permission = cors_answer((*settings)->cors, *question);
    } else if (settings.ok() && preflight) {
      permission = cors_answer_for_all(*question);
    }
  }
  if (preflight) co_return co_await answer_preflight(http, std::move(permission));
  http.add_response_headers(std::move(permission));
  // A page of another origin cannot have its reader asked for a password.
  if (of_s3 || (question && no_password && !name.bucket.empty())) co_return co_await s3_.serve(http);
  if (no_password) {
    const bool served = co_await s3_.serve_if_public(http);
    if (served) co_return http.set_interface("s3");
  }
  co_await rest_.serve(http);
}

Task<void> HttpService::answer_preflight(HttpConnection& http, HttpFields permission) {
  const bool complete = !http.request().header("access-control-request-method").empty();
  const S3Error& error = complete ? s3::kAccessForbidden : s3::kInvalidRequest;
  const bool allowed = complete && !permission.empty();
  HttpResponse response(allowed ? 200 : error.status);
  std::string body;
  if (allowed) response.headers = std::move(permission);
  if (!allowed) response.add("Content-Type", "application/xml");
  if (!allowed) body = error_xml(refuse(error), http.request().path, std::string());
  Status sent = co_await http.respond(std::move(response), std::move(body));
  if (!sent.ok()) http.close();
}

Task<std::string> HttpService::why_not_ready() {
  if (impairment_) {
    const auto cause = co_await impairment_();
    if (cause.ok() && !cause->empty()) co_return "this node is impaired: " + *cause;
  }
  const auto root = co_await buckets_.find_file("/");
  co_return std::string(root.ok() ? "" : "this node cannot read the metadata now");
}

Task<void> HttpService::serve_node_page(HttpConnection& http, std::string_view page) {
  const HttpRequest& request = http.request();
  if (pages_ && page != "health" && page != "ready" && page != "metrics")
    co_return co_await pages_->serve(http, std::string(page));
  HttpResponse response;
  std::string body;
  if (request.method != "GET" && request.method != "HEAD") {
    response.status = 405;
    body = "only GET is allowed here\n";
  } else if (page == "health") {
    body = "ok\n";
  } else if (page == "ready" && request.parameter_text("maintenance") == "true") {
    // To a client of MinIO, 200 would mean that this node may be stopped.
    response.status = 501;
    body = "'vortex status' shows how many machines may be stopped\n";
  } else if (page == "ready") {
    const std::string why = co_await why_not_ready();
    response.status = why.empty() ? 200 : 503;
    body = why.empty() ? "ok\n" : why + "\n";
  } else if (page == "metrics") {
    response.add("Content-Type", "text/plain; version=0.0.4");
    body = metrics_text_();
    const bool all = co_await rest_.may_read_everything(http);
    if (!all) body = node::limited_metrics(body);
  } else {
    response.status = 404;
    body = "there is no such page\n";
  }
  if (page != "metrics") response.add("Content-Type", "text/plain");
  Status sent = co_await http.respond(std::move(response), std::move(body));
  if (!sent.ok()) http.close();
}

}  // namespace vnetfs::gateway
