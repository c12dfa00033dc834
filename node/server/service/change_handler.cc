// Serves ChangeFiles, the request with which clients change files and directories.
#include <map>

#include "base/bounded_tasks.h"
#include "base/loop_scheduler.h"
#include "node/model/protocol/change_messages.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/session.h"
#include "node/model/schema/snapshot.h"
#include "node/server/service/handlers.h"

namespace vnetfs::node {

namespace {

constexpr std::uint64_t kRemovedInOneStep = 4000;
constexpr std::size_t kBatchedAtOnce = 64;
// The errors of a whole batch must fit its response.
constexpr std::size_t kMessageBytesMax = 512;
// The result of a change must not wait for long for what only comes with it.
constexpr Duration kDirectoryAfterTimeout = milliseconds(100);

// Returns the path up to and including its last slash.
std::string directory_part(const std::string& path) { return path.substr(0, path.rfind('/') + 1); }

// Executes one change. The arguments must outlive it.
class ChangeExecutor {
 public:
  ChangeExecutor(FileService& service, const Caller& caller, FileChange& change, ChangeResult& result)
      : service_(service),
        names_(service.names()),
        caller_(caller),
        path_(change.path),
        options_(change.options),
        result_(result) {}

  Task<Status> operator()(op::Store& store, std::optional<Resolved> known = std::nullopt);
  Task<Status> operator()(op::MakeDirectory& directory);
  Task<Status> operator()(op::Rename& rename);
  Task<Status> operator()(op::Remove& removal);
  Task<Status> operator()(op::RemoveTree&);
  Task<Status> operator()(op::ApplyPolicy&);
  Task<Status> operator()(op::ChangeEntries& entries);
  Task<Status> operator()(op::Restore& restore) { return take(names_.restore(caller_, restore.item, path_, options_)); }
  Task<Status> operator()(op::SetAttributes& set);
  Task<Status> operator()(ObjectDeletion& what) { return take(names_.delete_object(caller_, path_, what, options_)); }
  Task<Status> operator()(CommitRequest& request) {
    return take(service_.commit(caller_, path_, std::move(request), options_));
  }
  Task<Status> operator()(EditRequest& request) {
    return take(service_.edit(caller_, path_, std::move(request), options_));
  }
  Task<Status> operator()(op::Copy& copy) {
    return take(service_.copy(caller_, path_, copy.to, options_, copy.archive));
  }
  Task<Status> operator()(op::Link& link) { return take(names_.link(caller_, path_, link.to, options_)); }
  Task<Status> operator()(op::MakeSymlink& link) {
    return take(names_.symlink(caller_, link.target, path_, link.attributes, options_));
  }
  Task<Status> operator()(op::MakeSpecial& file) {
    return take(names_.make_special(caller_, path_, {file.type, file.device}, file.attributes, options_));
  }
  // Takes no snapshot.
  Task<Status> make_new_directory(op::MakeDirectory& directory);

 private:
  Task<Status> take(Task<Result<Inode>> change);

