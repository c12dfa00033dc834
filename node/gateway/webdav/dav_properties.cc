#include "node/gateway/webdav/dav_properties.h"

#include <algorithm>
#include <array>
#include <map>

#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/dates.h"
#include "node/gateway/http/uri.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/webdav/dav_locks.h"

namespace vnetfs::gateway {

namespace {

constexpr std::string_view kDav = "DAV:";
constexpr std::size_t kPropertiesBodyMax = 64 * kKiB;
// Responses are sent in pieces of about this size.
constexpr std::size_t kPropertiesPiece = 64 * kKiB;
constexpr unsigned kChangeTries = 10;
// Those that clients cannot set.
constexpr std::array<std::string_view, 8> kProperties = {"creationdate", "getcontentlength", "getcontenttype",
                                                         "getetag",      "getlastmodified",  "lockdiscovery",
                                                         "resourcetype", "supportedlock"};
constexpr std::string_view kSupportedLock =
    "<supportedlock xmlns=\"DAV:\">"
    "<lockentry><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockentry>"
    "<lockentry><lockscope><shared/></lockscope><locktype><write/></locktype></lockentry></supportedlock>";

Reply bad_properties(const Error& error) {
  return refuse(error.is(Code::too_large) ? s3::kEntityTooLarge : s3::kMalformedXml, error);
}

std::string attribute_of(const XmlName& property) {
  return std::string(kDavPrefix) + "{" + property.name_space + "}" + property.name;
}

// A property that the server sets. False if the file has no such property.
bool write_property(XmlWriter& xml, const std::string& name, const node::Inode& inode, const std::string& path,
                    std::int64_t now_s) {
  if (std::ranges::find(kProperties, name) == kProperties.end()) return false;
  const bool of_files = name.starts_with("getcontent") || name == "getetag";
  if (is_collection(inode) && of_files) return false;
  if (name == "resourcetype") {
    xml.open(name);
    if (is_collection(inode)) xml.add("collection", "");
    xml.close();
  } else if (name == "getcontentlength") {
    xml.add(name, std::to_string(inode.size));
  } else if (name == "getetag") {
    xml.add(name, "\"" + etag_of(inode) + "\"");
  } else if (name == "getlastmodified") {
    xml.add(name, http_date(inode.attributes.modified));
  } else if (name == "supportedlock") {
    xml.add_xml(kSupportedLock);
  } else if (name == "lockdiscovery") {
    xml.add_xml(describe_locks(locks_of(inode, path, now_s), now_s));
  } else if (name == "creationdate") {
    xml.add(name, iso_date(inode.attributes.born));
  } else {
    HttpResponse described;
    describe(inode, described);
    const auto type = std::ranges::find(described.headers, "content-type", &HttpField::name);
    xml.add(name, type == described.headers.end() ? "application/octet-stream" : type->value);
  }
  return true;
}

// A property that a client has set.
bool write_set_property(XmlWriter& xml, const XmlName& name, const node::Inode& inode) {
  // Others can set any attribute.
  const std::string element = element_in(text_in(inode.attributes.xattrs, attribute_of(name)));
  if (element.empty()) return false;
  xml.add_xml(element);
  return true;
}

void write_all(XmlWriter& xml, const node::Inode& inode, const std::string& path, std::int64_t now_s) {
  for (std::string_view name : kProperties) write_property(xml, std::string(name), inode, path, now_s);
  const std::string set = std::string(kDavPrefix) + "{";
  for (const node::Xattr& xattr : inode.attributes.xattrs)
    if (xattr.name.starts_with(set)) xml.add_xml(element_in(as_text(xattr.value)));
}

void write_names(XmlWriter& xml, const std::vector<XmlName>& missing, const char* status) {
  if (missing.empty()) return;
  xml.open("propstat").open("prop");
  for (const XmlName& one : missing) xml.add_empty(one);
  xml.close().add("status", status).close();
}

void write_resource(XmlWriter& xml, const std::string& path, const node::Inode& inode,
                    const std::vector<XmlName>& wanted, std::int64_t now_s) {
  const bool slash = is_collection(inode) && !path.ends_with('/');
  const std::string plain = path.size() > 1 && path.ends_with('/') ? path.substr(0, path.size() - 1) : path;
  xml.open("response").add("href", uri_encode(path, Slashes::keep) + (slash ? "/" : ""));
  xml.open("propstat").open("prop");
  std::vector<XmlName> missing;
  for (const XmlName& one : wanted)
    if ((one.name_space != kDav || !write_property(xml, one.name, inode, plain, now_s)) &&
        !write_set_property(xml, one, inode))
      missing.push_back(one);
  if (wanted.empty()) write_all(xml, inode, plain, now_s);
  xml.close().add("status", "HTTP/1.1 200 OK").close();
  write_names(xml, missing, "HTTP/1.1 404 Not Found");
  xml.close();
}

// The change of attributes for what a request wants, on the file as it is now.
node::AttributeChange attribute_change(const std::vector<PropertyChange>& changes, const node::Inode& inode) {
  std::map<std::string, std::string> last;
  for (const PropertyChange& one : changes) last[attribute_of(one.name)] = one.element;
  node::AttributeChange change;
  for (const auto& [name, element] : last) {
    const bool there = !text_in(inode.attributes.xattrs, name).empty();
    if (!element.empty()) change.xattrs.push_back(text_attribute(name, element));
    if (element.empty() && there) change.xattrs_gone.push_back(name);
  }
  return change;
}

}  // namespace

Task<Reply> find_properties(HttpConnection& http, node::ClientParts& client, TransferLimits& limits, std::string path) {
  ObjectBody body(http);
  BodyText document;
  CO_RETURN_IF_REFUSED(co_await read_body_text(body, client, limits, kPropertiesBodyMax, kPropertiesBodyMax, document));
  auto wanted = read_property_names(document.text);
  if (!wanted.ok()) co_return bad_properties(wanted.error());
  // Sending the response can take long.
  document = BodyText();
  const std::string_view depth = http.request().header("depth");
  if (depth != "0" && depth != "1") co_return refuse(s3::kAccessDenied, "the header Depth must be 0 or 1");
  CO_ASSIGN_OR_EXPLAIN(auto inode, co_await client.names.stat(path, true, client.timeout), s3::kNoSuchKey);
  const std::int64_t now_s = wall_seconds(client.env);
  HttpResponse response(207);
  response.add("Content-Type", "application/xml; charset=utf-8");
  Status sent = co_await http.begin_response(std::move(response), std::nullopt);
  XmlWriter xml("multistatus", kDav);
  write_resource(xml, path, inode, *wanted, now_s);
  const std::string directory = path.ends_with('/') ? path : path + "/";
  node::DirectoryCursor cursor(client.names, directory, client.timeout);
  while (sent.ok() && depth == "1" && is_collection(inode) && cursor.more()) {
    auto page = co_await cursor.next();
    // The client notices that the end is missing.
    if (!page.ok()) sent = page.error();
    if (!page.ok()) break;
    for (const auto& named : *page) {
      write_resource(xml, directory + named.name, named.inode, *wanted, now_s);
      if (xml.size() < kPropertiesPiece) continue;
      const std::string piece = xml.take();
      sent = co_await http.write(as_bytes(piece));
      if (!sent.ok()) break;
    }
  }
  const std::string end = xml.finish();
  if (sent.ok()) sent = co_await http.write(as_bytes(end));
  if (sent.ok()) sent = co_await http.end_body();
  if (!sent.ok()) http.close();
  co_return already_sent();
}

Task<Reply> change_properties(HttpConnection& http, node::ClientParts& client, TransferLimits& limits,
                              std::string path) {
  ObjectBody body(http);
  BodyText document;
  CO_RETURN_IF_REFUSED(co_await read_body_text(body, client, limits, kPropertiesBodyMax, kPropertiesBodyMax, document));
  const auto changes = read_property_changes(document.text);
  if (!changes.ok()) co_return bad_properties(changes.error());
  // All of them take effect, or none.
  auto refused = [](const PropertyChange& one) {
    const bool own = one.name.name_space == kDav && std::ranges::find(kProperties, one.name.name) != kProperties.end();
    return own || attribute_of(one.name).size() > kNameMax;
  };
  const bool possible = std::ranges::none_of(*changes, refused);
  Result<node::Inode> changed = Code::not_found;
  for (unsigned tries = 0; changed.is(Code::not_found) && tries < kChangeTries; ++tries) {
    changed = co_await client.names.stat(path, true, client.timeout);
    if (!changed.ok()) co_return explain(changed.error(), s3::kNoSuchKey);
    // `not_found` if another client has removed a property meanwhile.
    node::AttributeChange change = attribute_change(*changes, *changed);
    if (possible) changed = co_await client.names.set(path, true, std::move(change), client.timeout);
  }
  const bool full = changed.is(Code::too_large);
  if (!changed.ok() && !full) co_return explain(changed.error(), s3::kNoSuchKey);
  std::vector<XmlName> done, wrong, others;
  for (const PropertyChange& one : *changes) {
    std::vector<XmlName>& group = refused(one) ? wrong : possible ? done : others;
    group.push_back(one.name);
  }
  XmlWriter xml("multistatus", kDav);
  xml.open("response").add("href", uri_encode(path, Slashes::keep));
  write_names(xml, done, full ? "HTTP/1.1 507 Insufficient Storage" : "HTTP/1.1 200 OK");
  write_names(xml, wrong, "HTTP/1.1 403 Forbidden");
  write_names(xml, others, "HTTP/1.1 424 Failed Dependency");
  Reply reply = xml_reply(xml.finish());
  reply.head.status = 207;
  co_return reply;
}

}  // namespace vnetfs::gateway
