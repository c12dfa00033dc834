// Removing directory trees.
#include <algorithm>
#include <deque>

#include "base/decrease.h"
#include "base/join_or_cancel.h"
#include "base/loop_scheduler.h"
#include "base/semaphore.h"
#include "base/yield.h"
#include "node/model/schema/object_places.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/implied_directories.h"
#include "node/server/namespace/namespace.h"
#include "node/server/namespace/quota_checks.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kRemovePage = 256;
constexpr std::size_t kRemovalsAtOnce = 128;
// Directories that are emptied by tasks of their own. Others are emptied by the task that finds them.
constexpr std::size_t kBranchesAtOnce = 96;
// Directories down to this depth are emptied recursively. Each level then holds a listing and copies of its path.
constexpr std::size_t kRecursionDepthMax = 32;
// The depth limit where directories stay for their versions. No key of S3 has more levels.
constexpr std::size_t kVersionedDepthMax = 520;
// A request returns after this part of its timeout if it has removed so many entries. The client then sends another.
constexpr int kStepsPerTimeout = 4;
constexpr std::uint64_t kRemovedMin = 16;
// The directory of a multipart upload is removed by a single commit if it has at most so many parts.
constexpr std::size_t kPartsInOneCommit = 64;

bool is_subdirectory(const Listed& listed) { return listed.entry.kind == EntryKind::directory; }

// A directory that stays for its versions is no key any more, and goes with the last of them.
Task<void> mark_implied(Tree& tree, ChangeTarget at, Duration timeout) {
  AttributeChange implied;
  implied.xattrs = implied_directory();
  implied.xattrs_new = true;
  Change change;
  change.timeout = timeout;
  (void)(co_await tree.set(std::move(at), std::move(implied), std::move(change))).ok();
}

// Fails if the directory could not be removed in the end.
Task<Status> check_has_no_snapshots(Tree& tree, Id directory, std::string name, Duration timeout) {
  dht::ScanLimits one{.records = 1};
  CO_ASSIGN_OR_RETURN(dht::Page snapshots, co_await tree.records().scan(directory, begin_of(RecordKind::snapshot),
                                                                        end_of(RecordKind::snapshot), one, timeout));
  if (snapshots.records.empty()) co_return Status();
  co_return Error(Code::precondition_failed,
                  name + " has snapshots; delete them first ('vortex snapshot list' shows them)");
}

// A position in a tree of any depth, in bounded memory. Renames can nest directories far deeper than a path can name.
class Descent {
 public:
  Descent(Id directory, Path path) : directory_(directory), path_(std::move(path)), bytes_(path_.to_string().size()) {}

  const Id& directory() const { return directory_; }
  // Ends with the first name beyond kPathMax. No access rule can tell deeper directories from that one.
  const Path& path() const { return path_; }
  bool has_full_path() const { return omitted_ == 0; }
  bool is_at_end_of_path() const { return omitted_ == 0 && bytes_ > kPathMax; }

  void enter(Listed subdirectory) {
    if (bytes_ > kPathMax) {
      ++omitted_;
    } else {
      path_.names.push_back(subdirectory.name);
      bytes_ += 1 + subdirectory.name.size();
    }
    if (levels_.size() == kLevelsMax) levels_.pop_front();
    const Id parent = std::exchange(directory_, subdirectory.entry.id);
    levels_.push_back({parent, std::move(subdirectory.name)});
  }
  // Goes to the parent, and returns its entry for the directory. Nothing at the start, or if the parent is forgotten.
  std::optional<Listed> leave() {
    if (levels_.empty()) return std::nullopt;
    Listed left{.name = std::move(levels_.back().name)};
    left.entry.kind = EntryKind::directory;
    left.entry.id = std::exchange(directory_, levels_.back().parent);
    levels_.pop_back();
    if (omitted_ > 0) {
      CHECK_MSG(bytes_ > kPathMax, "names are omitted only beyond the longest path");
      --omitted_;
    } else {
      CHECK(path_.names.back() == left.name);
      path_.names.pop_back();
      decrease(bytes_, 1 + left.name.size());
    }
    return left;
  }

