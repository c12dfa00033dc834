#include "node/gateway/s3/s3_operations.h"

#include "node/gateway/s3/s3_locks.h"

namespace vnetfs::gateway {

namespace {

Task<Reply> not_implemented(S3Request&) { co_return refuse(s3::kNotImplemented); }
Task<Reply> invalid_version(S3Request&) { co_return refuse(s3::kInvalidArgument, "this is not the id of a version"); }
Task<Reply> misaddressed(S3Request&) { co_return refuse(s3::kInvalidRequest, kMisaddressedHint); }
Task<Reply> not_allowed(S3Request&) { co_return refuse(s3::kMethodNotAllowed); }

Operation bucket_operation(const HttpRequest& request) {
  auto asks = [&request](std::string_view name) { return request.parameter(name) != nullptr; };
  const std::string& method = request.method;
  if (method == "GET" && asks("uploads")) return list_uploads;
  if (method == "GET") return list_objects;
  if (method == "PUT") return create_bucket;
  if (method == "HEAD") return head_bucket;
  if (method == "DELETE") return delete_bucket;
  if (method == "POST" && asks("delete")) return delete_objects;
  return method == "POST" ? not_implemented : not_allowed;
}

// Whether a PUT request means something else than to replace the object with its body.
bool appends_or_renames(const HttpRequest& request) {
  for (const char* name : {"content-range", "x-amz-write-offset-bytes", "x-amz-rename-source"})
    if (!request.header(name).empty()) return true;
  return request.parameter("append") || request.parameter("renameObject");
}

Operation object_operation(const HttpRequest& request) {
  auto asks = [&request](std::string_view name) { return request.parameter(name) != nullptr; };
  const std::string& method = request.method;
  const bool copies = !request.header("x-amz-copy-source").empty();
  if (asks("uploadId")) {
    if (method == "PUT") return put_part;
    if (method == "POST") return complete_upload;
    if (method == "DELETE") return abort_upload;
    return method == "GET" ? list_parts : not_allowed;
  }
  if (method == "GET" || method == "HEAD") return get_object;
  if (method == "PUT" && appends_or_renames(request)) return not_implemented;
  if (method == "PUT") return copies ? copy_object : put_object;
  if (method == "DELETE") return delete_object;
  if (method == "POST" && asks("uploads")) return create_upload;
  return not_allowed;
}

Operation setting_operation(const std::string& method) {
  if (method == "GET") return get_setting;
  if (method == "PUT") return put_setting;
  return method == "DELETE" ? delete_setting : not_implemented;
}

std::string action_of(const HttpRequest& request, Operation operation, bool object) {
  constexpr std::pair<Operation, const char*> kActions[] = {{get_object, "GetObject"},
                                                            {list_objects, "ListBucket"},
                                                            {head_bucket, "ListBucket"},
                                                            {listen_to_bucket, "ListBucketVersions"},
                                                            {create_bucket, "CreateBucket"},
                                                            {delete_bucket, "DeleteBucket"},
                                                            {list_uploads, "ListBucketMultipartUploads"},
                                                            {list_parts, "ListMultipartUploadParts"},
                                                            {abort_upload, "AbortMultipartUpload"}};
  if (operation == get_setting || operation == put_setting || operation == delete_setting)
    return action_on_setting(request, object);
  if (operation == list_objects && (request.parameter("versions") || request.parameter("version-id-marker")))
    return "ListBucketVersions";
  for (const auto& [each, action] : kActions)
    if (each == operation) return action;
  return std::string();
}

// Some actions have another name for a version.
Act act_on(std::string action, const NamedObject& object) {
  constexpr std::string_view kObject = "Object";
  Act act{.action = node::action_named(action), .bucket = object.bucket, .key = object.key, .version = object.version};
  if (const std::size_t at = action.find(kObject); object.version && at != std::string::npos)
    if (const node::ActionSet other = node::action_named(action.insert(at + kObject.size(), "Version")))
      act.action = other;
  return act;
}

}  // namespace

Operation operation_for(const HttpRequest& request, const ObjectName& name) {
  const std::string* version = request.parameter("versionId");
  if (version && !is_version_id(*version)) return invalid_version;
  if (is_misaddressed(request, name)) return misaddressed;
  if (names_setting(request)) return setting_operation(request.method);
  // With "events", clients of MinIO wait for notifications.
  if (request.parameter("events"))
    return request.method == "GET" && !name.bucket.empty() && name.key.empty() ? listen_to_bucket : not_implemented;
  if (name.bucket.empty()) return request.method == "GET" ? list_buckets : not_allowed;
  return name.key.empty() ? bucket_operation(request) : object_operation(request);
}

std::vector<Act> acts_to_delete(const HttpRequest& request, const std::string& bucket, const std::string& key,
                                const std::optional<std::string>& version) {
  std::vector<Act> acts = {act_on("DeleteObject", {bucket, key, version})};
  if (version && bypasses_governance(request))
    acts.push_back(act_on("BypassGovernanceRetention", {bucket, key, version}));
  return acts;
}

std::vector<Act> acts_to_store(const HttpRequest& request, const std::string& bucket, const std::string& key) {
  std::vector<Act> acts;
  auto add_if = [&](bool wanted, const char* action) {
    if (wanted) acts.push_back(act_on(action, {bucket, key}));
  };
  add_if(true, "PutObject");
  if (node::is_public_acl(request.header("x-amz-acl"))) acts.front().included |= node::action_named("PutObjectAcl");
  if (!request.header("x-amz-tagging").empty()) acts.front().included |= node::action_named("PutObjectTagging");
  add_if(!request.header("x-amz-object-lock-mode").empty(), "PutObjectRetention");
  add_if(!request.header("x-amz-object-lock-legal-hold").empty(), "PutObjectLegalHold");
  return acts;
}

std::vector<Act> acts_of(const HttpRequest& request, Operation operation, const ObjectName& name,
                         std::string_view tenant) {
  NamedObject object{bucket_named(name.bucket, tenant), name.key};
  if (const std::string* version = request.parameter("versionId")) object.version = *version;
  if (operation == delete_object) return acts_to_delete(request, object.bucket, object.key, object.version);
  if (operation == delete_objects) {
    std::vector<Act> acts = acts_to_delete(request, object.bucket, std::string(), std::string());
    acts.push_back(act_on("DeleteObject", {object.bucket}));
    for (Act& act : acts) act.any_key = true;
    return acts;
  }
  const bool continues = operation == put_part || operation == complete_upload;
  if (continues || operation == put_object || operation == copy_object || operation == create_upload) {
    std::vector<Act> acts = acts_to_store(request, object.bucket, object.key);
    acts.front().continues_upload = continues;
    if (request.header("x-amz-copy-source").empty()) return acts;
    if (const auto source = copied_object(request, tenant); source.ok())
      acts.emplace_back(act_on("GetObject", *source)).finds_object = true;
    return acts;
  }
  std::vector<Act> acts;
  acts.push_back(act_on(action_of(request, operation, !name.key.empty()), object));
  acts.front().finds_object = !name.key.empty() && (operation == get_object || names_setting(request));
  if (request.parameter("retention") && bypasses_governance(request))
    acts.push_back(act_on("BypassGovernanceRetention", object));
  return acts;
}

}  // namespace vnetfs::gateway
