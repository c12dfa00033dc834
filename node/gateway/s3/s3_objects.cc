// Storing and copying objects.
#include <algorithm>

#include "base/hash.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_writer.h"
#include "node/gateway/s3/s3_encryption.h"
#include "node/gateway/s3/s3_request.h"
#include "node/gateway/s3/slow_response.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::gateway {

namespace {

constexpr const char* kSourceChanges = "other clients change the object while it is copied; try again";

Reply copy_result(const ContentLabels& labels, std::int64_t modified) {
  XmlWriter xml("CopyObjectResult");
  xml.add("LastModified", iso_date(modified)).add("ETag", "\"" + labels.etag + "\"");
  if (labels.checksum)
    xml.add(labels.checksum->element(), labels.checksum->value).add("ChecksumType", labels.checksum->type());
  return xml_reply(xml.finish());
}

// An empty object whose key ends with a slash is a directory, unless it replaces one with content.
Task<bool> becomes_directory(S3Request& request, const KeyPaths& paths) {
  auto place = co_await locate_object(request.client, paths, SymbolicLinks::refuse);
  co_return !place.ok() || !place->file;
}

// The attributes of a copy: those of the source, or of the request, as it says.
Result<std::vector<node::Xattr>> copied_metadata(const HttpRequest& request, const node::Inode& source) {
  const bool replaces = request.header("x-amz-metadata-directive") == "REPLACE";
  const bool replaces_tags = request.header("x-amz-tagging-directive") == "REPLACE";
  ASSIGN_OR_RETURN(const std::vector<node::Xattr> requested, metadata_in(request));
  std::vector<node::Xattr> metadata = replaces ? requested : node::valid_xattrs(source);
  std::erase_if(metadata, [](const node::Xattr& one) {
    return one.name == kTagsAttribute || one.name == kAclAttribute || one.name == node::kDescribedAttribute ||
           one.name == kSseS3Attribute || one.name == node::kStorageClassAttribute;
  });
  const std::string_view tags = text_in(replaces_tags ? requested : source.attributes.xattrs, kTagsAttribute);
  if (!tags.empty()) set_attribute(metadata, text_attribute(kTagsAttribute, tags));
  for (const node::Xattr& one : requested)
    if (one.name == kAclAttribute || one.name == node::kStorageClassAttribute) set_attribute(metadata, one);
  return metadata;
}

struct UnlockedSource : ObjectFile {
  std::optional<ObjectCipher> cipher;
};

// Whether the copy can have the stored bytes of the source.
bool keeps_key(const RequestedEncryption& wanted, const UnlockedSource& source) {
  if (!wanted.key || !source.cipher) return !wanted.key && !source.cipher;
  return equal_constant_time(wanted.key->bytes(), wanted.source_key->bytes());
}

node::SourceRange whole_range(const ObjectFile& source) {
  return node::SourceRange{.path = source.path, .version = source.inode.version, .length = source.inode.size};
}

void describe_source(const ObjectFile& source, HttpResponse& response) {
  if (label_of(source.inode)) response.add("x-amz-copy-source-version-id", version_id_of(source.inode));
}

// Content and attributes in one step; by reference unless there is `content`. Nothing if the source has changed.
// `guarded`: the condition of the target is that it is still the source.
Task<std::optional<Reply>> copy_file(S3Request& request, const UnlockedSource& source, ObjectTarget& target,
                                     bool guarded, std::vector<node::Xattr> metadata, HashedSource* content) {
  node::StoreOptions options = object_options(request.client, source.inode.size);
  const std::int64_t modified = options.attributes.modified;
  options.attributes.xattrs = std::move(metadata);
  options.attributes.object.emplace().origin = node::ObjectOrigin::copy;
  std::vector<node::SourceRange> ranges(source.inode.size > 0 ? 1 : 0, whole_range(source));
  auto labels = [&source, content] { return content ? content->labels() : labels_of(source.inode); };
  ObjectWriter writer(request.client, request.memory, labels);
  if (content) writer.read_from_files();
  writer.use_target(target);
  writer.use_cipher(content ? new_cipher(request) : source.cipher);
  auto copy = content ? writer.store(target.path(), *content, std::move(options))
                      : writer.join(target.path(), std::move(ranges), std::move(options));
  auto copied = co_await std::move(copy);
  if (copied.is(Code::stale) || (guarded && copied.is(Code::precondition_failed))) co_return std::nullopt;
  if (!copied.ok()) co_return explain_store(copied.error(), target);
  Reply reply = copy_result(writer.labels(), modified);
  describe_stored(request, target, *copied, reply.head);
  describe_source(source, reply.head);
  co_return reply;
}

Task<Reply> without_repetition(Task<std::optional<Reply>> copy) {
  std::optional<Reply> reply = co_await std::move(copy);
  co_return reply ? std::move(*reply) : refuse(s3::kSlowDown, kSourceChanges);
}

// Reads the source, to compute a checksum that it does not have, or to change its key.
Task<Reply> copy_by_reading(S3Request& request, const UnlockedSource& source, ObjectTarget& target, bool guarded,
                            std::vector<node::Xattr> metadata, std::string algorithm) {
  node::SourceRange range = whole_range(source);
  range.length = object_size(source.inode);
  std::optional<HttpResponse> head;
  if (is_long_copy(range)) {
    const bool versioned = request.settings->versioning == Versioning::enabled;
    Status fixed = co_await target.check();
    if (fixed.ok() && versioned) fixed = co_await target.announce_version();
    if (guarded && fixed.is(Code::precondition_failed)) co_return refuse(s3::kSlowDown, kSourceChanges);
    if (!fixed.ok()) co_return explain_store(fixed.error(), target);
    if (!versioned || !target.version_id().empty()) describe_source(source, head.emplace());
    if (versioned && head) head->add("x-amz-version-id", target.version_id());
  }
  StoreCopy store = [&](HashedSource& content) {
    return without_repetition(copy_file(request, source, target, guarded, metadata, &content));
  };
  co_return co_await copy_content(request, range, source.cipher, std::move(algorithm), std::move(head),
                                  std::move(store));
}

Task<std::optional<Reply>> copy_once(S3Request& request, NamedObject name, KeyPaths to) {
  UnlockedSource source;
  Reply refused = co_await find_object(request, name, source);
  if (refused.error == &s3::kMethodNotAllowed)
    co_return refuse(s3::kInvalidRequest, "a delete marker cannot be copied");
  if (refused.error) co_return refuse(*refused.error, refused.message);
  const RequestedEncryption& encryption = request.encryption;
  CO_RETURN_IF_REFUSED(unlock_object(encryption.source_key, source.inode, source.cipher));
  if (failed_condition(request.head, source.inode, "x-amz-copy-source-") != 0)
    co_return refuse(s3::kPreconditionFailed);
  const bool itself = name.bucket == request.bucket && name.key == request.key && !name.version;
  const bool names_encryption = encryption.key || encryption.source_key || encryption.sse_s3;
  if (itself && !names_encryption && request.head.header(kStorageClassHeader).empty() &&
      request.head.header("x-amz-metadata-directive") != "REPLACE")
    co_return refuse(s3::kInvalidRequest,
                     "an object can be copied to itself only to replace its metadata or encryption");
  auto metadata = copied_metadata(request.head, source.inode);
  if (!metadata.ok()) co_return refuse_metadata(metadata.error());
  CO_RETURN_IF_REFUSED(apply_sse_s3(request, *metadata));
  bool directory = object_size(source.inode) == 0 && !to.directory.empty();
  if (directory) directory = co_await becomes_directory(request, to);
  std::string algorithm = lower_case(request.head.header("x-amz-checksum-algorithm"));
  if (!algorithm.empty() && !make_checksum("x-amz-checksum-" + algorithm)) co_return refuse(s3::kUnverifiableChecksum);
  if (directory) {
    CO_ASSIGN_OR_EXPLAIN(auto made, co_await make_directory_key(request.client, to.directory, std::move(*metadata)),
                         s3::kNoSuchBucket);
    co_return copy_result(labels_of(made), made.attributes.modified);
  }
  ObjectConditions conditions = conditions_in(request.head);
  // Content that is newer than the source must not be replaced by it.
  const bool guarded = itself && !conditions.any();
  if (guarded) conditions.match = etag_of(source.inode);
  ObjectTarget target = target_of(request, std::move(to), std::move(conditions));
  const std::string present = checksum_of(source.inode).value_or(ObjectChecksum()).algorithm;
  if (algorithm.empty()) algorithm = present;
  if (algorithm != present || !keeps_key(encryption, source))
    co_return co_await copy_by_reading(request, source, target, guarded, std::move(*metadata), algorithm);
  co_return co_await copy_file(request, source, target, guarded, std::move(*metadata), nullptr);
}

}  // namespace

