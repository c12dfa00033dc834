// Paths that contain `.snapshots`: reading in snapshots, and creating and deleting them like directories.
#include <algorithm>

#include "base/loop_scheduler.h"
#include "node/server/namespace/snapshots.h"
#include "node/server/namespace/tree_listing.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

namespace {

// A snapshot pauses all changes, and keeps the old metadata of the whole cluster.
Status may_create(const Caller& caller) {
  const Path everything;
  for (Permission right : {Permission::read, Permission::write, Permission::admin})
    if (!caller.may(right, everything))
      return Error(Code::permission_denied,
                   "creating a snapshot needs an administration key (rwa:/), because it concerns the whole cluster");
  return Status();
}

// Unlike a rule, a policy can deny a part of a tree. Leaving entries out would make them look deleted.
Task<Status> apply_bucket_policies(Loop& loop, const Caller& caller, Path path, const TreeQuery& query,
                                   TreePage& page) {
  const std::size_t top = path.names.size();
  path.names.insert(path.names.end(), query.after.begin(), query.after.end());
  for (TreeListed& listed : page.entries) {
    path.names.resize(top + listed.depth);
    CO_RETURN_IF_ERROR(co_await next_turn(loop));
    CO_RETURN_IF_ERROR(caller.check_listing(path));
    path.names.push_back(listed.name);
    if (listed.content && !caller.may(Permission::read, path)) listed.content.reset();
  }
  co_return Status();
}

}  // namespace

bool FileService::may_be_snapshot(const std::string& path) const {
  return options_.snapshots != nullptr && path.contains(kSnapshotsName);
}

Task<Result<FileService::ReadAt>> FileService::read_at(Caller caller, std::string path, Duration timeout) {
  ReadAt at{.names = &names_};
  if (may_be_snapshot(path)) {
    CO_ASSIGN_OR_RETURN(auto place, co_await options_.snapshots->find(caller, path, Permission::read, timeout));
    if (place && !caller.rights->allow_snapshots(place->directory.path.to_string()))
      co_return caller.denied("read the snapshots of", place->directory.path);
    if (place && place->name.empty()) {
      at.list_of = place->directory.id;
      co_return at;
    }
    if (place) {
      path = place->rest;
      CO_ASSIGN_OR_RETURN(at.snapshot, co_await options_.snapshots->open(std::move(*place), timeout));
      at.names = &at.snapshot->names();
    }
  }
  at.path = std::move(path);
  co_return at;
}

Task<Result<DetailedListing>> FileService::list_snapshots(Id directory, std::string after, std::size_t max,
                                                          Duration timeout) {
  CO_ASSIGN_OR_RETURN(auto all, co_await options_.snapshots->list(directory, timeout));
  DetailedListing listing;
  for (Snapshots::Named& named : all) {
    if (named.name <= after) continue;
    listing.more = listing.entries.size() == std::max<std::size_t>(max, 1);
    if (listing.more) break;
    std::optional<SnapshotContents>& contents = named.snapshot.contents;
    if (contents && contents->indexed != options_.snapshots->recoveries()) contents->indexed.reset();
    listing.entries.push_back({.name = named.name, .inode = snapshot_inode(directory, named.name, named.snapshot)});
  }
  co_return listing;
}

Task<Result<DetailedListing>> FileService::list_details(Caller caller, std::string path, std::string after,
                                                        std::size_t max, Duration timeout, bool recalls) {
  CO_ASSIGN_OR_RETURN(ReadAt at, co_await read_at(caller, std::move(path), timeout));
  if (at.list_of) co_return co_await list_snapshots(*at.list_of, std::move(after), max, timeout);
  co_return co_await at.names->list_details(std::move(caller), std::move(at.path), std::move(after), max, timeout,
                                            recalls);
}

