#include "node/gateway/webdav/webdav.h"

#include <algorithm>
#include <array>
#include <map>

#include "node/client/remote/client_parts.h"
#include "node/client/remote/copy_tree.h"
#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/objects/file_changes.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_path.h"
#include "node/gateway/webdav/dav_locks.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::gateway {

namespace {

constexpr std::string_view kDav = "DAV:";
constexpr std::size_t kPropertiesBodyMax = 64 * kKiB;
// Responses are sent in pieces of about this size.
constexpr std::size_t kPropertiesPiece = 64 * kKiB;
// The properties that clients cannot set.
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

bool is_collection(const node::Inode& inode) { return inode.type == node::FileType::directory; }

// A property that a client sets is kept as an extended attribute, with the whole XML element as its value.
std::string attribute_of(const XmlName& property) {
  return std::string(kDavPrefix) + "{" + property.name_space + "}" + property.name;
}

// A property that the server sets. False if the file has no such property.
bool write_property(XmlWriter& xml, const std::string& name, const node::Inode& inode, const std::string& path,
                    std::int64_t now_s) {
  if (!std::ranges::contains(kProperties, name)) return false;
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

// PROPFIND.
Task<Reply> find_properties(HttpConnection& http, VersionedTree& tree, SharedLimit& memory, std::string path) {
  node::ClientParts& client = tree.client();
  ObjectBody body(http);
  BodyText document;
  CO_RETURN_IF_REFUSED(co_await read_body_text(body, client, memory, kPropertiesBodyMax, kPropertiesBodyMax, document));
  auto wanted = read_property_names(document.text);
  if (!wanted.ok()) co_return bad_properties(wanted.error());
  // Sending the response can take long.
  document = BodyText();
  const std::string_view depth = http.request().header("depth");
  if (depth != "0" && depth != "1") co_return refuse(s3::kAccessDenied, "the header Depth must be 0 or 1");
  CO_ASSIGN_OR_EXPLAIN(auto inode, co_await tree.stat(path, true), s3::kNoSuchKey);
  const std::int64_t now_s = wall_seconds(client.env);
  HttpResponse response(207);
  response.add("Content-Type", "application/xml; charset=utf-8");
  Status sent = co_await http.begin_response(std::move(response), std::nullopt);
  XmlWriter xml("multistatus", kDav);
  write_resource(xml, path, inode, *wanted, now_s);
  const std::string directory = path.ends_with('/') ? path : path + "/";
  node::DirectoryCursor cursor(client.names, directory, client.timeout);
  while (sent.ok() && depth == "1" && is_collection(inode) && cursor.more()) {
    auto page = co_await tree.next_page(cursor, directory);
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

// PROPPATCH.
Task<Reply> change_properties(HttpConnection& http, node::ClientParts& client, SharedLimit& memory, std::string path) {
  ObjectBody body(http);
  BodyText document;
  CO_RETURN_IF_REFUSED(co_await read_body_text(body, client, memory, kPropertiesBodyMax, kPropertiesBodyMax, document));
  const auto changes = read_property_changes(document.text);
  if (!changes.ok()) co_return bad_properties(changes.error());
  // All of them take effect, or none.
  auto refused = [](const PropertyChange& one) {
    const bool own = one.name.name_space == kDav && std::ranges::contains(kProperties, one.name.name);
    return own || attribute_of(one.name).size() > kNameMax;
  };
  const bool possible = std::ranges::none_of(*changes, refused);
  Result<node::Inode> changed = Code::not_found;
  for (ConflictLoop loop(client.env, ConflictLoop::kBrief); changed.is(Code::not_found);) {
    Status again = co_await loop.next();
    if (!again.ok()) break;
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

constexpr std::array<std::string_view, 8> kDavMethods = {"COPY",    "LOCK",     "MKCOL",     "MOVE",
                                                         "OPTIONS", "PROPFIND", "PROPPATCH", "UNLOCK"};

Reply text_reply(unsigned status, std::string text) {
  Reply reply(status);
  reply.body = std::move(text) + "\n";
  return reply;
}

Task<Reply> make_collection(HttpConnection& http, VersionedTree& tree, std::string path) {
  if (http.request().length != 0) co_return text_reply(415, "a new directory has no body");
  auto made = co_await tree.make_directory(path, false, 0755);
  if (made.is(Code::exists)) co_return text_reply(405, "the name exists");
  if (!made.ok()) co_return explain(made.error(), s3::kNoParent);
  co_return Reply(201);
}

Task<Status> remove_any(node::ClientParts& client, std::string path, const node::Inode& inode) {
  if (!is_collection(inode)) co_return co_await client.names.remove(path, node::RemoveWhat::file, client.timeout);
  CO_RETURN_IF_ERROR(co_await client.names.remove_tree(path, client.timeout));
  co_return Status();
}

// `in_use` if this directory or one below it has snapshots, which keep it from being removed.
Task<Status> check_no_snapshots(node::ClientParts& client, std::string directory) {
  const std::string snapshots = directory + "/" + std::string(node::kSnapshotsName);
  auto taken = co_await client.names.list(snapshots, std::string(), 1, client.timeout);
  if (!taken.ok()) co_return is_absent(taken.error()) ? Status() : taken.error();
  if (!taken->entries.empty()) co_return Error(Code::in_use, directory + " has snapshots; delete them first");
  node::DirectoryCursor cursor(client.names, directory, client.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(auto page, co_await cursor.next());
    for (const auto& named : page)
      if (is_collection(named.inode))
        CO_RETURN_IF_ERROR(co_await check_no_snapshots(client, directory + "/" + named.name));
  }
  co_return Status();
}

// Gives a file or directory another name. What it replaces is removed last, or stays as versions, so that a failure
// does not lose anything. Returns whether there was something; `exists` if there is and `overwrite` is false.
Task<Result<bool>> move_to(VersionedTree& tree, std::string from, std::string to, bool overwrite,
                           node::Precondition only_if) {
  node::ClientParts& client = tree.client();
  Status moved = Code::exists;
  // An attempt would show this, too. But after a lost connection, its refusal would be an unknown outcome.
  const auto present = co_await tree.stat(to, false);
  if (!overwrite || !present.ok()) moved = co_await tree.rename(from, to, node::RenameMode::no_replace, only_if);
  if (moved.ok()) co_return false;
  if (!moved.is(Code::exists) || !overwrite) co_return moved.error();
  // A file replaces another one in a single step.
  moved = co_await tree.rename(from, to, node::RenameMode::replace, only_if);
  if (moved.ok()) co_return true;
  const bool directory = moved.is(Code::is_directory) || moved.is(Code::not_directory) || moved.is(Code::not_empty);
  if (!directory && (only_if.any() || !moved.is(Code::precondition_failed))) co_return moved.error();
  CO_ASSIGN_OR_RETURN(const node::Inode replaced, co_await client.names.stat(to, false, client.timeout));
  if (is_collection(replaced)) CO_RETURN_IF_ERROR(co_await check_no_snapshots(client, to));
  CO_ASSIGN_OR_RETURN(const Versioning versioning, co_await tree.versioning(to));
  if (versioning != Versioning::off) {
    if (moved.is(Code::is_directory))
      co_return Error(Code::in_use, "a file cannot replace a directory that has versions");
    auto removal = is_collection(replaced) ? tree.remove_directory(to, true) : tree.remove(to, node::Precondition());
    CO_RETURN_IF_ERROR(co_await std::move(removal));
    CO_RETURN_IF_ERROR(co_await tree.rename(from, to, node::RenameMode::no_replace, only_if));
    co_return true;
  }
  CO_RETURN_IF_ERROR(co_await client.names.exchange(from, to, client.timeout));
  CO_ASSIGN_OR_RETURN(node::Inode old, co_await client.names.stat(from, false, client.timeout));
  Status removed = co_await remove_any(client, from, old);
  // This must not look like a refusal.
  if (!removed.ok())
    co_return Error(Code::outcome_unknown, "the destination was replaced, but its former content stays in " + from +
                                               ": " + std::string(removed.error().message()));
  co_return true;
}

// `exists` if the name is taken. Without `deep`, a directory is copied without its contents. A `temporary` file can be
// renamed although it gets an object lock.
Task<Status> copy_to_new_name(node::ClientParts& client, ObjectFile from, std::string to, bool deep, bool temporary) {
  if (!is_collection(from.inode)) {
    node::Change change = client.names.change(client.timeout);
    change.only_if.absent = true;
    change.in_place = temporary;
    node::op::Copy how{.to = std::move(to)};
    CO_RETURN_IF_ERROR(co_await client.names.copy(from.path, std::move(how), std::move(change)));
    co_return Status();
  }
  CO_RETURN_IF_ERROR(co_await client.names.make_directory(to, false, from.inode.attributes, client.timeout));
  if (!deep) co_return Status();
  node::CopyTreeOptions options{.timeout = client.timeout};
  options.at_once = 1;  // the limits of the gateway count requests
  options.archive = false;
  auto copied = co_await node::copy_tree(client.env, client.names, from.path, from.inode, to, options);
  if (copied.ok()) co_return Status();
  (void)(co_await client.names.remove_tree(to, client.timeout)).ok();
  if (node::is_copy_into_itself(copied.error()))
    co_return Error(Code::permission_denied, "one path contains the other");
  co_return copied.error();
}

// A destination that exists is replaced by a complete copy, so that a failure leaves it as it was.
Task<Result<bool>> copy_to(VersionedTree& tree, ObjectFile from, std::string to, bool deep, bool overwrite) {
  node::ClientParts& client = tree.client();
  const auto there = co_await tree.stat(to, false);
  if (there.is(Code::not_found)) {
    const Status made = co_await copy_to_new_name(client, from, to, deep, false);
    if (made.ok()) co_return false;
    if (!made.is(Code::exists)) co_return made.error();
  }
  if (there.ok() && !overwrite) co_return Code::exists;
  if (there.ok() && there->locking && is_collection(from.inode))
    co_return Error(Code::permission_denied, "a directory with object lock cannot be replaced");
  const std::string id = to_hex(ByteView(client.env.random().id().bytes).first(8));
  const std::string copy = to.substr(0, to.rfind('/') + 1) + std::string(kTemporaryCopyPrefix) + id;
  Result<bool> moved = false;
  Status copied = co_await copy_to_new_name(client, std::move(from), copy, deep, true);
  if (copied.ok()) {
    moved = co_await move_to(tree, copy, std::move(to), overwrite, node::Precondition());
  } else {
    moved = copied.error();
  }
  if (moved.ok()) co_return moved;
  auto left = co_await client.names.stat(copy, false, client.timeout);
  if (left.ok()) (void)(co_await remove_any(client, copy, *left)).ok();
  co_return moved;
}

// A file that is moved, replaced or removed, with everything below it.
Task<Reply> check_tree(DavGuard& guard, std::string path) {
  CO_RETURN_IF_REFUSED(co_await guard.check(path, DavChange::name));
  co_return co_await guard.check_below(std::move(path));
}

Reply list_methods() {
  Reply reply;
  reply.head.add("DAV", "1, 2");
  // Windows does not use the directory otherwise.
  reply.head.add("MS-Author-Via", "DAV");
  reply.head.add("Allow",
                 "COPY, DELETE, GET, HEAD, LOCK, MKCOL, MOVE, OPTIONS, PATCH, PROPFIND, PROPPATCH, PUT, UNLOCK");
  return reply;
}

}  // namespace

Task<Reply> move_or_copy(const HttpRequest& request, VersionedTree& tree, DavGuard& guard, std::string path,
                         std::string target, bool moves) {
  node::ClientParts& client = tree.client();
  const auto from = node::Path::parse(path), to = node::Path::parse(target);
  if (!from.ok() || !to.ok()) co_return text_reply(400, "the path is invalid");
  if (from->covers(*to) || to->covers(*from)) co_return text_reply(403, "one path contains the other");
  const std::string source = from->to_string(), destination = to->to_string();
  auto original = co_await tree.stat(source, true);
  // A symbolic link that leads nowhere can be moved.
  if (!original.ok() && moves) original = co_await tree.stat(source, false);
  if (!original.ok()) co_return explain(original.error(), s3::kNoSuchKey);
  if (!conditions_hold(request, *original)) co_return refuse(s3::kPreconditionFailed);
  // A symbolic link would replace the file to which it leads.
  auto target_file = co_await client.names.stat(destination, false, client.timeout);
  const bool same = moves && target_file.ok() && target_file->id == original->id;
  if (same) co_return text_reply(403, "both paths name the same file");
  // A script that names a directory usually means to move something into it, as mv does.
  if (request.method == "PATCH" && request.header("overwrite").empty()) {
    const auto present = co_await tree.stat(destination, true);
    if (!present.ok() && code_info(present.error().code()).retry_may_help)
      co_return explain(present.error(), s3::kNoParent);
    if (present.ok() && is_collection(*present))
      co_return text_reply(
          412, destination + " is a directory: name the new path in it, or send 'Overwrite: T' to replace it");
  }
  const bool overwrite = request.header("overwrite") != "F", deep = request.header("depth") != "0";
  CO_RETURN_IF_REFUSED(co_await check_tree(guard, destination));
  if (moves) CO_RETURN_IF_REFUSED(co_await check_tree(guard, source));
  Result<bool> replaced = false;
  if (moves) {
    node::Precondition only_if;
    if (has_conditions(request)) {
      CO_ASSIGN_OR_EXPLAIN(const node::Inode named, co_await tree.stat(source, false), s3::kNoSuchKey);
      if (named.type == node::FileType::regular) only_if.version = original->version;
    }
    replaced = co_await move_to(tree, source, destination, overwrite, only_if);
  } else {
    const ObjectFile file(source, std::move(*original));
    replaced = co_await copy_to(tree, file, destination, deep, overwrite);
  }
  if (replaced.is(Code::exists)) co_return text_reply(412, "the destination exists");
  if (replaced.is(Code::in_use)) co_return text_reply(409, std::string(replaced.error().message()));
  if (!replaced.ok()) co_return explain(replaced.error(), s3::kNoParent);
  co_return Reply(*replaced ? 204 : 201);
}

bool is_webdav(const std::string& method) { return std::ranges::contains(kDavMethods, method); }

Task<Reply> answer_webdav(HttpConnection& http, VersionedTree& tree, SharedLimit& memory, DavGuard& guard,
                          std::string path) {
  node::ClientParts& client = tree.client();
  const std::string& method = http.request().method;
  if (method == "OPTIONS") co_return list_methods();
  if (method == "PROPFIND") co_return co_await find_properties(http, tree, memory, std::move(path));
  if (method == "LOCK") co_return co_await lock_resource(http, client, guard, std::move(path));
  if (method == "UNLOCK") co_return co_await unlock_resource(http, client, guard, std::move(path));
  if (method == "COPY" || method == "MOVE") {
    HttpRequest target{.target = std::string(http.request().header("destination"))};
    if (!parse_target(target).ok())
      co_return text_reply(400, "the header Destination must be an address on this server");
    co_return co_await move_or_copy(http.request(), tree, guard, std::move(path), target.path, method == "MOVE");
  }
  const DavChange change = method == "MKCOL" ? DavChange::name : DavChange::content;
  CO_RETURN_IF_REFUSED(co_await guard.check(path, change));
  if (method == "MKCOL") co_return co_await make_collection(http, tree, std::move(path));
  co_return co_await change_properties(http, client, memory, std::move(path));
}

}  // namespace vnetfs::gateway
