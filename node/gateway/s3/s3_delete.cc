// Deleting objects and versions.
#include <algorithm>
#include <map>

#include "base/bounded_tasks.h"
#include "base/yield.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/s3/s3_locks.h"
#include "node/gateway/s3/s3_operations.h"
#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

namespace {

constexpr Duration kKeyCheckedEvery = milliseconds(500);
constexpr std::size_t kDeleteListMax = 1000;
constexpr std::size_t kDeleteBodyMax = 4 * kMiB;
constexpr std::size_t kDeletesAtOnce = 16;

Result<ObjectConditions> conditions_of(const DeleteRequest& object) {
  ObjectConditions conditions;
  conditions.match = object.etag;
  conditions.size = parse_number(object.size);
  conditions.modified_s = parse_http_date(object.modified);
  if (!conditions.modified_s) conditions.modified_s = parse_iso_date(object.modified);
  if ((!object.size.empty() && !conditions.size) || (!object.modified.empty() && !conditions.modified_s))
    return Error(Code::invalid_argument, "the size or time in a condition is malformed");
  return conditions;
}

Status check_may_delete(const S3Request& request, const DeleteRequest& object) {
  for (const Act& act : acts_to_delete(request.head, request.bucket, object.key, object.version))
    if (!request.authorization.permits(act)) return Error(Code::permission_denied, s3::kAccessDenied.message);
  return Status();
}

// Requires check_may_delete(). Succeeds if there is no such object.
Task<Result<Deletion>> delete_one(S3Request& request, const DeleteRequest& object) {
  CO_ASSIGN_OR_RETURN(ObjectConditions conditions, conditions_of(object));
  auto paths = paths_of(request.bucket, object.key);
  if (!paths.ok()) co_return Deletion();  // such a key cannot exist
  CO_RETURN_IF_ERROR(co_await check_outside_snapshots(request, object.key));
  CO_ASSIGN_OR_RETURN(const Versioning versioning, co_await request.buckets.versioning(request.bucket));
  const bool null = object.version.value_or(std::string(kNullVersion)) == kNullVersion;
  ObjectVersions versions(request.client, *paths);
  // Directories have no versions.
  if (!paths->directory.empty() && null) {
    if (conditions.any()) co_return Error(Code::invalid_argument, "keys that end with a slash cannot have conditions");
    CO_RETURN_IF_ERROR(co_await remove_directory_key(request.client, paths->directory));
    if (versioning != Versioning::off && !object.version) {
      CO_ASSIGN_OR_RETURN(const ObjectLocation place,
                          co_await locate_object(request.client, *paths, SymbolicLinks::refuse));
      if (!place.file) co_return Deletion();
    }
  }
  const bool current = !object.version || (null && versioning == Versioning::off);
  if (current) co_return co_await versions.remove_current(versioning, std::move(conditions));
  co_return co_await versions.remove_version(*object.version, std::move(conditions), bypasses_governance(request.head));
}

// The reply for a bucket that does not exist; deleting what is not there succeeds otherwise.
Task<Reply> check_bucket(S3Request& request) {
  Reply reply = co_await head_bucket(request);
  co_return reply.error == &s3::kNoSuchBucket ? reply : Reply();
}

struct ListedDeletion {
  const DeleteRequest* object = nullptr;
  Result<Deletion> result = Code::cancelled;
};

// The versions of one key are deleted one after another, since they would interfere with each other.
Task<Status> delete_sequentially(S3Request& request, std::vector<ListedDeletion*> deletions) {
  for (ListedDeletion* one : deletions) {
    one->result = co_await delete_one(request, *one->object);
    if (one->result.is(Code::cancelled)) co_return Code::cancelled;
  }
  co_return Status();
}

// A node tells whether the key has been revoked, or its owner disabled, since the request began.
Task<Status> check_key_still_valid(S3Request& request) {
  const auto root = co_await request.client.names.stat("/", true, request.client.timeout);
  if (root.is(Code::unauthenticated) || root.is(Code::expired) || root.is(Code::cancelled)) co_return root.error();
  co_return Status();
}

void write_deletion(XmlWriter& xml, const ListedDeletion& one, bool quiet) {
  if (one.result.ok() && quiet) return;
  xml.open(one.result.ok() ? "Deleted" : "Error").add("Key", one.object->key);
  if (one.object->version) xml.add("VersionId", *one.object->version);
  if (!one.result.ok()) {
    const Reply refused = explain(one.result.error(), s3::kNoSuchBucket);
    xml.add("Code", refused.error->code).add("Message", refused.message);
  } else if (one.result->marker) {
    xml.add("DeleteMarker", "true").add("DeleteMarkerVersionId", one.result->version);
  }
  xml.close();
}

}  // namespace

Task<Reply> delete_object(S3Request& request) {
  if (request.settings->directory.type != node::FileType::directory)
    CO_RETURN_IF_REFUSED(co_await check_bucket(request));
  DeleteRequest object{.key = request.key, .version = requested_object(request).version};
  object.etag = request.head.header("if-match");
  object.size = request.head.header("x-amz-if-match-size");
  object.modified = request.head.header("x-amz-if-match-last-modified-time");
  CO_EXPLAIN_IF_ERROR(check_may_delete(request, object), s3::kNoSuchBucket);
  CO_ASSIGN_OR_EXPLAIN(auto deletion, co_await delete_one(request, object), s3::kNoSuchBucket);
  Reply reply(204);
  if (deletion.marker) reply.head.add("x-amz-delete-marker", "true");
  if (!deletion.version.empty()) reply.head.add("x-amz-version-id", deletion.version);
  co_return reply;
}

Task<Reply> delete_objects(S3Request& request) {
  ObjectBody body(request.http, request.signatures);
  const std::size_t size = std::min<std::uint64_t>(body.size().value_or(kDeleteBodyMax), kDeleteBodyMax);
  BodyText document;
  CO_RETURN_IF_REFUSED(co_await read_body_text(body, request.client, request.memory, size, kDeleteBodyMax, document));
  const auto list = read_delete_list(document.text);
  if (!list.ok() || list->objects.size() > kDeleteListMax) co_return refuse(s3::kMalformedXml);
  CO_RETURN_IF_REFUSED(co_await check_bucket(request));
  std::vector<ListedDeletion> deletions(list->objects.size());
  std::map<std::string_view, std::vector<ListedDeletion*>> by_key;
  Env& env = request.client.env;
  Instant key_checked = env.now();
  for (std::size_t i = 0; i < deletions.size(); ++i) {
    deletions[i].object = &list->objects[i];
    const Status permitted = check_may_delete(request, list->objects[i]);
    if (permitted.ok()) {
      by_key[list->objects[i].key].push_back(&deletions[i]);
    } else {
      deletions[i].result = permitted.error();
    }
    // A policy can take milliseconds for each key.
    if (request.settings->access) co_await yield(env.loop());
    if (env.now() < key_checked + kKeyCheckedEvery) continue;
    CO_EXPLAIN_IF_ERROR(co_await check_key_still_valid(request), s3::kNoSuchBucket);
    key_checked = env.now();
  }
  BoundedTasks tasks(env.loop(), kDeletesAtOnce);
  for (auto& of_key : by_key) co_await tasks.start(delete_sequentially(request, std::move(of_key.second)));
  CO_EXPLAIN_IF_ERROR(co_await tasks.join(), s3::kNoSuchKey);
  XmlWriter xml("DeleteResult");
  for (const ListedDeletion& one : deletions) write_deletion(xml, one, list->quiet);
  co_return xml_reply(xml.finish());
}

}  // namespace vnetfs::gateway
