#include "tools/backup/policies.h"

#include "net/messages/policies.h"
#include "node/client/remote/remote_quotas.h"
#include "node/client/remote/remote_trash.h"
#include "tools/remote/file_text.h"

namespace vnetfs::backup {

namespace {

template <class T>
Status note_refusal(const Result<T>& set, const std::string& path, const char* what, Problems& problems) {
  if (set.ok()) return Status();
  if (set.is(Code::cancelled) || code_info(set.error().code()).retry_may_help) return set.error();
  problems.add(path, remote::about(std::string("cannot set its ") + what, set.error()));
  return Status();
}

}  // namespace

Task<Result<std::map<Id, DirectoryPolicies>>> read_policies(remote::Remote& from) {
  std::map<Id, DirectoryPolicies> all;
  net::ListPoliciesRequest request;
  while (true) {
    CO_ASSIGN_OR_RETURN(auto page, co_await from.files.call<net::ListPolicies>(request, true, from.timeout));
    for (const net::ListedPolicy& listed : page.policies)
      CO_RETURN_IF_ERROR(all[listed.directory].take(listed.quota, listed.record));
    if (!page.next) co_return all;
    request.from = std::move(*page.next);
  }
}

Task<void> note_replicas(remote::Remote& from, std::string path, std::uint8_t usual, Entry& entry) {
  if (entry.first_chunk.is_zero()) co_return;
  const std::vector<ChunkId> chunks(1, entry.first_chunk);
  auto found = co_await from.files.find_chunks(chunks, from.timeout);
  if (found.is(Code::permission_denied) || found.is(Code::expired)) {
    // That returns the token for the chunk.
    auto opened = co_await from.files.open(std::move(path), from.timeout);
    if (opened.ok()) found = co_await from.files.find_chunks(chunks, from.timeout);
  }
  if (!found.ok() || !found->front()) co_return;
  const node::ChunkRecord& record = *found->front();
  // Without a size, the record has only the holders.
  if (record.stored_size == 0 || record.replicas == usual) co_return;
  entry.inode.policy.emplace().replicas = record.replicas;
}

Task<Status> restore_policies(remote::Remote& to, std::string path, DirectoryPolicies policies, Problems& problems) {
  if (policies.quota) {
    const node::TreeUsage limit = policies.quota->limit;
    auto set = co_await node::set_quota(to.files, path, limit.bytes, limit.files, to.timeout);
    CO_RETURN_IF_ERROR(note_refusal(set, path, "quota", problems));
  }
  // Separately, since a schedule needs more rights, and the cluster may have no room for it.
  node::RemoteTrash trash(to.env, to.files, to.names, to.timeout);
  if (policies.retention && policies.retention->trash_s) {
    auto set = co_await trash.set_policy(path, *policies.retention, true, false);
    CO_RETURN_IF_ERROR(note_refusal(set, path, "time for the trash", problems));
  }
  if (policies.retention && !policies.retention->snapshots.empty()) {
    auto set = co_await trash.set_policy(path, *policies.retention, false, true);
    CO_RETURN_IF_ERROR(note_refusal(set, path, "schedule of snapshots", problems));
  }
  co_return Status();
}

}  // namespace vnetfs::backup
