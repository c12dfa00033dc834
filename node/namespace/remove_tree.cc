// Removing directory trees.
#include <algorithm>

#include "base/join_or_cancel.h"
#include "base/semaphore.h"
#include "node/namespace/namespace.h"
#include "node/namespace/quota_checks.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kRemovePage = 256;
constexpr std::size_t kRemovalsAtOnce = 32;
}  // namespace

Task<void> Namespace::remove_file(Id directory, std::string name, const Tree::Trash& trash, RemovedTree& removed,
                                  Status& status, Duration timeout) {
  Change change;
  change.timeout = timeout;
  Status gone = co_await tree_.unlink(directory, std::move(name), std::move(change), trash);
  if (gone.ok()) ++removed.entries;
  // Removed or replaced by a directory meanwhile: the next listing shows.
  bool fine = gone.ok() || gone.is(Code::not_found) || gone.is(Code::is_directory);
  if (!fine && status.ok()) status = std::move(gone);
}

// Removes the contents of the directory, which has this path, up to `max` entries.
Task<Status> Namespace::empty(Id directory, Path path, std::uint64_t max, RemovedTree& removed, Duration timeout) {
  // The directory could not be removed in the end.
  dht::ScanLimits one;
  one.records = 1;
  CO_ASSIGN_OR_RETURN(dht::Page snapshots, co_await tree_.records().scan(directory, begin_of(RecordKind::snapshot),
                                                                         end_of(RecordKind::snapshot), one, timeout));
  if (!snapshots.records.empty())
    co_return Error(Code::precondition_failed,
                    path.names.back() + " has snapshots; delete them first ('vortex snapshot list' shows them)");
  std::string after;
  while (removed.entries < max) {
    std::size_t page = std::min<std::uint64_t>(kRemovePage, max - removed.entries);
    auto listing = co_await tree_.list(directory, after, page, timeout);
    if (listing.is(Code::not_found)) co_return Status();
    if (!listing.ok()) co_return listing.error();
    CO_ASSIGN_OR_RETURN(Tree::Trash trash, co_await tree_.trash().terms(directory, path, false, timeout));
    Status failed;
    {
      Semaphore window(tree_.env().loop(), kRemovalsAtOnce);
      TaskGroup group(tree_.env().loop());
      for (Listed& listed : listing->entries) {
        if (listed.entry.kind == EntryKind::directory) continue;
        auto permit = co_await window.acquire(1);
        if (!permit.ok()) break;
        auto body = [](Namespace& self, Id in, std::string name, const Tree::Trash& terms, RemovedTree& count,
                       Status& status, Duration limit, Permit) -> Task<void> {
          co_await self.remove_file(in, std::move(name), terms, count, status, limit);
        };
        group.spawn(body(*this, directory, listed.name, trash, removed, failed, timeout, std::move(*permit)));
      }
      co_await join_or_cancel(group);
    }
    CO_RETURN_IF_ERROR(std::move(failed));
    for (Listed& listed : listing->entries) {
      if (listed.entry.kind != EntryKind::directory) continue;
      Path below = path;
      below.names.push_back(listed.name);
      CO_RETURN_IF_ERROR(co_await empty(listed.entry.id, std::move(below), max, removed, timeout));
      if (removed.entries >= max) co_return Status();
      Change change;
      change.timeout = timeout;
      Status gone = co_await tree_.rmdir(directory, listed.name, std::move(change), trash);
      if (gone.ok()) ++removed.entries;
      bool fine = gone.ok() || gone.is(Code::not_found) || gone.is(Code::not_empty) || gone.is(Code::not_directory);
      if (!fine) co_return gone;
    }
    if (!listing->more) co_return Status();
    after = listing->entries.back().name;
  }
  co_return Status();
}

// One round of remove_tree(). `stale` when another one is needed, because the directory was changed or moved meanwhile.
Task<Status> Namespace::try_remove_tree(const Caller& caller, std::string path, const Change& change, std::uint64_t max,
                                        RemovedTree& removed) {
  const Duration timeout = change.timeout;
  CO_ASSIGN_OR_RETURN(Resolved at,
                      co_await resolve(caller, std::move(path), Permission::write, FollowSymlinks::no, timeout));
  if (at.root()) co_return Error(Code::in_use, "the root directory cannot be removed");
  CO_RETURN_IF_ERROR(co_await check_quota_stays(tree_, caller, at, timeout));
  if (change.again && removed.entries == 0) {
    CO_ASSIGN_OR_RETURN(removed.done, co_await tree_.was_executed(at.directory.id, at.name, change));
    if (removed.done) co_return Status();
  }
  CO_ASSIGN_OR_RETURN(std::optional<Entry> entry, co_await tree_.entry(at.directory.id, at.name, timeout));
  if (!entry) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(Tree::Trash trash, co_await trash_for(at, timeout));
  Status gone;
  if (entry->kind == EntryKind::directory) {
    if (trash) {
      at.path = trash->directory;
      at.path.names.push_back(at.name);
    }
    CO_RETURN_IF_ERROR(co_await empty(entry->id, at.path, max, removed, timeout));
    if (removed.entries >= max) co_return Status();
    gone = co_await tree_.rmdir(at.directory, at.name, change, trash);
  } else {
    gone = co_await tree_.unlink(at.directory, at.name, change, trash);
  }
  // Something was created in the directory, or in its place, meanwhile.
  if (gone.is(Code::not_empty) || gone.is(Code::is_directory) || gone.is(Code::not_directory)) co_return Code::stale;
  CO_RETURN_IF_ERROR(std::move(gone));
  ++removed.entries;
  removed.done = true;
  co_return Status();
}

Task<Result<RemovedTree>> Namespace::remove_tree(Caller caller, std::string path, std::uint64_t max, Change change) {
  const Instant deadline = tree_.env().now() + change.timeout;
  RemovedTree removed;
  Status status = Code::stale;
  while (status.is(Code::stale) && removed.entries < max && tree_.env().now() < deadline)
    status = co_await try_remove_tree(caller, path, change, max, removed);
  // Another client has removed the rest.
  if (status.is(Code::not_found) && removed.entries > 0) removed.done = true;
  if (!status.ok() && !status.is(Code::stale) && !removed.done) co_return status.error();
  co_return removed;
}

}  // namespace vnetfs::node
