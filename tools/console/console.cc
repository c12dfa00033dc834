#include "tools/console/console.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "node/gateway/http/authentication.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/rest_service.h"
#include "tools/console/assets.h"
#include "tools/console/command_api.h"
#include "tools/console/file_api.h"
#include "tools/console/live_reports.h"
#include "tools/console/openapi.h"
#include "tools/console/session_api.h"

namespace vnetfs::console {

namespace {

using gateway::HttpConnection;
using gateway::Reply;
using http::HttpRequest;

constexpr std::string_view kApi = "api/", kDescription = "openapi.json";
// Stored files have the same origin. So the page must never take text for markup, which trusted types enforce.
constexpr const char* kPagePolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src 'self'; frame-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types lit-html";

const char* asset_type(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".svg") ? "image/svg+xml" : "text/plain; charset=utf-8";
}

Reply no_such_page() { return error_reply(Error(Code::not_found, "there is no such page")); }

Reply only_with(const char* method) {
  Reply reply = json_reply(error_text(Error(Code::invalid_argument, std::string("this page needs ") + method)), 405);
  reply.head.add("Allow", method);
  return reply;
}

Reply asset_reply(const HttpRequest& request, std::string_view name) {
  const auto asset = std::ranges::find(assets(), name.empty() ? "index.html" : name, &Asset::name);
  if (asset == assets().end()) return no_such_page();
  if (request.method != "GET" && request.method != "HEAD") return only_with("GET");
  const std::string etag(asset->digest);
  Reply reply(gateway::lists_etag(request.header("if-none-match"), etag) ? 304 : 200);
  reply.head.add("Content-Type", asset_type(asset->name));
  reply.head.add("ETag", "\"" + etag + "\"");
  reply.head.add("Cache-Control", "no-cache");
  reply.head.add(http::kContentPolicy, kPagePolicy);
  reply.head.add("Referrer-Policy", "same-origin");
  reply.body = asset->content;
  return reply;
}

// What a local session may do although it may have been ended at another node.
bool is_diagnostic(std::string_view name) {
  constexpr std::string_view kNames[] = {"session",    "overview", "history", "stream", "status",        "nodes",
                                         "partitions", "ring",     "events",  "doctor", "status/metrics"};
  return std::ranges::count(kNames, name) > 0;
}

// The nodes check each request, but reports are shared between keys, and some commands show what every client knows.
bool is_for_tenants(std::string_view name) {
  constexpr std::string_view kFamilies[] = {"changes", "content", "du",       "group",   "key",   "ledger",    "list",
                                            "mkdir",   "mv",      "policy",   "presign", "quota", "retention", "rm",
                                            "search",  "share",   "snapshot", "tenant",  "trash", "user"};
  return std::ranges::count(kFamilies, name.substr(0, name.find('/'))) > 0;
}

class Console final : public gateway::NodePages {
 public:
  Console(Env& env, gateway::KeyClients& keys, gateway::SharedLimit& memory, gateway::RestService& rest,
          const ConsoleOptions& options, const gateway::NodeAccounts& accounts)
      : keys_(keys),
        memory_(memory),
        rest_(rest),
        authenticator_(env, keys, options.cookie),
        sessions_(env, authenticator_, accounts, options),
        commands_(env),
        reports_(env, keys, authenticator_) {}

  Task<void> serve(HttpConnection& http, std::string page) override {
    http::HttpFields always = {{"Cross-Origin-Resource-Policy", "same-origin"}};
    http.add_response_headers(std::move(always));
    Reply reply;
    if (page.starts_with(kApi)) {
      reply = co_await answer_api(http, page.substr(kApi.size()));
    } else if (page == kDescription) {
      reply = describe_api(http.request());
    } else {
      reply = asset_reply(http.request(), page);
    }
    if (reply.sent) co_return;
    Status sent = co_await http.respond(std::move(reply.head), std::move(reply.body));
    if (!sent.ok()) http.close();
  }

