// Copies the settings of a bucket into the forms in which the gateway keeps them.
#include "net/messages/access.h"
#include "net/messages/tiers.h"
#include "node/client/remote/locking_tree.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/s3/cors.h"
#include "node/gateway/s3/lifecycle_rules.h"
#include "node/gateway/s3/lock_settings.h"
#include "node/gateway/s3/website_rules.h"
#include "node/model/access/saved_access.h"
#include "tools/import/canned_acl.h"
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
  if (response->text.contains("<ListBucketResult")) co_return std::string();
  co_return std::move(response->text);
}

// Sends only what differs, since each change takes as long as the caches of the nodes last.
Task<Status> change_bucket_settings(Job& job, const node::Inode& directory, const node::DirectorySettings& wanted) {
  const auto change = node::SettingsChange::between(own_settings(directory), wanted);
  if (change.empty()) co_return Status();
  CO_RETURN_IF_ERROR(co_await job.cluster.names.change_settings("/" + job.options.bucket, change, job.cluster.timeout));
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

// Names the bucket's settings that give access or remove objects. Only administrators can read the former.
Task<Result<std::set<std::string>>> present_settings(Job& job, const node::Inode& directory) {
  std::set<std::string> names;
  if (!own_settings(directory).lifecycle.empty()) names.insert("lifecycle");
  const net::SaveAccessRequest request{.path = "/" + job.options.bucket};
  const auto saved = co_await job.cluster.session.ask<net::SaveAccess>(request, job.cluster.timeout);
  if (saved.is(Code::permission_denied)) co_return names;
  CO_RETURN_IF_ERROR(saved);
  CO_ASSIGN_OR_RETURN(node::AccessRecords access, node::decode_saved_access(saved->records));
  if (!access.buckets[request.path].policy.text.empty()) names.insert("policy");
  if (!access.buckets[request.path].acl.text.empty()) names.insert("acl");
  co_return names;
}

Task<Status> read_classes(Job& job) {
  const net::ListTiersRequest request;
  CO_ASSIGN_OR_RETURN(const auto known, co_await job.cluster.session.ask<net::ListTiers>(request, job.cluster.timeout));
  job.classes.insert(known.disk_classes.begin(), known.disk_classes.end());
  for (const net::ListedTier& tier : known.tiers) job.classes.insert(tier.name);
  co_return Status();
}

struct SettingsCopy {
  Job& job;
  const std::string& source_name;
  const node::AccessKeyText& key;
  const node::Inode& directory;
  std::set<std::string> present;

  std::string canned_acl(const std::string& text) {
    const CannedAcl acl = CannedAcl::of(text);
    // MinIO responds with the same list for everything.
    job.with_acls = !text.empty() && !job.source_is_minio;
    if (acl.loses_grants)
      job.totals.caveats.add("acl", Error(Code::unsupported, "only canned lists exist here; use a bucket policy"));
    return acl.name;
  }

  Task<Status> set_lifecycle(const std::string& text) {
    CO_ASSIGN_OR_RETURN(const auto rules, gateway::read_lifecycle_rules(text));
    for (const gateway::LifecycleRule& rule : rules)
      for (const gateway::LifecycleTransition& transition : rule.transitions)
        if (const std::string tier = node::class_of_s3(transition.storage_class); !job.classes.contains(tier))
          co_return Error(Code::not_found, "a rule needs the tier " + tier + " (see 'vortex tier add')");
    node::DirectorySettings wanted = own_settings(directory);
    wanted.lifecycle = gateway::join_lifecycle(key.id(), key.secret, directory.id, gateway::lifecycle_xml(rules));
    co_return co_await change_bucket_settings(job, directory, wanted);
  }

  Task<Status> change_access(const std::string& name, const std::string& text) {
    net::ChangeBucketAccessRequest change{.bucket = "/" + job.options.bucket, .directory = directory.id};
    auto is_set = [&text](const char* element) { return s3_client::xml_text(text, element) == "true"; };
    if (name == "policy") {
      change.policy = with_bucket_renamed(text, source_name, change.bucket.substr(change.bucket.rfind('/') + 1));
    } else if (name == "acl") {
      change.acl = text;
    } else {
      change.block = {.block_acls = is_set("BlockPublicAcls"),
                      .ignore_acls = is_set("IgnorePublicAcls"),
                      .block_policy = is_set("BlockPublicPolicy"),
                      .restrict_buckets = is_set("RestrictPublicBuckets")};
    }
    CO_RETURN_IF_ERROR(co_await job.cluster.session.ask<net::ChangeBucketAccess>(change, job.cluster.timeout));
    if (change.acl) job.has_public_acl = true;
    co_return Status();
  }

  Task<Status> apply(const std::string& name, const std::string& text) {
    if (name == "policy" || name == "acl" || name == "publicAccessBlock") co_return co_await change_access(name, text);
    node::DirectorySettings wanted = own_settings(directory);
    if (name == "tagging") {
      CO_ASSIGN_OR_RETURN(const auto tags, gateway::read_tag_set(text));
      wanted.tags = gateway::tags_text(tags);
      co_return co_await change_bucket_settings(job, directory, wanted);
    }
    if (name == "cors") {
      CO_ASSIGN_OR_RETURN(const auto rules, gateway::read_cors_rules(text));
      wanted.cors = gateway::cors_xml(rules);
      co_return co_await change_bucket_settings(job, directory, wanted);
    }
    if (name == "website") {
      CO_ASSIGN_OR_RETURN(const auto rules, gateway::read_website_rules(text));
      wanted.website = gateway::website_xml(rules);
      co_return co_await change_bucket_settings(job, directory, wanted);
    }
    if (name == "lifecycle") co_return co_await set_lifecycle(text);
    if (name == "notification")
      co_return Error(Code::unsupported, "after the last import, use 'vortex webhook set' and 'mc event add'");
    if (name == "replication") co_return Error(Code::unsupported, "for a second site, use 'vortex mirror create'");
    if (name == "versioning") co_return Error(Code::unsupported, "here, the excluded prefixes have versions, too");
    if (!job.cluster_encrypts())
      co_return Error(Code::unsupported, "it needs encrypted nodes, and 'vortex cluster set require-encryption=on'");
    wanted.encryption = true;
    co_return co_await change_bucket_settings(job, directory, wanted);
  }

  // A document without `content` is an empty setting.
  Task<Status> copy(std::string name, std::string_view content) {
    CO_ASSIGN_OR_RETURN(std::string text, co_await read_setting(job, name));
    if (name == "acl") text = canned_acl(text);
    if (!text.empty() && text.find(content) != text.npos) {
      CO_RETURN_IF_ERROR(co_await apply(name, text));
      job.totals.settings.push_back(name);
    } else if (present.contains(name)) {
      // An earlier import may have copied it, or an administrator may have set it here.
      co_return Error(Code::exists, "the source has none, but the bucket here keeps its own until you remove it");
    }
    co_return Status();
  }
};

}  // namespace

