#include "node/gateway/s3/website.h"

#include <algorithm>

#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/s3/virtual_host.h"
#include "node/gateway/s3/website_rules.h"

namespace vnetfs::gateway {

namespace {

constexpr std::string_view kSitesPath = "/_/sites/";
// Without allow-same-origin, the page gets an origin that equals no other.
constexpr const char* kSharedHostPolicy = "sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads";
// It only takes the place of the default, which is a sandbox.
constexpr const char* kOwnHostPolicy = "frame-ancestors *";
constexpr S3Error kNoWebsite{"NoSuchWebsiteConfiguration", 404, "There is no public bucket with a website here"};

Reply redirect_to(std::string location, unsigned status) {
  Reply reply(status);
  reply.head.add("Location", std::move(location));
  return reply;
}

// A browser would take "//a" for the host a.
std::string page_path(const WebsiteAddress& site, const std::string& key) {
  std::string path = uri_encode(site.root + "/" + key, Slashes::keep);
  return path.starts_with("//") ? path.replace(1, 1, "%2F") : path;
}

Reply follow_redirect(const HttpRequest& request, WebsiteAddress site, const WebsiteRedirect& rule, std::string key) {
  if (rule.new_prefix) key.replace(0, rule.if_prefix.value_or("").size(), *rule.new_prefix);
  if (rule.host) site.root.clear();
  std::string location = rule.protocol ? *rule.protocol + ":" : std::string();
  if (rule.host || rule.protocol) location += "//" + rule.host.value_or(std::string(request.header("host")));
  return redirect_to(location + page_path(site, rule.new_key.value_or(key)),
                     static_cast<unsigned>(*parse_number(rule.status.value_or("301"))));
}

Task<Reply> find_page(S3Request& request) {
  const NamedObject name{request.bucket, request.key};
  ObjectFile file;
  co_return co_await find_object(request, name, file);
}

Task<Reply> send_page(std::string root, unsigned status, S3Request& request) {
  const NamedObject name{request.bucket, request.key};
  node::OpenedFile file;
  CO_RETURN_IF_REFUSED(co_await open_named(request, name, file));
  const std::string moved(text_in(file.inode.attributes.xattrs, "user.s3.x-amz-website-redirect-location"));
  if (!moved.empty()) co_return redirect_to(moved.starts_with('/') ? root + moved : moved, 301);
  HttpResponse response(status);
  describe(file.inode, response);
  guess_type(request.key, response);
  response.add(kContentPolicy, root.empty() ? kOwnHostPolicy : kSharedHostPolicy);
  DownloadOptions options;
  options.plain_http = true;
  co_return co_await send_file(request.http, request.client, request.memory, std::move(file), std::move(response),
                               options);
}

}  // namespace

std::optional<WebsiteAddress> website_in(const HttpRequest& request, const std::string& domain, bool host_of_bucket) {
  if (std::string name = bucket_of_host(request, domain); !name.empty()) {
    if (const std::size_t tenant = name.rfind('_'); tenant != std::string::npos) name[tenant] = ':';
    return WebsiteAddress{.bucket = std::move(name)};
  }
  if (host_of_bucket || !request.path.starts_with(kSitesPath)) return std::nullopt;
  const std::string root = request.path.substr(0, request.path.find('/', kSitesPath.size()));
  return WebsiteAddress{root.substr(kSitesPath.size()), root};
}

Task<Reply> answer_website(HttpConnection& http, BucketCache& buckets, WebsiteAddress site,
                           WithPublicObject with_object) {
  const HttpRequest& request = http.request();
  if (request.method != "GET" && request.method != "HEAD") co_return refuse(s3::kMethodNotAllowed);
  if (request.path == site.root) co_return redirect_to(page_path(site, std::string()), 302);
  CO_ASSIGN_OR_EXPLAIN(const auto bucket, co_await buckets.find(bucket_named(site.bucket, "")), kNoWebsite);
  const auto rules = read_website_rules(own_settings(bucket->directory).website);
  if (!rules.ok() || bucket->public_grants() == node::PublicGrants::no || !bucket->access->public_key ||
      std::ranges::none_of(bucket->access->statements, &node::PolicyStatement::allows_everyone))
    co_return refuse(kNoWebsite);
  if (const auto question = cors_question(request)) http.add_response_headers(cors_answer(bucket->cors, *question));
  const std::string key = request.path.substr(site.root.size() + 1);
  if (const WebsiteRedirect* rule = rules->redirect_for(key, 0)) co_return follow_redirect(request, site, *rule, key);
  auto send = [&](const std::string& page, unsigned status) {
    return with_object(page, std::bind_front(send_page, site.root, status));
  };
  const bool directory = key.empty() || key.ends_with('/');
  const std::string page = directory ? key + rules->index : key;
  Reply reply = co_await send(page, 200);
  if (reply.error != &s3::kNoSuchKey && reply.error != &s3::kAccessDenied) co_return reply;
  if (!directory) {
    const Reply index = co_await with_object(key + "/" + rules->index, find_page);
    if (!index.error) co_return redirect_to(page_path(site, key + "/"), 302);
  }
  if (const WebsiteRedirect* rule = rules->redirect_for(key, reply.error->status))
    co_return follow_redirect(request, site, *rule, key);
  if (rules->error.empty()) co_return reply;
  Reply explained = co_await send(rules->error, reply.error->status);
  co_return explained.error ? reply : explained;
}

}  // namespace vnetfs::gateway
