#include "node/client/mirror/round_plan.h"

#include "node/model/schema/path_text.h"

namespace vnetfs::node {

namespace {

// Adds what has changed in a directory under the path `to`.
void add_moved(const ChangedPaths& directory, const std::string& to, ChangedPaths& into) {
  into.add(to, directory.whole);
  for (const auto& [name, entry] : directory.entries) add_moved(entry, to + "/" + name, into);
}

}  // namespace

void RoundPlan::add(const FeedChange& change, const std::string& top) {
  ++size_;
  if (change.file.type != FileType::directory || !replaces_whole(change)) return changed_.add(change, top);
  for (const std::string& path : std::set{change.path, change.from, change.present_path, change.present_from})
    if (is_within(top, path)) directories_.insert(relative_path(top, path));
  const bool renamed = change.kind == ChangeKind::renamed;
  // An exchange is reported for both names.
  const bool replays =
      is_within(top, change.from) && !paths_overlap(change.from, change.path) && (renamed || change.from < change.path);
  if (replays)
    renames_.push_back({relative_path(top, change.from), relative_path(top, change.path),
                        renamed ? RenameMode::replace : RenameMode::exchange});
  if (!replays || !renamed || change.path != change.present_path || change.from != change.present_from)
    changed_.add(change, top);
}

void RoundPlan::add_pending(const std::string& path) {
  ++size_;
  changed_.add(path, true);
  pending_.add(path, true);
  directories_.insert(path);
}

std::size_t RoundPlan::overlaps(std::string path) const {
  auto count = static_cast<std::size_t>(
      std::distance(directories_.lower_bound(path + '/'), directories_.lower_bound(path + char('/' + 1))));
  for (; !path.empty(); path.resize(path.rfind('/'))) count += directories_.count(path);
  return count + directories_.count(path);
}

// No rename may pass through a symbolic link.
Task<Result<bool>> RoundPlan::provide_parents(MirrorLink& link, std::string path, bool create) {
  for (std::size_t end = path.find('/', 1); end != std::string::npos; end = path.find('/', end + 1)) {
    const std::string parent = path.substr(0, end), address = absolute_path(link.target, parent);
    CO_ASSIGN_OR_RETURN(std::optional<Inode> found, co_await MirrorLink::find(link.to, address));
    if (!found && create && changed_.covers(parent)) {
      FileOperation make = op::MakeDirectory{Attributes{.mode = 0700}};
      CO_ASSIGN_OR_RETURN(found, co_await link.apply(address, std::move(make)));
    }
    if (!found || found->type != FileType::directory) co_return false;
  }
  co_return true;
}

Task<Result<bool>> RoundPlan::replay(MirrorLink& link, Rename rename) {
  auto ready = co_await provide_parents(link, rename.from + "/", false);
  if (ready.ok() && *ready) ready = co_await provide_parents(link, rename.to, true);
  if (!ready.ok() || !*ready) co_return ready;
  FileOperation operation = op::Rename{absolute_path(link.target, rename.to), rename.mode};
  CO_RETURN_IF_ERROR(co_await link.apply(absolute_path(link.target, rename.from), std::move(operation)));
  co_return true;
}

// A rename may have happened while the previous round read the source, which then missed what it was to copy there.
// If no other directory is involved, it is enough to repeat that. Otherwise both names are compared entirely.
Task<Status> RoundPlan::replay_renames(MirrorLink& link, const RoundPlan* previous) {
  for (const Rename& rename : renames_) {
    const Result<bool> replayed = co_await replay(link, rename);
    if (!replayed.ok() && interrupts_mirror(replayed.error())) co_return replayed.error();
    const bool alone = replayed.ok() && *replayed && rename.mode == RenameMode::replace && previous &&
                       previous->overlaps(rename.from) + previous->overlaps(rename.to) == 0 &&
                       overlaps(rename.from) + overlaps(rename.to) == 2;
    changed_.add(rename.from, true);
    changed_.add(rename.to, !alone);
    if (!alone) continue;
    for (const std::string* path : {&rename.from, &rename.to})
      if (const ChangedPaths* missed = previous->changed_.find_path(*path)) add_moved(*missed, rename.to, changed_);
    if (const ChangedPaths* early = changed_.find_path(rename.from))
      for (const auto& [name, entry] : early->entries) add_moved(entry, rename.to + "/" + name, changed_);
  }
  co_return Status();
}

}  // namespace vnetfs::node
