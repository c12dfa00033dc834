#include "node/server/namespace/inline_limits.h"

#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

Task<Result<FilePolicy>> policy_in(Tree& tree, Id directory, Duration timeout) {
  TreeTransaction tx(tree, timeout);
  auto loaded = co_await tx.load_header(directory);
  if (loaded.is(Code::stale)) loaded = co_await tx.load_header(kRootDirectory);
  if (!loaded.ok()) co_return loaded.is(Code::stale) ? Error(Code::not_found) : loaded.error();
  const DirectoryHeader& header = loaded->header;
  CO_ASSIGN_OR_RETURN(const DirectorySettings applied,
                      co_await tree.ancestors().settings_in(header.id, Ancestors::Source::last_known, timeout));
  FilePolicy policy = applied.policy();
  policy.salt = header.salt;
  co_return policy;
}

Task<Result<std::uint32_t>> InlineLimits::max(Id directory, const std::string& name, Duration timeout) {
  // This read also tells the version of the directory's part, which the commit needs.
  if (!tree_.ancestors().knows(directory)) {
    TreeTransaction tx(tree_, timeout);
    const auto loaded = co_await tx.load_header(directory);
    if (!loaded.ok() && !loaded.is(Code::stale)) co_return loaded.error();
  }
  CO_ASSIGN_OR_RETURN(const DirectorySettings applied,
                      co_await tree_.ancestors().settings_in(directory, Ancestors::Source::last_known, timeout));
  // Small files must be as durable as the policy demands, but metadata may have fewer replicas than chunks.
  const FilePolicy policy = applied.policy();
  const Id partition_key = tree_.upload_partition_key(directory, name);
  if (is_durable_(partition_key, policy.replicas_min)) co_return policy.inline_max;
  // The members of a partition that this node has never used become known by a read.
  CO_RETURN_IF_ERROR(co_await tree_.records().get(key_of(partition_key, RecordKind::part), timeout));
  co_return is_durable_(partition_key, policy.replicas_min) ? policy.inline_max : 0;
}

}  // namespace vnetfs::node