Task<Status> prepare_bucket(Job& job) {
  // Nothing is created for a source that cannot be listed.
  CO_RETURN_IF_ERROR(co_await job.source.list("~", ""));
  CO_RETURN_IF_ERROR(co_await read_classes(job));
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
  node::DirectorySettings settings = own_settings(*directory);
  const auto state = wanted == "Enabled" ? node::Versioning::enabled : node::Versioning::suspended;
  if (job.with_versions && settings.versioning != state && settings.versioning != node::Versioning::enabled &&
      (is_new || job.options.prefix.empty())) {
    settings.versioning = state;
    CO_RETURN_IF_ERROR(co_await change_bucket_settings(job, *directory, settings));
    job.totals.settings.push_back("versioning");
  }
  job.versioning = settings.versioning;
  if (!job.with_versions) co_return Status();
  if (job.versioning == gateway::Versioning::off)
    co_return Error(Code::invalid_argument,
                    "the source has versions, but " + path + " has none (enable versioning, or use --current-only)");
  co_return co_await copy_object_lock(job, *directory);
}

Task<Status> copy_settings(Job& job, const std::string& source_name, const node::AccessKeyText& key) {
  static constexpr std::pair<const char*, const char*> kCopied[] = {{"publicAccessBlock", "true"},
                                                                    {"policy", "Statement"},
                                                                    {"tagging", "<Tag>"},
                                                                    {"cors", "<CORSRule>"},
                                                                    {"website", "</"},
                                                                    {"lifecycle", "<Rule>"},
                                                                    {"encryption", "<Rule>"},
                                                                    {"notification", "<Event>"},
                                                                    {"replication", "<Rule>"},
                                                                    {"acl", ""},
                                                                    {"versioning", "<ExcludedPrefixes>"}};
  CO_ASSIGN_OR_RETURN(const node::Inode directory,
                      co_await job.cluster.names.stat("/" + job.options.bucket, true, job.cluster.timeout));
  SettingsCopy settings{job, source_name, key, directory};
  CO_ASSIGN_OR_RETURN(settings.present, co_await present_settings(job, directory));
  for (const auto& [name, content] : kCopied) {
    const Status copied = co_await settings.copy(name, content);
    if (copied.ok()) continue;
    if (copied.is(Code::cancelled) || code_info(copied.error().code()).retry_may_help) co_return copied;
    job.totals.caveats.add(name, copied.error());
  }
  co_return Status();
}

}  // namespace vnetfs::importer