  FileService& service_;
  Namespace& names_;
  const Caller& caller_;
  const std::string& path_;
  const Change& options_;
  ChangeResult& result_;
};

Task<Status> ChangeExecutor::take(Task<Result<Inode>> change) {
  CO_ASSIGN_OR_RETURN(result_.inode, co_await std::move(change));
  co_return Status();
}

Task<Status> ChangeExecutor::operator()(op::Store& store, std::optional<Resolved> known) {
  if (store.content.size() > kInlineMax) co_return Code::too_large;
  if (store.replaced && (!store.replaced->xattrs.empty() || !store.replaced->xattrs_gone.empty() ||
                         store.replaced->is_for_directory() || !store.replaced->lock.empty()))
    co_return Error(Code::invalid_argument, "only mode, owner and times can be changed with the content");
  if (service_.throttle()) service_.throttle()->clients().received.add(store.content.size());
  NewContent content = NewContent::of(std::move(store.content));
  content.attributes = std::move(store.replaced);
  CO_ASSIGN_OR_RETURN(result_.inode, co_await names_.put(caller_, path_, std::move(content),
                                                         std::move(store.attributes), options_, std::move(known)));
  kill_point(service_.env(), kill_points::kSmallStored);
  co_return Status();
}

Task<Status> ChangeExecutor::operator()(op::MakeDirectory& directory) {
  std::optional<Inode> made;
  if (service_.may_be_snapshot(path_)) {
    CO_ASSIGN_OR_RETURN(made, co_await service_.make_snapshot(caller_, path_, options_));
  }
  if (!made) co_return co_await make_new_directory(directory);
  result_.inode = std::move(*made);
  co_return Status();
}

Task<Status> ChangeExecutor::make_new_directory(op::MakeDirectory& directory) {
  const auto make = directory.parents ? &Namespace::mkdir_all : &Namespace::mkdir;
  return take(std::invoke(make, names_, caller_, path_, directory.attributes, options_));
}

Task<Status> ChangeExecutor::operator()(op::Rename& rename) {
  RenameOptions how;
  how.no_replace = rename.mode == RenameMode::no_replace;
  how.exchange = rename.mode == RenameMode::exchange;
  how.whiteout = std::move(rename.whiteout);
  if (how.whiteout) caller_.own(*how.whiteout);
  return names_.rename(caller_, path_, rename.to, how, options_);
}

Task<Status> ChangeExecutor::operator()(op::Remove& removal) {
  const bool directory = removal.what == RemoveWhat::directory;
  CO_ASSIGN_OR_RETURN(const bool snapshot, co_await service_.remove_snapshot(caller_, path_, directory, options_));
  if (snapshot) co_return Status();
  if (directory) co_return co_await names_.rmdir(caller_, path_, options_);
  if (removal.what == RemoveWhat::file) co_return co_await names_.unlink(caller_, path_, options_);
  co_return co_await names_.remove_implied(caller_, path_, options_);
}

Task<Status> ChangeExecutor::operator()(op::RemoveTree&) {
  // This refuses snapshots and what is in them.
  CO_RETURN_IF_ERROR(co_await service_.remove_snapshot(caller_, path_, false, options_));
  CO_ASSIGN_OR_RETURN(const RemovedTree removed,
                      co_await names_.remove_tree(caller_, path_, kRemovedInOneStep, options_));
  result_.removed = removed.entries;
  result_.more = !removed.done;
  co_return Status();
}

Task<Status> ChangeExecutor::operator()(op::SetAttributes& set) {
  const FollowSymlinks follow = set.follow ? FollowSymlinks::yes : FollowSymlinks::no;
  co_return co_await take(names_.set(caller_, path_, follow, std::move(set.attributes), options_));
}

Task<Status> ChangeExecutor::operator()(op::ChangeEntries& entries) {
  if (!service_.change_entries) co_return Code::unsupported;
  CO_ASSIGN_OR_RETURN(result_.added, co_await service_.change_entries(caller_, path_, std::move(entries), options_));
  co_return Status();
}

Task<Status> ChangeExecutor::operator()(op::ApplyPolicy& apply) {
  CO_ASSIGN_OR_RETURN(result_.applied, co_await service_.apply_policy(caller_, path_, options_.timeout,
                                                                      apply.storage_class, options_.only_if.version));
  co_return Status();
}

// Executes several changes concurrently, and resolves the path of each directory once.
class ChangeBatch {
 public:
  ChangeBatch(FileService& service, const Caller& caller, Instant deadline)
      : service_(service), caller_(caller), deadline_(deadline) {}
  Task<Status> run(std::vector<FileChange>& changes, std::vector<ChangeResult>& results);

 private:
  struct Directory {
    explicit Directory(Loop& loop) : mutex(loop, 1) {}
    Semaphore mutex;  // held while it is created or resolved
    bool resolved = false;
    std::optional<Resolved> first;  // of its files; none: each path is resolved by itself
  };
  Directory& directory(const std::string& path) {
    return directories_.try_emplace(path, service_.env().loop()).first->second;
  }
  // `created`: the mutex of the directory that the change creates.
  Task<Status> execute(FileChange& change, ChangeResult& result, std::optional<Permit> created);
  Task<std::optional<Resolved>> resolve(Directory& parent, const FileChange& change);

