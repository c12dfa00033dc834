// Copies the settings of a bucket into the forms in which the gateway keeps them.
#include "net/messages/access.h"
#include "node/client/remote/locking_tree.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/s3/cors.h"
#include "node/gateway/s3/lifecycle_rules.h"
#include "node/gateway/s3/lock_settings.h"
#include "node/gateway/s3/website_rules.h"
#include "tools/import/job.h"

namespace vnetfs::importer {

namespace {

// Empty if the bucket has no such setting, or the store does not know it.
Task<Result<std::string>> read_setting(Job& job, std::string name) {
  const s3_client::Request request = job.source.for_bucket("GET", {{name, ""}});
  Result<http::Response> response = co_await job.source.client().send(request);
  if (response.is(Code::not_found) || response.is(Code::unsupported)) co_return std::string();
  CO_RETURN_IF_ERROR(response);
  if (response->header("server") == "MinIO") job.source_is_minio = true;
  // Some stores ignore a parameter that they do not know.
  if (response->text.find("<ListBucketResult") != std::string::npos) co_return std::string();
  co_return std::move(response->text);
}

Task<Status> set_bucket_attribute(Job& job, std::string_view name, std::string value) {
  node::AttributeChange change;
  change.xattrs.push_back(gateway::text_attribute(name, value));
  CO_RETURN_IF_ERROR(co_await job.cluster.names.set("/" + job.options.bucket, true, change, job.cluster.timeout));
  co_return Status();
}

Task<Status> copy_object_lock(Job& job, const node::Inode& directory) {
  const Result<std::string> text = co_await read_setting(job, "object-lock");
  if (text.is(Code::permission_denied)) {
    job.totals.caveats.add("object-lock", text.error());
    co_return Status();
  }
  CO_RETURN_IF_ERROR(text);
  job.source_locks = s3_client::xml_text(*text, "ObjectLockEnabled") == "Enabled";
  if (!job.source_locks || !job.options.prefix.empty()) co_return Status();
  CO_ASSIGN_OR_RETURN(const node::DirectoryLock lock, gateway::read_lock_configuration(*text));
  job.totals.settings.push_back("object-lock");
  if (directory.locking == lock) co_return Status();
  co_return co_await node::set_default_retention(job.cluster.names, "/" + job.options.bucket, lock,
                                                 job.cluster.timeout);
}

std::string with_bucket_renamed(std::string policy, const std::string& from, const std::string& to) {
  for (const char end : {'/', '"'}) {
    const std::string before = "arn:aws:s3:::" + from + end, after = "arn:aws:s3:::" + to + end;
    for (std::size_t at = policy.find(before); at != policy.npos; at = policy.find(before, at + after.size()))
      policy.replace(at, before.size(), after);
  }
  return policy;
}

struct SettingsCopy {
  Job& job;
  const std::string& source_name;
  const node::AccessKeyText& key;
  Id directory;

  Task<Status> change_access(const std::string& name, const std::string& text) {
    net::ChangeBucketAccessRequest change{.bucket = "/" + job.options.bucket, .directory = directory};
    auto is_set = [&text](const char* element) { return s3_client::xml_text(text, element) == "true"; };
    if (name == "policy") {
      change.policy = with_bucket_renamed(text, source_name, change.bucket.substr(change.bucket.rfind('/') + 1));
    } else {
      change.block = {.block_acls = is_set("BlockPublicAcls"),
                      .ignore_acls = is_set("IgnorePublicAcls"),
                      .block_policy = is_set("BlockPublicPolicy"),
                      .restrict_buckets = is_set("RestrictPublicBuckets")};
    }
    CO_RETURN_IF_ERROR(co_await job.cluster.session.ask<net::ChangeBucketAccess>(change, job.cluster.timeout));
    co_return Status();
  }