 private:
  static constexpr std::size_t kLevelsMax = 1024;
  struct Level {
    Id parent;
    std::string name;
  };
  Id directory_;
  Path path_;
  std::size_t bytes_;        // of the path
  std::size_t omitted_ = 0;  // names that the path lacks
  std::deque<Level> levels_;
};

// Removes what is below a directory, up to `max` entries, in several directories at once.
class TreeRemoval {
 public:
  TreeRemoval(Tree& tree, const Caller& caller, std::uint64_t max, RemovedTree& removed, Duration timeout)
      : tree_(tree),
        caller_(caller),
        max_(max),
        removed_(removed),
        timeout_(timeout),
        enough_(tree.env().now() + timeout / kStepsPerTimeout),
        removals_(tree.env().loop(), kRemovalsAtOnce),
        branches_(tree.env().loop(), kBranchesAtOnce) {}

  // Either the versions of the objects stay, with the directories that lead to them, or the tree contains whole
  // buckets.
  bool keeps_versions = false, ends_buckets = false;
  Interface interface = Interface::files;
  bool is_complete() const { return goes_on(); }

  // `path` is that of the directory.
  Task<Status> run(Id directory, Path path) {
    Status emptied = co_await empty(directory, std::move(path));
    note(std::move(emptied));
    co_return status_;
  }

 private:
  bool goes_on() const {
    return status_.ok() && removed_.entries + removing_ < max_ &&
           (removed_.entries < kRemovedMin || tree_.env().now() < enough_);
  }
  void note(Status status) {
    if (status_.ok()) status_ = std::move(status);
  }
  Task<Status> empty(Id directory, Path path);
  // Handles one directory at a time. May leave the upper levels to the next round.
  Task<Status> empty_deep(Descent at);
  // Adds the settings of the directory, but never shortens the time.
  Task<Status> add_settings(TrashTarget& trash, Id directory);
  // A directory that is gone has no entries.
  Task<Result<Listing>> list(Id directory, std::string after);
  // Returns the trash for the entries of the directory, and adds the ids to `in` if removals need them.
  Task<Result<Tree::Trash>> locate(Id directory, Lineage& in);
  Task<void> remove_entries(Id directory, const Lineage& in, const Listing& listing, const Tree::Trash& trash);
  Task<void> remove_branch(Id directory, const Lineage& in, const Listed& listed, const Tree::Trash& trash, Permit);
  // Removes a file, or an empty directory.
  Task<void> remove(Id directory, const Lineage& in, const Listed& listed, const Tree::Trash& trash, Permit);

  Tree& tree_;
  const Caller& caller_;
  const std::uint64_t max_;
  RemovedTree& removed_;
  const Duration timeout_;
  const Instant enough_;
  std::uint64_t removing_ = 0;
  Status status_;  // the first error
  Semaphore removals_, branches_;
};

Task<void> TreeRemoval::remove(Id directory, const Lineage& in, const Listed& listed, const Tree::Trash& trash,
                               Permit) {
  if (!goes_on()) co_return;
  Change change;
  change.timeout = timeout_;
  change.ends_bucket = ends_buckets;
  change.interface = interface;
  ChangeTarget at{caller_, in.path, directory, listed.name, in.ids};
  at.path.names.push_back(listed.name);
  Status gone;
  ++removing_;
  if (is_subdirectory(listed)) {
    gone = co_await tree_.rmdir(at, change, trash);
    if (gone.is(Code::not_empty) && keeps_versions && goes_on()) co_await mark_implied(tree_, std::move(at), timeout_);
  } else {
    gone = co_await tree_.unlink(std::move(at), std::move(change), trash);
  }
  decrease(removing_);
  if (gone.ok()) ++removed_.entries;
  // Removed, replaced or filled meanwhile: the next listing shows.
  const bool changed = gone.is(Code::not_found) || gone.is(Code::is_directory) || gone.is(Code::not_directory) ||
                       gone.is(Code::not_empty);
  if (!changed) note(std::move(gone));
}

