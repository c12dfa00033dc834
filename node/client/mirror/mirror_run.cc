#include "node/client/mirror/mirror_run.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "node/client/mirror/large_files.h"
#include "node/client/mirror/mirrored_attributes.h"
#include "node/client/remote/client_session.h"
#include "node/model/protocol/directory_address.h"
#include "node/model/schema/file_description.h"
#include "node/model/schema/session.h"
#include "node/model/schema/temporary_snapshot.h"

namespace vnetfs::node {

namespace {

// The progress is saved this often even without changes, so that the cursor stays valid, and both sides know that the
// other is there.
constexpr Duration kSaveEvery = seconds(5);
constexpr Duration kAdvanceEvery = seconds(1);
constexpr Duration kRetryFilesAfter = seconds(5), kRetryPointAfter = seconds(60);
// Repeating what has failed takes at most one part in so many of the time.
constexpr int kRetryShare = 10;
constexpr std::size_t kLockedAtOnce = 64, kSavedFailureMax = 1024;

std::string point_name(FileTime at) {
  std::string name = "mirror-" + time_text(at);
  for (char& letter : name) letter = letter == ' ' ? 'T' : letter == ':' ? '-' : letter;
  return name;
}

Task<Status> lock_copy(MirrorLink& link, std::string address, Inode copy) {
  CO_ASSIGN_OR_RETURN(AttributeChange change, lock_at_promotion(copy));
  if (change.empty()) co_return Status();
  FileOperation set = op::SetAttributes{std::move(change), false};
  auto locked = co_await link.apply(std::move(address), std::move(set));
  // It was locked through another name.
  if (locked.ok() || locked.is(Code::not_found)) co_return Status();
  co_return locked.error();
}

Task<Status> start_locking(MirrorLink& link, BoundedTasks& tasks) {
  CO_ASSIGN_OR_RETURN(const Inode top, co_await link.to.names.stat(link.target, false, link.to.timeout));
  co_await tasks.start(lock_copy(link, link.target, top));
  std::vector<std::pair<std::string, Id>> above(1, std::pair(link.target, top.id));
  net::ListTreeRequest request{.path = link.target};
  for (bool more = true; more && tasks.ok();) {
    CO_ASSIGN_OR_RETURN(TreePage page, co_await link.to.files.call<net::ListTree>(request, true, link.to.timeout));
    for (TreeListed& listed : page.entries) {
      above.resize(listed.depth + 1);
      const std::string address = address_below(above.back().first, above.back().second, listed.name);
      above.emplace_back(address, listed.inode.id);
      request.query.after.resize(listed.depth);
      request.query.after.push_back(listed.name);
      if (listed.inode.type == FileType::directory) request.query.after.emplace_back();
      if (!listed.inode.attributes.xattrs.empty())
        co_await tasks.start(lock_copy(link, address, std::move(listed.inode)));
    }
    more = page.more;
  }
  co_return Status();
}

}  // namespace

Task<Status> MirrorRun::run() {
  CO_RETURN_IF_ERROR(co_await link_.control(TargetAction::claim, options_.mirror));
  for (const std::string& path : link_.progress.pending) left_.deferred.add(path);
  CO_RETURN_IF_ERROR(co_await policies_.copy());
  TaskGroup beside(env_.loop());
  beside.spawn(policies_.keep_copying());
  beside.spawn(advance_while_copying());
  const Status ended = co_await follow();
  co_await beside.stop();
  co_return ended;
}

// A round can take days, and copies what was written after it began. If this fails, so does the next change of the
// target.
Task<void> MirrorRun::advance_while_copying() {
  for (Status status; status.ok();) {
    status = co_await sleep_for(env_, kAdvanceEvery);
    if (status.ok() && copying_) status = co_await link_.advance();
  }
}

const std::string& MirrorRun::failure() const {
  return !left_.failure.empty() ? left_.failure : !point_failure_.empty() ? point_failure_ : policies_.failure();
}

Task<Status> MirrorRun::follow() {
  FileTime earlier = 0;  // the beginning of the round before, if that has left only deferred paths
  while (true) {
    const Instant begun = env_.now();
    const FileTime at = wall_now();
    CO_ASSIGN_OR_RETURN(const bool complete, co_await round(options_.source));
    const bool read_all = previous_ && left_.failure.empty();
    // While directories are created all the time, each round defers others.
    if (read_all && earlier != 0 &&
        std::ranges::none_of(left_.deferred.all(), std::bind_front(&ChangedPaths::covers, &previous_->pending())))
      link_.progress.complete_at = std::min(earlier, policies_.complete_at());
    if (read_all && complete) link_.progress.complete_at = std::min(at, policies_.complete_at());
    earlier = read_all ? at : 0;
    if (!previous_ || !previous_->empty() || env_.now() - saved_at_ >= kSaveEvery) CO_RETURN_IF_ERROR(co_await save());
    if (previous_ && is_point_due()) CO_RETURN_IF_ERROR(co_await make_point());
    const Duration rest = std::max(Duration(0), begun + ChangeFeed::kPollEvery - env_.now());
    if (complete) CO_RETURN_IF_ERROR(co_await sleep_for(env_, rest));
  }
}

Task<Result<FeedPage>> MirrorRun::read_changes(std::string source, RoundPlan& plan) {
  Result<FeedPage> page = FeedPage{.cursor = link_.progress.cursor, .more = true};
  if (page->cursor.empty()) page = Code::expired;
  while (page.ok() && page->more && !plan.full()) {
    page = co_await feed_.read(source, page->cursor);
    if (!page.ok()) break;
    for (const FeedChange& change : std::exchange(page->changes, {})) plan.add(change, page->directory);
  }
  if (page.is(Code::expired)) {
    // The generation shows this only for the partition that stores it.
    if (feed_.rolled_back()) CO_RETURN_IF_ERROR(co_await link_.report_rollback());
    plan.add_pending("");
    page = co_await feed_.read(source, std::string());
  }
  if (page.is(Code::not_found) || (page.ok() && page->directory != options_.source))
    co_return Error(Code::not_found, "the source directory does not exist");
  co_return page;
}

Task<Result<bool>> MirrorRun::round(std::string source) {
  const Instant begun = env_.now();
  RoundPlan plan;
  CO_ASSIGN_OR_RETURN(FeedPage end, co_await read_changes(source, plan));
  for (const std::string& path : left_.deferred.all()) plan.add_pending(path);
  // A rename may take a file away from the path under which it has failed.
  const bool retries = begun >= retry_at_ || plan.has_renames();
  SyncResult result;
  if (retries) {
    for (const std::string& path : left_.failed.all()) plan.add_pending(path);
  } else {
    result = {.failed = left_.failed, .failure = left_.failure};
  }
  state_ = plan.changed().whole ? net::MirrorState::copying : net::MirrorState::following;
  if (!plan.empty()) {
    CO_RETURN_IF_ERROR(co_await link_.advance());
    copying_ = true;
    const RoundPlan* previous = previous_ && !end.more ? &*previous_ : nullptr;
    CO_RETURN_IF_ERROR(co_await plan.replay_renames(link_, previous));
    SyncOptions options{.source = source, .due = &plan.pending()};
    // Nothing may overtake a consistent point.
    if (source == options_.source) options.mode = SyncMode::postpone_large;
    TreeSync sync(link_, options, plan.changed(), result);
    CO_RETURN_IF_ERROR(co_await sync.run());
    if (!result.large.empty()) {
      LargeFiles large(link_, options, end.cursor, result);
      CO_RETURN_IF_ERROR(co_await large.run());
    }
    copying_ = false;
    changed_since_point_ = true;
  }
  if (retries && !left_.failure.empty())
    retry_at_ = env_.now() + std::max(kRetryFilesAfter, kRetryShare * (env_.now() - begun));
  left_ = std::move(result);
  link_.progress.cursor = std::move(end.cursor);
  previous_.reset();
  if (!end.more) previous_ = std::move(plan);
  co_return !end.more && left_.deferred.all().empty();
}

Task<Status> MirrorRun::save() {
  std::vector<std::string>& pending = link_.progress.pending;
  pending.clear();
  std::ranges::set_union(left_.deferred.all(), left_.failed.all(), std::back_inserter(pending));
  link_.progress.failure = failure().substr(0, kSavedFailureMax);
  saved_at_ = env_.now();
  return link_.control(TargetAction::save, options_.mirror);
}

bool MirrorRun::is_point_due() const {
  return options_.point_every > Duration(0) && changed_since_point_ && left_.failure.empty() &&
         env_.now() >= point_retry_at_ &&
         std::abs(wall_now() - link_.progress.point_at) >= options_.point_every.count();
}

Status MirrorRun::note_point_failure(const Status& made) {
  point_failure_.clear();
  if (made.ok() || made.is(Code::cancelled)) return made;
  point_failure_ = "cannot make a consistent point: " + std::string(made.error().message());
  point_retry_at_ = env_.now() + std::min(kRetryPointAfter, options_.point_every);
  return Status();
}

// The snapshot of the source belongs to a session, so the cluster deletes it if this node fails.
Task<Status> MirrorRun::make_point() {
  ClientParts& from = link_.from;
  ClientSession session(env_, from.session, from.files, ClientDescription{.program = "vortex mirror"});
  const Result<Id> secret = co_await session.session(from.timeout);
  Status made = secret.ok() ? Status() : note_point_failure(secret.error());
  if (secret.ok()) {
    const std::string name = temporary_snapshot_name(session_id(from.session.key_id(), *secret));
    made = co_await make_point_from(name);
    (void)(co_await from.names.delete_snapshot(options_.source, name, from.timeout)).ok();
  }
  co_await session.stop();
  co_return made;
}

// The target has nothing that is newer than the snapshot, so the changes up to it make both equal.
Task<Status> MirrorRun::make_point_from(std::string snapshot) {
  ClientParts& from = link_.from;
  const FileTime at = wall_now();
  const auto taken = co_await from.names.create_snapshot(options_.source, snapshot, from.timeout);
  if (!taken.ok()) co_return note_point_failure(taken.error());
  const std::string source = snapshot_address(options_.source, snapshot);
  for (bool complete = false; !complete;) {
    CO_ASSIGN_OR_RETURN(complete, co_await round(source));
  }
  // If it is gone, its files have seemed to be removed, and the cursor must not be saved.
  CO_RETURN_IF_ERROR(co_await from.names.stat(source, false, from.timeout));
  if (left_.failure.empty()) CO_RETURN_IF_ERROR(co_await snapshot_target(at));
  co_return co_await save();
}

Task<Status> MirrorRun::delete_point(std::string name) {
  if (name.empty()) co_return Status();
  const Status deleted = co_await link_.to.names.delete_snapshot(link_.target, std::move(name), link_.to.timeout);
  co_return deleted.is(Code::not_found) ? Status() : deleted;
}

// A snapshot counts only if the token is still valid afterwards.
Task<Status> MirrorRun::snapshot_target(FileTime at) {
  MirrorProgress& progress = link_.progress;
  Status done = co_await delete_point(progress.unfinished_point);
  if (!done.ok() || std::ranges::count(progress.points, point_name(at)) > 0) co_return note_point_failure(done);
  progress.unfinished_point = point_name(at);
  CO_RETURN_IF_ERROR(co_await save());
  done = co_await without_response(
      link_.to.names.create_snapshot(link_.target, progress.unfinished_point, link_.to.timeout));
  if (!done.ok()) co_return note_point_failure(done);
  progress.points.push_back(std::exchange(progress.unfinished_point, std::string()));
  progress.point_at = at;
  changed_since_point_ = false;
  CO_RETURN_IF_ERROR(co_await save());
  while (done.ok() && progress.points.size() > options_.points_kept) {
    done = co_await delete_point(progress.points.front());
    if (done.ok()) progress.points.erase(progress.points.begin());
  }
  co_return note_point_failure(done);
}

Task<Result<MirrorProgress>> promote_target(ClientParts& client, std::string path, bool to_point,
                                            std::function<Task<Status>(std::uint64_t token)> prepare) {
  MirrorLink link(client, client, std::move(path), 0);
  const Id any;
  CO_RETURN_IF_ERROR(co_await link.control(TargetAction::seize, any));
  if (to_point) {
    if (link.progress.points.empty()) co_return Error(Code::precondition_failed, "the mirror has no consistent point");
    // After a disaster, the later changes exist nowhere else.
    auto kept = co_await client.names.create_snapshot(link.target, snapshot_after(link.progress), client.timeout);
    if (!kept.ok() && !kept.is(Code::exists))
      co_return std::move(kept).error().with_context("cannot keep the later changes in a snapshot");
    const ChangedPaths all{.whole = true};
    SyncResult result;
    TreeSync sync(link, {.source = snapshot_address(link.target, link.progress.points.back()), .is_copy = true}, all,
                  result);
    CO_RETURN_IF_ERROR(co_await sync.run());
    if (!result.failure.empty()) co_return Error(Code::failed, result.failure);
    link.progress.complete_at = link.progress.point_at;
  }
  BoundedTasks tasks(client.env.loop(), kLockedAtOnce);
  const Status started = co_await start_locking(link, tasks);
  if (!started.ok()) tasks.fail(started.error());
  CO_RETURN_IF_ERROR(co_await tasks.join());
  if (prepare) CO_RETURN_IF_ERROR(co_await prepare(link.token));
  CO_RETURN_IF_ERROR(co_await link.control(TargetAction::release, any));
  co_return std::move(link.progress);
}

}  // namespace vnetfs::node
