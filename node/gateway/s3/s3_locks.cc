#include "node/gateway/s3/s3_locks.h"

#include "node/client/remote/locking_tree.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/s3/lock_settings.h"

namespace vnetfs::gateway {

namespace {

constexpr S3Error kNoObjectLock{"InvalidRequest", 400, "The bucket has no object lock configuration"};
constexpr S3Error kNoLockConfiguration{"ObjectLockConfigurationNotFoundError", 404, kNoObjectLock.message};
constexpr S3Error kNoRetention{"NoSuchObjectLockConfiguration", 404, "The object has no retention"};
constexpr S3Error kInvalidRetentionPeriod{"InvalidRetentionPeriod", 400, "The period is not possible"};

node::FileTime time_of_request(const S3Request& request) {
  return request.client.env.clock().wall_now().time_since_epoch().count();
}

Reply refuse_lock(const Error& error, const S3Error& impossible) {
  return refuse(error.is(Code::invalid_argument) ? impossible : s3::kMalformedXml, error);
}

Task<Reply> change_object_lock(S3Request& request, ObjectFile object, node::LockChange lock) {
  if (!has_object_lock(request.settings->directory)) co_return refuse(kNoObjectLock);
  for (ConflictLoop loop(request.client.env);;) {
    CO_EXPLAIN_IF_ERROR(co_await loop.next(), s3::kNoSuchKey);
    node::AttributeChange change;
    change.lock = lock;
    const Status set = co_await set_unchanged(request.client, object, std::move(change), loop.is_contended());
    if (set.ok()) break;
    // The path may belong to another version by now.
    if (!set.is(Code::precondition_failed)) co_return explain(set.error(), s3::kNoSuchKey);
    CO_RETURN_IF_REFUSED(co_await find_object(request, requested_object(request), object));
  }
  Reply reply;
  describe_version(request, object.inode, reply.head);
  co_return reply;
}

}  // namespace

bool bypasses_governance(const HttpRequest& request) {
  return lower_case(request.header("x-amz-bypass-governance-retention")) == "true";
}

Reply read_lock(S3Request& request, const HttpRequest& headers) {
  if (!headers.has_header_with("x-amz-object-lock-")) return Reply();
  auto lock = lock_in_headers(headers, time_of_request(request));
  if (!lock.ok()) return refuse(s3::kInvalidArgument, lock.error());
  if (lock->legal_hold == false) lock->legal_hold.reset();
  if (!lock->empty() && !has_object_lock(request.settings->directory)) return refuse(kNoObjectLock);
  request.lock = *lock;
  return Reply();
}

Task<Status> enable_object_lock(S3Request& request) {
  node::ClientParts& client = request.client;
  const std::string path = "/" + request.bucket;
  auto change = node::SettingsChange::of({.versioning = Versioning::enabled});
  CO_ASSIGN_OR_RETURN(const node::Inode bucket,
                      co_await client.names.change_settings(path, std::move(change), client.timeout));
  // A repeated request keeps the default that the bucket has by now.
  if (!has_object_lock(bucket))
    CO_RETURN_IF_ERROR(co_await node::set_default_retention(client.names, path, node::DirectoryLock(), client.timeout));
  co_return Status();
}

Reply lock_setting(const S3Request& request, std::string_view setting, const node::Inode& holder) {
  if (setting == "object-lock")
    return has_object_lock(holder) ? xml_reply(lock_configuration_xml(*holder.locking)) : refuse(kNoLockConfiguration);
  if (!holder.lock && !has_object_lock(request.settings->directory)) return refuse(kNoObjectLock);
  const node::ObjectLock lock = holder.lock.value_or(node::ObjectLock());
  if (setting == "legal-hold") return xml_reply(legal_hold_xml(lock.legal_hold));
  return lock.retention.mode == node::RetentionMode::none ? refuse(kNoRetention)
                                                          : xml_reply(retention_xml(lock.retention));
}

Task<Reply> put_lock_configuration(S3Request& request, ObjectFile bucket, std::string text) {
  const auto lock = read_lock_configuration(text);
  if (!lock.ok()) co_return refuse_lock(lock.error(), kInvalidRetentionPeriod);
  const bool versioned = own_settings(bucket.inode).versioning == Versioning::enabled;
  if (!versioned && !has_object_lock(bucket.inode)) co_return refuse(kInvalidBucketState);
  node::ClientParts& client = request.client;
  CO_EXPLAIN_IF_ERROR(co_await node::set_default_retention(client.names, bucket.path, *lock, client.timeout),
                      s3::kNoSuchBucket);
  co_return Reply();
}

Task<Reply> put_retention(S3Request& request, ObjectFile object, std::string text) {
  const auto term = read_retention(text, time_of_request(request));
  if (!term.ok()) co_return refuse_lock(term.error(), s3::kInvalidArgument);
  node::LockChange lock;
  lock.retention = *term;
  lock.bypass_governance = bypasses_governance(request.head);
  co_return co_await change_object_lock(request, std::move(object), std::move(lock));
}

Task<Reply> put_legal_hold(S3Request& request, ObjectFile object, std::string text) {
  const auto held = read_legal_hold(text);
  if (!held.ok()) co_return refuse_lock(held.error(), s3::kInvalidArgument);
  node::LockChange lock;
  lock.legal_hold = *held;
  co_return co_await change_object_lock(request, std::move(object), std::move(lock));
}

}  // namespace vnetfs::gateway