  Task<void> watch(net::ReportProblems report) override { return sessions_.watch_provider(std::move(report)); }
  void stop() override { reports_.stop(); }

 private:
  Reply describe_api(const HttpRequest& request) {
    if (request.method != "GET" && request.method != "HEAD") return only_with("GET");
    if (description_.empty())
      description_ = openapi_text(std::ranges::find(assets(), kDescription, &Asset::name)->content, commands_);
    return json_reply(description_);
  }

  Task<Reply> answer_api(HttpConnection& http, std::string name) {
    if (name == "provider") co_return co_await sessions_.provider(http.request(), http.client_address());
    auto viewer = co_await authenticator_.authenticate(http.request(), http.client_address());
    if (!viewer.ok()) co_return error_reply(viewer.error());
    http.set_authenticated(net::share_of(viewer->rights.get(), viewer->key_id), viewer->rights->administrator());
    http.set_user(viewer->key_id);
    const std::string route = http.request().method + " " + name;
    const bool exempt = route == "DELETE session" || (viewer->local && is_diagnostic(name));
    if (!exempt) viewer = co_await authenticator_.make_certain(std::move(*viewer), kApiTimeout);
    if (!viewer.ok()) co_return error_reply(viewer.error());
    if (name == "session") co_return co_await sessions_.session(http.request(), *viewer);
    if (!viewer->tenant().empty() && !is_for_tenants(name))
      co_return error_reply(Error(Code::permission_denied, "the users of a tenant cannot see or manage the cluster"));
    if (route == "GET overview") co_return co_await reports_.overview(*viewer);
    if (route == "GET status/metrics") co_return co_await reports_.metrics(*viewer);
    if (route == "GET history") co_return co_await reports_.history(*viewer, http.request().parameter("day"));
    if (route == "GET stream") co_return co_await reports_.stream(http, *viewer);
    const auto client = co_await gateway::client_over(keys_, http, viewer->key_id, viewer->key);
    if (!client.ok()) co_return error_reply(client.error());
    gateway::VersionedTree tree = rest_.tree_of((*client)->parts);
    ApiRequest request{http, http.request(), *viewer, (*client)->parts, tree};
    if (route == "GET list") co_return co_await list_files(request);
    if (route == "GET changes") co_return co_await list_changes(request);
    if (route == "GET search") co_return co_await search_files(request);
    if (route == "GET content") co_return co_await send_content(request, memory_);
    if (route == "PUT content") co_return co_await store_content(request);
    if (route == "POST share") co_return co_await share_file(request);
    if (route == "POST presign") co_return presign_request(request);
    const ApiCommand* command = commands_.find(name);
    if (!command) co_return no_such_page();
    co_return co_await answer_command(*command, request);
  }

  Task<Reply> store_content(ApiRequest& request) {
    Reply reply =
        co_await rest_.store_body(request.http, request.client, request.viewer.key, request.parameter("path"));
    co_return with_json_error(std::move(reply));
  }

  Task<Reply> answer_command(const ApiCommand& command, ApiRequest& request) {
    const char* method = command.effect == ApiCommand::Effect::none ? "GET" : "POST";
    if (request.head.method != method) co_return only_with(method);
    Reply reply = co_await commands_.run(command, request);
    if (command.effect != ApiCommand::Effect::cluster || reply.head.status != 200) co_return reply;
    if (request.viewer.rights->administer()) reports_.expire();
    co_return reply;
  }

  gateway::KeyClients& keys_;
  gateway::SharedLimit& memory_;
  gateway::RestService& rest_;
  Authenticator authenticator_;
  SessionApi sessions_;
  CommandApi commands_;
  LiveReports reports_;
  std::string description_;  // empty until it is requested
};

}  // namespace

gateway::MakePages pages(ConsoleOptions options, gateway::NodeAccounts accounts) {
  return [=](Env& env, gateway::KeyClients& keys, gateway::SharedLimit& memory, gateway::RestService& rest) {
    return std::make_unique<Console>(env, keys, memory, rest, options, accounts);
  };
}

}  // namespace vnetfs::console