Task<void> TreeRemoval::remove_branch(Id directory, const Lineage& in, const Listed& listed, const Tree::Trash& trash,
                                      Permit) {
  Path below = in.path;
  below.names.push_back(listed.name);
  Status emptied = co_await empty(listed.entry.id, std::move(below));
  note(std::move(emptied));
  co_await remove(directory, in, listed, trash, Permit());
}

Task<void> TreeRemoval::remove_entries(Id directory, const Lineage& in, const Listing& listing,
                                       const Tree::Trash& trash) {
  TaskGroup group(tree_.env().loop());
  for (const Listed& listed : listing.entries) {
    Status turn = co_await next_turn(tree_.env().loop());
    note(std::move(turn));
    if (!goes_on()) break;
    if (keeps_versions && listed.name == kVersionsDirectory) continue;
    if (!is_subdirectory(listed)) {
      auto permit = co_await removals_.acquire(1);
      if (!permit.ok()) note(permit.error());
      if (permit.ok()) group.spawn(remove(directory, in, listed, trash, std::move(*permit)));
    } else if (std::optional<Permit> own = branches_.try_acquire(1)) {
      group.spawn(remove_branch(directory, in, listed, trash, std::move(*own)));
    } else {
      co_await remove_branch(directory, in, listed, trash, Permit());
    }
  }
  co_await join_or_cancel(group);
}

Task<Result<Listing>> TreeRemoval::list(Id directory, std::string after) {
  auto listing = co_await tree_.list(directory, std::move(after), kRemovePage, timeout_);
  if (listing.is(Code::not_found)) co_return Listing();
  co_return listing;
}

Task<Result<Tree::Trash>> TreeRemoval::locate(Id directory, Lineage& in) {
  // Saves each removal from finding out whether it is audited, and where its versions go.
  if (tree_.audit().announced || keeps_versions) {
    auto present = co_await tree_.ancestors().ascend(directory, timeout_);
    if (present.is(Code::cancelled)) co_return Code::cancelled;
    if (present.ok() && present->path.names == in.path.names) in.ids = std::move(present->ids);
  }
  co_return co_await tree_.trash().target_for(directory, std::nullopt, timeout_);
}

Task<Status> TreeRemoval::empty(Id directory, Path path) {
  CO_RETURN_IF_ERROR(co_await check_has_no_snapshots(tree_, directory, path.names.back(), timeout_));
  if (path.names.size() == bucket_depth(path) && !caller_.may_all(Permission::manage, path)) {
    const ChangeTarget inside{caller_, path, directory};
    CO_ASSIGN_OR_RETURN(const Versioning state,
                        co_await versioning_at(tree_.ancestors(), inside, Ancestors::Source::records, timeout_));
    if (state != Versioning::off) co_return caller_.cannot_manage("remove a bucket with versions", path);
  }
  if (keeps_versions && path.names.size() > kVersionedDepthMax)
    co_return Error(Code::too_large, "the tree is too deep; move its lower directories up first");
  if (!keeps_versions && path.names.size() >= kRecursionDepthMax)
    co_return co_await empty_deep(Descent(directory, std::move(path)));
  std::string after;
  while (goes_on()) {
    CO_ASSIGN_OR_RETURN(const Listing listing, co_await list(directory, after));
    if (listing.entries.empty()) break;
    Lineage in{path};
    CO_ASSIGN_OR_RETURN(const Tree::Trash trash, co_await locate(directory, in));
    co_await remove_entries(directory, in, listing, trash);
    if (!listing.more) break;
    after = listing.entries.back().name;
  }
  co_return Status();
}

Task<Status> TreeRemoval::add_settings(TrashTarget& trash, Id directory) {
  CO_ASSIGN_OR_RETURN(const DirectorySettings own,
                      co_await tree_.ancestors().settings_of(directory, Ancestors::Source::cache, timeout_));
  trash.kept_s = std::max(trash.kept_s, own.trash_s.value_or(0));
  trash.audited = trash.audited || own.audit;
  co_return Status();
}