  FileService& service_;
  const Caller& caller_;
  const Instant deadline_;
  std::map<std::string, Directory> directories_;
};

Task<Status> ChangeBatch::run(std::vector<FileChange>& changes, std::vector<ChangeResult>& results) {
  // Other operations need so much memory or time that the limits on requests must count each of them.
  auto creates = [](const FileChange& change) { return std::holds_alternative<op::MakeDirectory>(change.operation); };
  for (const FileChange& change : changes)
    if (!creates(change) && !std::holds_alternative<op::Store>(change.operation))
      co_return Error(Code::invalid_argument, "a batch can only store small files and create directories");
  BoundedTasks tasks(service_.env().loop(), kBatchedAtOnce);
  for (std::size_t i = 0; i < changes.size(); ++i) {
    (void)(co_await next_turn(service_.env().loop())).ok();
    std::optional<Permit> created;
    if (creates(changes[i])) created = directory(changes[i].path + "/").mutex.try_acquire(1);
    co_await tasks.start(execute(changes[i], results[i], std::move(created)));
  }
  co_return co_await tasks.join();
}

Task<Status> ChangeBatch::execute(FileChange& change, ChangeResult& result, std::optional<Permit>) {
  const Instant begun = service_.env().now();
  Directory& parent = directory(directory_part(change.path));
  CO_ASSIGN_OR_RETURN(Permit lock, co_await parent.mutex.acquire(1));
  ChangeExecutor executor(service_, caller_, change, result);
  change.options.timeout = deadline_ - service_.env().now();
  Status done;
  if (change.options.timeout <= Duration(0)) {
    done = Error(Code::busy, "the earlier changes of the batch have used up its time");
  } else if (auto* store = std::get_if<op::Store>(&change.operation)) {
    std::optional<Resolved> known = co_await resolve(parent, change);
    lock.release();
    done = co_await executor(*store, std::move(known));
  } else {
    lock.release();
    done = co_await executor.make_new_directory(std::get<op::MakeDirectory>(change.operation));
  }
  if (service_.throttle()) service_.throttle()->clients().requests.record(service_.env().now() - begun);
  // A replaced file keeps its own, which might not fit the response.
  result.inode.attributes.xattrs.clear();
  result.inode.attributes.object.reset();
  if (done.ok() || done.is(Code::cancelled)) co_return done;
  result.code = done.error().number();
  result.message = done.error().message().substr(0, kMessageBytesMax);
  co_return Status();
}

Task<std::optional<Resolved>> ChangeBatch::resolve(Directory& parent, const FileChange& change) {
  const std::string& path = change.path;
  const std::string name = path.substr(path.rfind('/') + 1);
  // A name such as "." leads to another directory.
  if (!check_name(name).ok() || name == kSnapshotsName || path.size() > kPathMax || FileHandles::begins(path))
    co_return std::nullopt;
  if (!std::exchange(parent.resolved, true)) {
    auto first = co_await service_.names().resolve_file(caller_, path, FollowSymlinks::no, change.options.timeout);
    if (!first.ok() || first->links) co_return std::nullopt;
    // This reads the policy once for all.
    (void)(co_await service_.inline_limits().max(first->directory.id, name, change.options.timeout)).ok();
    first->slot.reset();
    parent.first = std::move(*first);
  }
  std::optional<Resolved> at = parent.first;
  if (at) at->name = at->path.names.back() = name;
  if (at && !caller_.may(Permission::create, at->path)) at.reset();
  co_return at;
}

// The latency of these operations steers background copies. That of the others depends on the size of files or trees.
bool is_timed(const FileOperation& operation) {
  return std::holds_alternative<op::Store>(operation) || std::holds_alternative<CommitRequest>(operation) ||
         std::holds_alternative<EditRequest>(operation) || std::holds_alternative<op::ChangeEntries>(operation);
}

Task<void> add_directory(Namespace& names, const Caller& caller, const FileChange& change, ChangeResult& result) {
  std::string directory = directory_part(change.path);
  if (directory.size() > 1) directory.pop_back();
  auto after = co_await names.stat(caller, std::move(directory), FollowSymlinks::yes, kDirectoryAfterTimeout);
  if (after.ok()) result.directory = std::move(*after);
}

Task<Result<net::ChangeFilesResponse>> change_files(FileService& service, net::RequestContext context,
                                                    net::ChangeFilesRequest request) {
  Caller caller = service.caller_of(context);
  if (!request.changes.empty()) caller.mirror_token = request.changes.front().options.mirror_token;
  if (request.changes.size() > net::kBatchChangesMax) co_return Code::too_large;
  const Duration timeout = time_left(service.env(), context);
  for (FileChange& change : request.changes)
    if (auto& use = change.options.lease) use->lease.session = session_id(caller.key, use->lease.session);
  net::ChangeFilesResponse response;
  if (request.changes.size() != 1) {
    response.results.resize(request.changes.size());
    ChangeBatch batch(service, caller, service.env().now() + timeout);
    CO_RETURN_IF_ERROR(co_await batch.run(request.changes, response.results));
    co_return response;
  }
  FileChange& change = request.changes.front();
  change.options.timeout = timeout;
  CopyThrottle::ClientRequest timed(is_timed(change.operation) ? service.throttle() : nullptr, RequestKind::write_name,
                                    context);
  ChangeResult result;
  ChangeExecutor executor(service, caller, change, result);
  CO_RETURN_IF_ERROR(co_await std::visit(executor, change.operation));
  if (change.return_directory != ReturnDirectory::no) co_await add_directory(service.names(), caller, change, result);
  response.results.push_back(std::move(result));
  co_return response;
}

}  // namespace

void serve_changes(net::Dispatcher& dispatcher, FileService& service) {
  dispatcher.on<net::ChangeFiles>(change_files, std::ref(service));
}

}  // namespace vnetfs::node