Result<KeyPaths> paths_of_new(const S3Request& request) {
  if (request.key.size() > kKeyMax) return Error(Code::too_large, "a key can have at most 1024 bytes");
  return paths_of(request.bucket, request.key);
}

ObjectConditions conditions_in(const HttpRequest& request) {
  ObjectConditions conditions;
  conditions.match = request.header("if-match");
  conditions.none_match = request.header("if-none-match");
  return conditions;
}

ObjectTarget target_of(S3Request& request, KeyPaths paths, ObjectConditions conditions) {
  return ObjectTarget(request.client, std::move(paths), std::move(conditions), request.lock);
}

Reply explain_store(const Error& error, const ObjectTarget& target) {
  if (error.is(Code::precondition_failed) && target.lacks_object()) return refuse(s3::kNoSuchKey);
  return explain(error, s3::kNoSuchBucket);
}

Task<Reply> put_object(S3Request& request) {
  CO_ASSIGN_OR_EXPLAIN(auto paths, paths_of_new(request), s3::kNoSuchKey);
  auto metadata = metadata_in(request.head);
  if (!metadata.ok()) co_return refuse_metadata(metadata.error());
  CO_RETURN_IF_REFUSED(apply_sse_s3(request, *metadata));
  ObjectBody body(request.http, request.signatures);
  bool directory = !paths.directory.empty();
  if (directory) directory = co_await body.is_empty();
  if (directory) directory = co_await becomes_directory(request, paths);
  Reply reply;
  if (directory) {
    CO_ASSIGN_OR_EXPLAIN(auto made, co_await make_directory_key(request.client, paths.directory, std::move(*metadata)),
                         s3::kNoSuchBucket);
    reply.head.add("ETag", "\"" + etag_of(made) + "\"");
    co_return reply;
  }
  ObjectTarget target = target_of(request, std::move(paths), conditions_in(request.head));
  Status possible = co_await target.check();
  if (!possible.ok()) co_return explain_store(possible.error(), target);
  node::StoreOptions options = object_options(request.client, body.size());
  options.attributes.xattrs = std::move(*metadata);
  ObjectWriter writer(request.client, request.memory, [&body] { return body.labels(); });
  writer.use_target(target);
  writer.use_cipher(new_cipher(request));
  auto stored = co_await writer.store(target.path(), body, std::move(options));
  if (body.refused()) co_return refuse(*body.refused());
  if (!stored.ok()) co_return explain_store(stored.error(), target);
  describe(writer.labels(), reply.head);
  describe_stored(request, target, *stored, reply.head);
  co_return reply;
}

