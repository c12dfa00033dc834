// Finding and fetching objects.
#include <algorithm>

#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/bucket_directories.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_parts.h"
#include "node/gateway/s3/lock_settings.h"
#include "node/gateway/s3/s3_encryption.h"
#include "node/gateway/s3/s3_request.h"
#include "node/model/schema/path.h"

namespace vnetfs::gateway {

namespace {

// Parameters of a GET request that replace headers of the response.
constexpr std::string_view kResponseParameter = "response-";
constexpr std::uint64_t kListedPartsMax = 1000;

void override_headers(const HttpRequest& request, HttpResponse& response) {
  for (const HttpField& field : request.query) {
    if (!field.name.starts_with(kResponseParameter)) continue;
    const std::string name = field.name.substr(kResponseParameter.size());
    if (!is_stored_header(name)) continue;
    std::erase_if(response.headers, [&name](const HttpField& one) { return lower_case(one.name) == name; });
    response.add(name, field.value);
  }
}

Reply refuse_marker(const S3Error& error, const node::Inode& marker) {
  Reply reply = refuse(error);
  reply.head.add("x-amz-delete-marker", "true");
  reply.head.add("x-amz-version-id", version_id_of(marker));
  return reply;
}

bool may_be_in_snapshot(const S3Request& request, const NamedObject& name) {
  return !name.version && !request.anonymous && !snapshots_prefix(name.key).empty();
}

bool lacks_snapshot(const Error& error) { return is_absent(error) || error.is(Code::permission_denied); }

// As in listings, the directory of the snapshots takes the place of the bucket: they have escaped paths, too.
Task<Result<std::optional<ObjectFile>>> find_in_snapshot(S3Request& request, const NamedObject& name) {
  const std::string prefix = snapshots_prefix(name.key);
  auto paths = paths_of(name.bucket, name.key.substr(prefix.size()));
  if (!paths.ok()) co_return std::nullopt;
  for (std::string* path : {&paths->natural, &paths->escaped})
    if (!path->empty()) path->insert(paths->bucket.size() + 1, prefix);
  auto place = co_await locate_object(request.client, *paths, SymbolicLinks::follow);
  if (place.ok()) co_return std::move(place->file);
  if (lacks_snapshot(place.error())) co_return std::nullopt;
  co_return place.error();
}

// A key like "a/b/" without a file stands for its directory, if that was created on purpose.
Task<Result<std::optional<ObjectFile>>> find_directory_object(S3Request& request, const KeyPaths& paths) {
  if (paths.directory.empty()) co_return std::nullopt;
  auto inode = co_await request.client.names.stat(paths.directory, true, request.client.timeout);
  if (!inode.ok() && !is_absent(inode.error())) co_return inode.error();
  if (!inode.ok() || inode->type != node::FileType::directory || is_implied(*inode)) co_return std::nullopt;
  inode->size = 0;
  co_return ObjectFile(paths.directory, std::move(*inode));
}

// The current version, which can be a directory.
Task<Reply> find_current(S3Request& request, const NamedObject& name, bool with_content, node::OpenedFile& into) {
  using State = net::ObjectState;
  Result<std::string> path = first_path_of(name.bucket, name.key);
  if (!path.ok()) co_return refuse(s3::kNoSuchKey);
  into.path = std::move(*path);
  net::FindObjectRequest asked{.path = into.path, .content = with_content};
  asked.marker = request.settings->versioning != Versioning::off && !request.anonymous;
  CO_ASSIGN_OR_EXPLAIN(const State state,
                       co_await request.client.files.find_object(std::move(asked), into, request.client.timeout),
                       s3::kNoSuchKey);
  if (state == State::at_path) co_return Reply();
  const KeyPaths paths = paths_of(name.bucket, name.key).value();
  if (state == State::escaped) {
    into.path = paths.escaped;
    co_return Reply();
  }
  // The difference matters to clients that create missing buckets.
  if (state == State::no_bucket) co_return refuse(s3::kNoSuchBucket);
  CO_ASSIGN_OR_EXPLAIN(auto directory, co_await find_directory_object(request, paths), s3::kNoSuchKey);
  if (directory) {
    into = {.inode = std::move(directory->inode), .path = paths.directory};
    co_return Reply();
  }
  if (state == State::deleted) co_return refuse_marker(s3::kNoSuchKey, into.inode);
  Reply reply = refuse(s3::kNoSuchKey);
  reply.head.add("x-amz-delete-marker", "false");
  co_return reply;
}

Task<Reply> find_named_version(S3Request& request, const KeyPaths& paths, const std::string& id,
                               std::optional<ObjectFile>& into) {
  ObjectVersions versions(request.client, paths);
  CO_ASSIGN_OR_EXPLAIN(into, co_await versions.find(id), s3::kNoSuchVersion);
  if (!into && id == kNullVersion) {
    CO_ASSIGN_OR_EXPLAIN(into, co_await find_directory_object(request, paths), s3::kNoSuchKey);
  }
  if (into) co_return is_delete_marker(into->inode) ? refuse_marker(s3::kMethodNotAllowed, into->inode) : Reply();
  const auto bucket = co_await request.client.names.stat(paths.bucket, true, request.client.timeout);
  co_return refuse(bucket.is(Code::not_found) ? s3::kNoSuchBucket : s3::kNoSuchVersion);
}

// For a version, or a file in a snapshot.
Task<Reply> open_found(S3Request& request, const NamedObject& name, node::OpenedFile& into) {
  for (ConflictLoop loop(request.client.env);;) {
    ObjectFile found;
    CO_RETURN_IF_REFUSED(co_await find_object(request, name, found));
    if (found.inode.type == node::FileType::directory) {
      into.inode = std::move(found.inode);
      co_return Reply();
    }
    auto file = co_await request.client.files.open(found.path, request.client.timeout);
    if (!file.ok() && !is_absent(file.error())) co_return explain(file.error(), s3::kNoSuchVersion);
    if (file.ok() && file->inode.version == found.inode.version) {
      into = std::move(*file);
      co_return Reply();
    }
    CO_EXPLAIN_IF_ERROR(co_await loop.next(), s3::kNoSuchVersion);
  }
}

// An object that was stored in one piece is its only part.
Reply select_part(const std::string& asked, const node::Inode& file, DownloadOptions& options, HttpResponse& response) {
  const std::uint64_t number = parse_number(asked).value_or(0);
  if (number == 0) return refuse(s3::kInvalidArgument, "partNumber must be a number from 1 to 10000");
  const ContentLabels labels = labels_of(file);
  const std::vector<PartChecksum> parts = parse_parts(labels.parts, object_size(file));
  if (number > std::max<std::size_t>(parts.size(), 1)) return refuse(s3::kInvalidPart, "the object has no such part");
  if (parts.empty()) return Reply();
  ByteRange& range = options.part.emplace();
  for (std::size_t i = 0; i + 1 < number; ++i) range.first += parts[i].size;
  const PartChecksum& part = parts[number - 1];
  range.length = part.size;
  response.add("x-amz-mp-parts-count", std::to_string(parts.size()));
  if (labels.checksum && !part.value.empty()) {
    response.add("x-amz-checksum-" + labels.checksum->algorithm, part.value);
    response.add("x-amz-checksum-type", labels.checksum->type());
  }
  return Reply();
}

void write_parts(XmlWriter& xml, const HttpRequest& request, const node::Inode& file) {
  const ContentLabels labels = labels_of(file);
  const std::vector<PartChecksum> parts = parse_parts(labels.parts, object_size(file));
  if (parts.empty()) return;
  const std::uint64_t most =
      std::min(parse_number(request.header("x-amz-max-parts")).value_or(UINT64_MAX), kListedPartsMax);
  const std::uint64_t after =
      std::min(parse_number(request.header("x-amz-part-number-marker")).value_or(0), parts.size());
  const std::uint64_t last = std::min(after + most, parts.size());
  xml.open("ObjectParts").add("PartsCount", std::to_string(parts.size())).add("MaxParts", std::to_string(most));
  xml.add("PartNumberMarker", std::to_string(after)).add("NextPartNumberMarker", std::to_string(last));
  xml.add("IsTruncated", last < parts.size() ? "true" : "false");
  for (std::uint64_t i = after; i < last; ++i) {
    xml.open("Part").add("PartNumber", std::to_string(i + 1)).add("Size", std::to_string(parts[i].size));
    if (labels.checksum && !parts[i].value.empty()) xml.add(labels.checksum->element(), parts[i].value);
    xml.close();
  }
  xml.close();
}

void describe_expiry(const S3Request& request, const node::Inode& file, HttpResponse& response) {
  if (const auto expiry = expiry_of(request.settings->lifecycle, request.key, file, kDay))
    response.add("x-amz-expiration", "expiry-date=\"" + http_date(expiry->at) + "\", rule-id=\"" +
                                         uri_encode(expiry->rule, Slashes::keep) + "\"");
}

}  // namespace

NamedObject requested_object(const S3Request& request) {
  NamedObject name{.bucket = request.bucket, .key = request.key};
  if (const std::string* version = request.head.parameter("versionId")) name.version = *version;
  return name;
}

Task<Reply> find_object(S3Request& request, NamedObject name, ObjectFile& into) {
  const auto paths = paths_of(name.bucket, name.key);
  if (!paths.ok()) co_return refuse(s3::kNoSuchKey);
  std::optional<ObjectFile> file;
  // First, since an object that was stored with this key before must not pass for the file of a snapshot.
  if (may_be_in_snapshot(request, name)) {
    CO_ASSIGN_OR_EXPLAIN(file, co_await find_in_snapshot(request, name), s3::kNoSuchKey);
  }
  if (name.version) {
    CO_RETURN_IF_REFUSED(co_await find_named_version(request, *paths, *name.version, file));
  } else if (!file) {
    node::OpenedFile current;
    CO_RETURN_IF_REFUSED(co_await find_current(request, name, false, current));
    file.emplace(std::move(current.path), std::move(current.inode));
  }
  into = std::move(*file);
  co_return request.authorization.check_object(name.bucket, name.key, into.inode);
}

Task<Status> check_outside_snapshots(S3Request& request, std::string key) {
  const std::size_t name = snapshots_prefix(key).size(), end = key.find('/', name);
  if (name == 0 || end == std::string::npos) co_return Status();
  if (!node::check_name(key.substr(name, end - name)).ok()) co_return Status();
  auto snapshot =
      co_await request.client.names.stat("/" + request.bucket + "/" + key.substr(0, end), true, request.client.timeout);
  if (snapshot.ok()) co_return Error(Code::unsupported, "snapshots are read-only");
  co_return lacks_snapshot(snapshot.error()) ? Status() : Status(snapshot.error());
}

void describe_version(const S3Request& request, const node::Inode& file, HttpResponse& response) {
  if (request.anonymous) return;
  const std::string* named = request.head.parameter("versionId");
  if (request.settings->versioning != Versioning::off)
    response.add("x-amz-version-id", named ? *named : version_id_of(file));
  if (!named) describe_expiry(request, file, response);
}

void describe_stored(const S3Request& request, const ObjectTarget& target, const node::Inode& file,
                     HttpResponse& response) {
  if (!target.version_id().empty()) response.add("x-amz-version-id", target.version_id());
  // The result of a repeated operation has no attributes.
  if (file.attributes.object) describe_expiry(request, file, response);
}

Task<Reply> open_named(S3Request& request, NamedObject name, node::OpenedFile& into) {
  const bool is_current = !name.version && !may_be_in_snapshot(request, name);
  for (bool with_content = request.head.method != "HEAD";; with_content = true) {
    if (is_current) {
      CO_RETURN_IF_REFUSED(co_await find_current(request, name, with_content, into));
    } else if (with_content) {
      CO_RETURN_IF_REFUSED(co_await open_found(request, name, into));
    } else {
      ObjectFile found;
      CO_RETURN_IF_REFUSED(co_await find_object(request, name, found));
      into.inode = std::move(found.inode);
    }
    into.inode.type = node::FileType::regular;
    CO_RETURN_IF_REFUSED(request.authorization.check_object(name.bucket, name.key, into.inode));
    if (with_content || !SyncMetadata::is_wanted(request.head, into.inode)) co_return Reply();
  }
}

Task<Reply> get_object(S3Request& request) {
  node::OpenedFile file;
  CO_RETURN_IF_REFUSED(co_await open_named(request, requested_object(request), file));
  HttpResponse response;
  describe(file.inode, response);
  describe_version(request, file.inode, response);
  DownloadOptions options;
  CO_RETURN_IF_REFUSED(unlock_object(request.encryption.key, file.inode, options.cipher));
  confirm_sse_s3(request, file.inode.attributes.xattrs);
  const bool ranged = !request.head.header("range").empty();
  if (const std::string* part = request.head.parameter("partNumber")) {
    if (ranged) co_return refuse(s3::kInvalidRequest, "a request cannot have both Range and partNumber");
    CO_RETURN_IF_REFUSED(select_part(*part, file.inode, options, response));
  }
  // That of a range would be another one.
  const bool verifies = request.head.header("x-amz-checksum-mode") == "ENABLED" && !ranged && !options.part;
  const auto checksum = checksum_of(file.inode);
  if (verifies && checksum) describe(*checksum, response);
  if (!request.anonymous) {
    describe_lock(file.inode, response);
    override_headers(request.head, response);
    CO_EXPLAIN_IF_ERROR(
        co_await request.sync_metadata.add(request.head, request.client, request.memory, file, response),
        s3::kNoSuchKey);
  }
  co_return co_await send_file(request.http, request.client, request.memory, std::move(file), std::move(response),
                               options);
}

Task<Reply> get_object_attributes(S3Request& request) {
  ObjectFile file;
  CO_RETURN_IF_REFUSED(co_await find_object(request, requested_object(request), file));
  std::optional<ObjectCipher> cipher;
  CO_RETURN_IF_REFUSED(unlock_object(request.encryption.key, file.inode, cipher));
  XmlWriter xml("GetObjectAttributesResponse");
  xml.add("ETag", etag_of(file.inode));
  if (const auto checksum = checksum_of(file.inode))
    xml.open("Checksum").add(checksum->element(), checksum->value).add("ChecksumType", checksum->type()).close();
  write_parts(xml, request.head, file.inode);
  xml.add("ObjectSize", std::to_string(object_size(file.inode))).add("StorageClass", storage_class_of(file.inode));
  Reply reply = xml_reply(xml.finish());
  reply.head.add("Last-Modified", http_date(file.inode.attributes.modified));
  describe_version(request, file.inode, reply.head);
  co_return reply;
}

}  // namespace vnetfs::gateway