Task<Status> TreeRemoval::empty_deep(Descent at) {
  // For all directories below the end of the path, with the longest time that any of them has set so far. Walking to
  // the root from each would take quadratic time.
  Tree::Trash deep_trash;
  while (goes_on()) {
    co_await yield(tree_.env().loop());  // also for administrators, who take no turns
    CO_ASSIGN_OR_RETURN(Listing listing, co_await list(at.directory(), std::string()));
    if (const auto below = std::ranges::find_if(listing.entries, is_subdirectory); below != listing.entries.end()) {
      CO_RETURN_IF_ERROR(co_await check_has_no_snapshots(tree_, below->entry.id, below->name, timeout_));
      if (at.is_at_end_of_path()) {
        CO_ASSIGN_OR_RETURN(deep_trash, co_await tree_.trash().target_for(at.directory(), std::nullopt, timeout_));
      }
      at.enter(std::move(*below));
      if (!at.has_full_path() && deep_trash) CO_RETURN_IF_ERROR(co_await add_settings(*deep_trash, at.directory()));
      continue;
    }
    std::optional<Listed> emptied;
    if (listing.entries.empty()) {
      emptied = at.leave();
      if (!emptied) break;
    }
    Lineage in{at.path()};
    Tree::Trash trash = deep_trash;
    if (at.has_full_path()) {
      CO_ASSIGN_OR_RETURN(trash, co_await locate(at.directory(), in));
    }
    if (emptied) {
      co_await remove(at.directory(), in, *emptied, trash, Permit());
    } else {
      co_await remove_entries(at.directory(), in, listing, trash);
    }
  }
  co_return Status();
}

bool is_plain_file(const Entry& entry) { return entry.inode && !entry.inode->attributes.label; }

// Removes a directory without versions, its files, and the implied directories above it that are empty then.
// `too_large` unless it has only a few files, each with a single name.
Task<Attempt> try_remove_at_once(TreeTransaction& tx, const ChangeTarget& at, const Change& change,
                                 const Tree::Trash& trash, std::uint64_t& files) {
  CO_ASSIGN_OR_RETURN(const Slot slot, co_await tx.find_to_change(at.directory, at.name));
  if (!slot.exists()) co_return Code::not_found;
  if (slot.entry.kind != EntryKind::directory) co_return Code::not_directory;
  CO_RETURN_IF_ERROR(co_await check_has_no_snapshots(tx.tree(), slot.entry.id, at.name, tx.left()));
  CO_ASSIGN_OR_RETURN(const Listing listing, co_await tx.tree().list(slot.entry.id, "", kPartsInOneCommit, tx.left()));
  if (listing.more || tx.tree().parts().is_split(slot.entry.id)) co_return Code::too_large;
  NamespacePlan plan(at);
  const Precondition none;
  for (const Listed& listed : listing.entries) {
    const ChangeTarget& file = plan.own(at.inside(slot.entry.id, listed.name));
    CO_ASSIGN_OR_RETURN(const Slot name, co_await tx.find_to_change(file.directory, file.name));
    if (!is_plain_file(name.entry)) co_return Code::too_large;
    CO_ASSIGN_OR_RETURN(const Tree::Trash kept, co_await trash_for(tx.tree(), file, tx.left()));
    plan.add_target(file);
    plan.in_part(name.location);
    CO_RETURN_IF_ERROR(co_await plan_removal(tx, plan, Action::remove, file, name, none, kept));
  }
  plan.in_part(slot.location);
  plan.modified(slot.location, tx.now());
  CO_RETURN_IF_ERROR(co_await plan_removal(tx, plan, Action::remove, at, slot, none, trash));
  ImpliedDirectories directories(tx, plan);
  CO_RETURN_IF_ERROR(co_await directories.remove_emptied(at));
  plan.operation(slot.location, change, slot.entry.id, 0, tx.now());
  CO_ASSIGN_OR_RETURN(const CommitOutcome outcome, co_await tx.commit(plan, change));
  if (outcome.kind == CommitOutcome::Kind::retry) co_return std::nullopt;
  files = listing.entries.size();
  co_return Inode();
}

