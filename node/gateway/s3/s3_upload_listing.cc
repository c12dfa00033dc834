// Listing unfinished uploads in the order of their keys. They are stored by their ids, so each page reads all of them.
#include <algorithm>
#include <map>
#include <set>

#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_path.h"
#include "node/gateway/s3/s3_request.h"
#include "node/model/access/rights.h"

namespace vnetfs::gateway {

namespace {

constexpr std::uint32_t kUploadsListedMax = 1000;

struct UploadQuery {
  std::string prefix, delimiter, after_key, after_id;
  std::uint64_t max = kUploadsListedMax;
  bool encoded = false;
};

struct ListedUpload {
  node::FileTime begun = 0;
  std::uint32_t uid = 0;
};
// Uploads are ordered by key and id. A common prefix has no id.
using ListedUploads = std::map<std::pair<std::string, std::string>, ListedUpload>;

Result<UploadQuery> read_upload_query(const HttpRequest& request) {
  UploadQuery query{.prefix = request.parameter_text("prefix"),
                    .delimiter = request.parameter_text("delimiter"),
                    .after_key = request.parameter_text("key-marker"),
                    .after_id = request.parameter_text("upload-id-marker"),
                    .encoded = request.parameter_text("encoding-type") == "url"};
  if (request.parameter_text("max-uploads").empty()) return query;
  const auto max = parse_number(request.parameter_text("max-uploads"));
  if (!max) return Error(Code::invalid_argument, "max-uploads must be a number");
  query.max = std::clamp<std::uint64_t>(*max, 1, kUploadsListedMax);
  return query;
}

// Keeps one more than the page has, which shows that it is truncated.
void consider_upload(const UploadQuery& query, const node::ListedInode& upload, ListedUploads& listed) {
  std::string key(text_in(upload.inode.attributes.xattrs, kUploadKeyAttribute)), id = upload.name;
  if (key.empty() || !key.starts_with(query.prefix)) return;
  const std::size_t end = query.delimiter.empty() ? std::string::npos : key.find(query.delimiter, query.prefix.size());
  if (end != std::string::npos) {
    key.resize(end + query.delimiter.size());
    id.clear();
  }
  if (key < query.after_key || (key == query.after_key && (query.after_id.empty() || id <= query.after_id))) return;
  listed.emplace(std::pair(std::move(key), std::move(id)),
                 ListedUpload{upload.inode.attributes.born, upload.inode.attributes.uid});
  if (listed.size() > query.max + 1) listed.erase(std::prev(listed.end()));
}

// The readable directories of uploads on the way to the prefix, and those that the client's own uploads are in.
std::set<std::string> upload_directories(const S3Request& request, const UploadQuery& query) {
  const auto* rights = request.rights();
  std::set<std::string> directories;
  if (!rights) return directories;
  for (const std::string& prefix : natural_prefixes(query.prefix.substr(0, kKeyMax)))
    directories.insert(uploads_of(request.bucket, prefix));
  const std::string bucket = "/" + request.bucket + "/";
  for (const node::AccessRule& rule : rights->rules())
    if (rule.prefix.starts_with(bucket))
      directories.insert(uploads_of(request.bucket, rule.prefix.substr(bucket.size()) + "/"));
  std::erase_if(directories,
                [rights](const std::string& path) { return !rights->allow(node::Permission::read, path); });
  return directories;
}

Task<Status> find_uploads(S3Request& request, const UploadQuery& query, std::string directory, ListedUploads& listed) {
  node::DirectoryCursor cursor(request.client.names, directory, request.client.timeout);
  cursor.passes_silent = true;
  while (cursor.more()) {
    auto page = co_await cursor.next();
    if (!page.ok()) co_return is_absent(page.error()) ? Status() : page.error();
    for (const node::ListedInode& upload : *page) consider_upload(query, upload, listed);
  }
  co_return Status();
}

std::string uploads_xml(const S3Request& request, const UploadQuery& query, ListedUploads listed) {
  auto shown = [&query](const std::string& key) { return query.encoded ? uri_encode(key, Slashes::keep) : key; };
  const bool truncated = listed.size() > query.max;
  if (truncated) listed.erase(std::prev(listed.end()));
  XmlWriter xml("ListMultipartUploadsResult");
  xml.add("Bucket", request.bucket_name).add("Prefix", shown(query.prefix));
  xml.add("KeyMarker", shown(query.after_key)).add("UploadIdMarker", query.after_id);
  xml.add("MaxUploads", std::to_string(query.max)).add("IsTruncated", truncated ? "true" : "false");
  if (!query.delimiter.empty()) xml.add("Delimiter", shown(query.delimiter));
  if (query.encoded) xml.add("EncodingType", "url");
  if (truncated) {
    const auto& [key, id] = listed.rbegin()->first;
    xml.add("NextKeyMarker", shown(key)).add("NextUploadIdMarker", id);
  }
  for (const auto& [name, upload] : listed) {
    if (name.second.empty()) continue;
    xml.open("Upload").add("Key", shown(name.first)).add("UploadId", name.second);
    for (const char* role : {"Initiator", "Owner"}) add_owner(xml.open(role), request, upload.uid).close();
    xml.add("StorageClass", "STANDARD").add("Initiated", iso_date(upload.begun)).close();
  }
  for (const auto& [name, upload] : listed)
    if (name.second.empty()) xml.open("CommonPrefixes").add("Prefix", shown(name.first)).close();
  return xml.finish();
}

}  // namespace

Task<Reply> list_uploads(S3Request& request) {
  auto bucket = co_await head_bucket(request);
  if (bucket.error && bucket.error != &s3::kAccessDenied) co_return bucket;
  const auto query = read_upload_query(request.head);
  if (!query.ok()) co_return refuse(s3::kInvalidArgument, query.error());
  const std::set<std::string> directories = upload_directories(request, *query);
  if (directories.empty()) co_return refuse(s3::kAccessDenied);
  ListedUploads listed;
  for (const std::string& directory : directories) {
    CO_EXPLAIN_IF_ERROR(co_await find_uploads(request, *query, directory, listed), s3::kNoSuchBucket);
  }
  co_return xml_reply(uploads_xml(request, *query, std::move(listed)));
}

}  // namespace vnetfs::gateway