Result<NamedObject> copied_object(const HttpRequest& request, std::string_view tenant) {
  std::string_view text = request.header("x-amz-copy-source");
  constexpr std::string_view kVersion = "?versionId=";
  NamedObject source;
  if (const std::size_t at = text.find(kVersion); at != std::string_view::npos) {
    source.version = text.substr(at + kVersion.size());
    text = text.substr(0, at);
  }
  auto decoded = decode_parameter(text);
  if (decoded && decoded->starts_with('/')) decoded->erase(0, 1);
  const std::size_t slash = decoded ? decoded->find('/') : std::string::npos;
  if (slash == std::string::npos) return Error(Code::invalid_argument, "x-amz-copy-source must be BUCKET/KEY");
  source.bucket = bucket_named(decoded->substr(0, slash), tenant);
  source.key = decoded->substr(slash + 1);
  return source;
}

Task<Reply> copy_object(S3Request& request) {
  CO_ASSIGN_OR_EXPLAIN(const auto source, copied_object(request.head, request.tenant), s3::kNoSuchKey);
  CO_ASSIGN_OR_EXPLAIN(const auto to, paths_of_new(request), s3::kNoSuchKey);
  for (ConflictLoop loop(request.client.env, ConflictLoop::kBrief);;) {
    CO_EXPLAIN_IF_ERROR(co_await loop.next(kSourceChanges), s3::kNoSuchKey);
    std::optional<Reply> reply = co_await copy_once(request, source, to);
    if (reply) co_return std::move(*reply);
  }
}

}  // namespace vnetfs::gateway
