#include "node/server/namespace/bucket_policy_check.h"

#include "node/model/access/access_records.h"
#include "node/model/access/bucket_paths.h"

namespace vnetfs::node {

Task<Status> check_leaves_no_policy(Tree& tree, const Resolved& moved, Duration timeout) {
  const std::string path = moved.path.to_string();
  if (!bucket_of_path(path).empty() && !is_bucket_path(path)) co_return Status();
  CO_ASSIGN_OR_RETURN(const std::optional<Entry> entry, co_await tree.entry(moved.directory, moved.name, timeout));
  if (!entry || entry->kind != EntryKind::directory) co_return Status();
  const AccessRange range = AccessRange::of_buckets(path);
  for (ByteVector from = range.from.name; !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await tree.records().scan(range.from.partition_key, from, range.end,
                                                                     dht::ScanLimits(), timeout));
    AccessRecords found;
    for (const dht::Record& record : page.records) CO_RETURN_IF_ERROR(found.add(record));
    for (const auto& [bucket, record] : found.buckets)
      if (is_at_or_below(bucket, path) && !record.policy.text.empty())
        co_return Error(Code::permission_denied, Reason::bucket_policy,
                        "the bucket policy of " + bucket + " would no longer apply; delete the policy first");
    from = std::move(page.next);
  }
  co_return Status();
}

}  // namespace vnetfs::node