// `too_large` as above.
Task<Status> remove_at_once(Tree& tree, const ChangeTarget& at, const Change& change, const Tree::Trash& trash,
                            RemovedTree& removed) {
  std::uint64_t files = 0;
  const AttemptFunction attempt = [&](TreeTransaction& tx) { return try_remove_at_once(tx, at, change, trash, files); };
  CO_RETURN_IF_ERROR(co_await run_with_retries(tree, at, change, attempt));
  removed.entries += files;
  co_return Status();
}

}  // namespace

// One round of remove_tree(). `stale` when another one is needed, because the directory was changed or moved meanwhile.
Task<Status> Namespace::try_remove_tree(const Caller& caller, std::string path, const Change& change, std::uint64_t max,
                                        RemovedTree& removed) {
  const Duration timeout = change.timeout;
  CO_ASSIGN_OR_RETURN(Resolved at, co_await resolve_name(caller, std::move(path), timeout));
  if (at.root()) co_return Error(Code::in_use, "the root directory cannot be removed");
  if (!caller.may(Permission::write, at.path)) co_return caller.denied("remove", at.path);
  CO_RETURN_IF_ERROR(co_await check_quota_stays(tree_, caller, at, timeout));
  if (change.is_retry && removed.entries == 0) {
    CO_ASSIGN_OR_RETURN(removed.done, co_await tree_.was_executed(at.directory.id, at.name, change));
    if (removed.done) co_return Status();
  }
  CO_ASSIGN_OR_RETURN(std::optional<Entry> entry, co_await tree_.entry(at.directory.id, at.name, timeout));
  if (!entry) co_return Code::not_found;
  if (entry->kind == EntryKind::directory && !caller.may_all(Permission::write, at.path))
    co_return caller.denied("remove everything in", at.path);
  // A slash behind a symbolic link must not remove the directory to which it leads.
  if (at.wants_directory && entry->kind != EntryKind::directory) co_return Code::not_directory;
  CO_ASSIGN_OR_RETURN(Tree::Trash trash, co_await trash_for(tree_, at, timeout));
  CO_ASSIGN_OR_RETURN(const Versioning state,
                      co_await versioning_at(tree_.ancestors(), at, Ancestors::Source::cache, timeout));
  const bool of_upload = change.interface == Interface::objects && at.above.size() > bucket_depth(at.path) &&
                         entry->kind == EntryKind::directory && state == Versioning::off;
  Status gone = Code::too_large;
  if (of_upload) gone = co_await remove_at_once(tree_, at, change, trash, removed);
  if (entry->kind != EntryKind::directory) {
    gone = co_await tree_.unlink(at, change, trash);
  } else if (gone.is(Code::too_large)) {
    TreeRemoval removal(tree_, caller, max, removed, timeout);
    removal.keeps_versions = state != Versioning::off && caller.mirror_token == 0;
    removal.ends_buckets = !at.above.empty() && at.above.size() <= bucket_depth(at.path);
    removal.interface = change.interface;
    CO_RETURN_IF_ERROR(co_await removal.run(entry->id, at.path));
    if (removed.entries >= max) co_return Status();
    const bool complete = removal.is_complete();
    gone = co_await tree_.rmdir(at, change, trash);
    if (gone.is(Code::not_empty) && removal.keeps_versions && complete) {
      co_await mark_implied(tree_, std::move(at), timeout);
      removed.done = true;
      co_return Status();
    }
  }
  // Something was created in the directory, or in its place, meanwhile.
  if (gone.is(Code::not_empty) || gone.is(Code::is_directory) || gone.is(Code::not_directory)) co_return Code::stale;
  CO_RETURN_IF_ERROR(std::move(gone));
  ++removed.entries;
  removed.done = true;
  // Concurrent removals have each seen the directories of the others.
  if (of_upload) (void)(co_await tree_.remove_implied(std::move(at), timeout / 2)).ok();
  co_return Status();
}

Task<Result<RemovedTree>> Namespace::remove_tree(Caller caller, std::string path, std::uint64_t max, Change change) {
  const Instant deadline = tree_.env().now() + change.timeout / kStepsPerTimeout;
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