Task<Result<TreePage>> FileService::list_tree(Caller caller, std::string path, TreeQuery query, Duration timeout) {
  CO_ASSIGN_OR_RETURN(ReadAt at, co_await read_at(caller, path, timeout));
  if (!at.list_of) {
    CO_ASSIGN_OR_RETURN(const Namespace::Base directory,
                        co_await at.names->find_directory(caller, std::move(at.path), Permission::read, timeout));
    CO_RETURN_IF_ERROR(caller.check_listing(directory.path));
    CO_ASSIGN_OR_RETURN(TreePage page, co_await node::list_tree(at.names->tree(), directory.id, query, timeout));
    if (caller.rights->policy_limits())
      CO_RETURN_IF_ERROR(co_await apply_bucket_policies(env().loop(), caller, directory.path, query, page));
    co_return page;
  }
  // The snapshots of a directory: a page has the rest of one of them, or the name of the next.
  const std::string snapshot = query.after.empty() ? std::string() : query.after.front();
  TreePage page;
  if (query.after.size() > 1) {
    CO_RETURN_IF_ERROR(check_name(snapshot));
    query.after.erase(query.after.begin());
    if (!path.ends_with('/')) path += '/';
    auto inside = co_await list_tree(std::move(caller), path + snapshot, std::move(query), timeout);
    if (!inside.ok() && !inside.is(Code::not_found)) co_return inside;
    if (inside.ok()) page = std::move(*inside);
    for (TreeListed& listed : page.entries) ++listed.depth;
    page.more = page.more || !page.entries.empty();
    if (page.more) co_return page;
  }
  CO_ASSIGN_OR_RETURN(DetailedListing next, co_await list_snapshots(*at.list_of, snapshot, 1, timeout));
  page.more = !next.entries.empty();
  if (!page.more) co_return page;
  // They describe the snapshot, and must not be copied with its tree.
  next.entries.front().inode.attributes.xattrs.clear();
  page.entries.push_back(
      {.name = std::move(next.entries.front().name), .inode = std::move(next.entries.front().inode)});
  co_return page;
}

Task<Result<OpenedFile>> FileService::open_snapshot_path(Caller caller, std::string path, FollowSymlinks follow_link,
                                                         bool content, Duration timeout) {
  CO_ASSIGN_OR_RETURN(ReadAt at, co_await read_at(caller, std::move(path), timeout));
  if (at.list_of) {
    co_return OpenedFile{.inode = snapshot_inode(*at.list_of, kSnapshotsName, SnapshotRecord())};
  }
  co_return co_await open_in(*at.names, std::move(caller), std::move(at.path), follow_link, content, timeout);
}

Task<Result<std::optional<Inode>>> FileService::make_snapshot(Caller caller, std::string path, const Change& change) {
  if (!may_be_snapshot(path)) co_return std::optional<Inode>();
  CO_ASSIGN_OR_RETURN(auto place,
                      co_await options_.snapshots->find(caller, std::move(path), Permission::create, change.timeout));
  if (!place) co_return std::optional<Inode>();
  if (place->name.empty()) co_return Code::exists;
  if (place->rest != "/") co_return snapshots_are_read_only();
  CO_RETURN_IF_ERROR(may_create(caller));
  const Id directory = place->directory.id;
  const std::string name = place->name;
  CO_ASSIGN_OR_RETURN(SnapshotRecord made,
                      co_await options_.snapshots->create(std::move(*place), change, std::nullopt));
  co_return std::optional<Inode>(snapshot_inode(directory, name, made));
}

Task<Result<bool>> FileService::remove_snapshot(Caller caller, std::string path, bool directory, Change change) {
  if (!may_be_snapshot(path)) co_return false;
  CO_ASSIGN_OR_RETURN(auto place,
                      co_await options_.snapshots->find(caller, std::move(path), Permission::create, change.timeout));
  if (!place) co_return false;
  if (!directory || place->name.empty() || place->rest != "/") co_return snapshots_are_read_only();
  if (!caller.may_all(Permission::manage, place->directory.path))
    co_return caller.cannot_manage("delete snapshots", place->directory.path);
  if (caller.belongs_to_tenant())
    co_return Error(Code::permission_denied,
                    "permission denied: only the cluster's administrators delete the snapshots of a tenant");
  CO_RETURN_IF_ERROR(co_await options_.snapshots->remove(std::move(*place), std::move(change)));
  co_return true;
}

}  // namespace vnetfs::node
