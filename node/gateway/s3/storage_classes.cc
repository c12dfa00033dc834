#include "node/gateway/s3/storage_classes.h"

#include <algorithm>

#include "net/messages/tiers.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/model/protocol/refer_time.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::gateway {

namespace {
constexpr S3Error kInvalidStorageClass{"InvalidStorageClass", 400,
                                       "The cluster has no disk class or tier of this name"};
// Changing a reference takes about so many times as long as adding one.
constexpr int kTransitionCost = 4;
}  // namespace

Task<Reply> check_storage_class(node::ClientParts& client, std::string name) {
  const net::ListTiersRequest request;
  CO_ASSIGN_OR_EXPLAIN(const auto known, co_await client.session.ask<net::ListTiers>(request, client.timeout),
                       s3::kSlowDown);
  name = node::class_of_s3(name);
  const bool exists =
      std::ranges::count(known.disk_classes, name) + std::ranges::count(known.tiers, name, &net::ListedTier::name) > 0;
  co_return exists ? Reply() : refuse(kInvalidStorageClass);
}

bool is_class_of_aws(std::string_view name) {
  constexpr std::string_view kClasses[] = {"STANDARD",   "REDUCED_REDUNDANCY",  "STANDARD_IA",
                                           "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER",
                                           "GLACIER_IR", "DEEP_ARCHIVE"};
  return std::ranges::count(kClasses, name) > 0;
}

// The attribute comes last, so that the next pass repeats an interrupted transition.
Task<Status> transition_object(node::ClientParts& client, ObjectFile file, std::string name) {
  node::Change change = client.names.change(client.timeout);
  change.only_if.version = file.inode.version;
  if (file.inode.manifest) change.timeout += kTransitionCost * node::time_to_refer(*file.inode.manifest);
  const node::op::ApplyPolicy apply{node::class_of_s3(name)};
  const Status applied = co_await client.files.apply_for_status(file.path, apply, change);
  if (!applied.ok()) co_return applied.is(Code::not_found) ? Status(Code::precondition_failed) : applied;
  node::AttributeChange label;
  label.xattrs.push_back(text_attribute(node::kStorageClassAttribute, name));
  co_return co_await set_unchanged(client, file, std::move(label));
}

}  // namespace vnetfs::gateway