  Task<Status> apply(const std::string& name, const std::string& text) {
    if (name == "policy" || name == "publicAccessBlock") co_return co_await change_access(name, text);
    if (name == "tagging") {
      CO_ASSIGN_OR_RETURN(const auto tags, gateway::read_tag_set(text));
      co_return co_await set_bucket_attribute(job, gateway::kTagsAttribute, gateway::tags_text(tags));
    }
    if (name == "cors") {
      CO_ASSIGN_OR_RETURN(const auto rules, gateway::read_cors_rules(text));
      co_return co_await set_bucket_attribute(job, gateway::kCorsAttribute, gateway::cors_xml(rules));
    }
    if (name == "website") {
      CO_ASSIGN_OR_RETURN(const auto rules, gateway::read_website_rules(text));
      co_return co_await set_bucket_attribute(job, gateway::kWebsiteAttribute, gateway::website_xml(rules));
    }
    if (name != "lifecycle") co_return Error(Code::unsupported, "it depends on the other server; set it up again here");
    CO_ASSIGN_OR_RETURN(const auto rules, gateway::read_lifecycle_rules(text));
    const std::string value = gateway::join_lifecycle(key.id(), key.secret, directory, gateway::lifecycle_xml(rules));
    co_return co_await set_bucket_attribute(job, gateway::kLifecycleAttribute, value);
  }

  // A document without `content` is an empty setting.
  Task<Status> copy(std::string name, std::string_view content) {
    CO_ASSIGN_OR_RETURN(const std::string text, co_await read_setting(job, name));
    if (text.find(content) == text.npos) co_return Status();
    CO_RETURN_IF_ERROR(co_await apply(name, text));
    job.totals.settings.push_back(name);
    co_return Status();
  }
};

}  // namespace

Task<Status> prepare_bucket(Job& job) {
  // Nothing is created for a source that cannot be listed.
  CO_RETURN_IF_ERROR(co_await job.source.list("~", ""));
  std::string wanted;
  if (!job.options.current_only) {
    Result<std::string> text = co_await read_setting(job, "versioning");
    if (!text.ok()) co_return std::move(text).error().with_context("cannot ask for versions (see --current-only)");
    wanted = s3_client::xml_text(*text, "Status");
  }
  job.with_versions = wanted == "Enabled" || wanted == "Suspended";
  const std::string path = "/" + job.options.bucket;
  const node::Attributes attributes{.mode = 0755};
  Result<node::Inode> directory = co_await job.cluster.names.stat(path + "/", true, job.cluster.timeout);
  const bool is_new = directory.is(Code::not_found);
  if (is_new) directory = co_await job.cluster.names.make_directory(path, false, attributes, job.cluster.timeout);
  if (!directory.ok()) co_return std::move(directory).error().with_context("cannot use " + path);
  std::string state(gateway::text_in(directory->attributes.xattrs, gateway::kVersioningAttribute));
  if (job.with_versions && state != wanted && state != "Enabled" && (is_new || job.options.prefix.empty())) {
    CO_RETURN_IF_ERROR(co_await set_bucket_attribute(job, gateway::kVersioningAttribute, wanted));
    job.totals.settings.push_back("versioning");
    state = wanted;
  }
  if (state == "Enabled") job.versioning = gateway::Versioning::enabled;
  if (state == "Suspended") job.versioning = gateway::Versioning::suspended;
  if (!job.with_versions) co_return Status();
  if (job.versioning == gateway::Versioning::off)
    co_return Error(Code::invalid_argument,
                    "the source has versions, but " + path + " has none (enable versioning, or use --current-only)");
  co_return co_await copy_object_lock(job, *directory);
}

Task<Status> copy_settings(Job& job, const std::string& source_name, const node::AccessKeyText& key) {
  static constexpr std::pair<const char*, const char*> kCopied[] = {
      {"publicAccessBlock", "true"}, {"policy", "Statement"},     {"tagging", "<Tag>"},
      {"cors", "<CORSRule>"},        {"website", "</"},           {"lifecycle", "<Rule>"},
      {"encryption", "<Rule>"},      {"notification", "<Event>"}, {"replication", "<Rule>"}};
  CO_ASSIGN_OR_RETURN(const node::Inode directory,
                      co_await job.cluster.names.stat("/" + job.options.bucket, true, job.cluster.timeout));
  SettingsCopy settings{job, source_name, key, directory.id};
  for (const auto& [name, content] : kCopied) {
    const Status copied = co_await settings.copy(name, content);
    if (copied.ok()) continue;
    if (copied.is(Code::cancelled) || code_info(copied.error().code()).retry_may_help) co_return copied;
    job.totals.caveats.add(name, copied.error());
  }
  co_return Status();
}

}  // namespace vnetfs::importer
