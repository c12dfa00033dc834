#include "node/gateway/directory_page.h"

#include <nlohmann/json.hpp>

#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/uri.h"
#include "node/gateway/http/xml.h"
#include "node/model/schema/file_description.h"

namespace vnetfs::gateway {

namespace {

std::string html_escaped(const std::string& text) {
  std::string out;
  escape_xml(text, out);
  return out;
}

std::string html_begin(const std::string& path) {
  const std::string title = html_escaped(path);
  return "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>" + title +
         "</title><style>body{font:16px sans-serif;margin:2em}td{padding:.2em 1.5em .2em 0}"
         "td:nth-child(2){text-align:right}</style></head>\n<body><h1>" +
         title + "</h1>\n<table>\n" + (path == "/" ? "" : "<tr><td><a href=\"../\">../</a></td></tr>\n");
}

std::string html_row(const node::ListedInode& named) {
  const bool directory = named.inode.type == node::FileType::directory;
  const std::string slash = directory ? "/" : "";
  return "<tr><td><a href=\"./" + uri_encode(named.name, Slashes::encode) + slash + "\">" + html_escaped(named.name) +
         slash + "</a></td><td>" + (directory ? "" : std::to_string(named.inode.size)) + "</td><td>" +
         node::time_text(named.inode.attributes.modified) + "</td></tr>\n";
}

std::string json_row(const std::string& directory, const node::ListedInode& named) {
  // JSON cannot contain names that are not UTF-8 as they are.
  return node::file_json(directory + named.name, named.inode)
      .dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace

Task<Reply> send_directory(HttpConnection& http, node::ClientParts& client, std::string path) {
  const std::string_view accepted = http.request().header("accept");
  const bool json = accepted.find("application/json") != std::string_view::npos &&
                    accepted.find("text/html") == std::string_view::npos;
  node::DirectoryCursor cursor(client.names, path, client.timeout);
  auto page = co_await cursor.next();
  if (!page.ok()) co_return explain(page.error(), s3::kNoSuchKey);
  HttpResponse response;
  response.add("Content-Type", json ? "application/json" : "text/html; charset=utf-8");
  // In a sandbox, the page could not start downloads.
  response.add(kContentPolicy, "default-src 'none'; style-src 'unsafe-inline'");
  if (http.request().method == "HEAD") {
    Reply reply;
    reply.head = std::move(response);
    co_return reply;
  }
  Status sent = co_await http.begin_response(std::move(response), std::nullopt);
  std::string text = json ? "{\"entries\":[" : html_begin(path);
  const char* separator = "";
  while (sent.ok()) {
    for (const auto& named : *page) {
      text.append(json ? separator : "").append(json ? json_row(path, named) : html_row(named));
      separator = ",\n";
    }
    const bool more = cursor.more();
    if (!more) text.append(json ? "]}\n" : "</table></body></html>\n");
    sent = co_await http.write(as_bytes(text));
    if (!sent.ok() || !more) break;
    text.clear();
    page = co_await cursor.next();
    // The client notices that the end is missing.
    if (!page.ok()) sent = page.error();
  }
  if (sent.ok()) sent = co_await http.end_body();
  if (!sent.ok()) http.close();
  co_return already_sent();
}

}  // namespace vnetfs::gateway
