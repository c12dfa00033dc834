// Changes by path: each resolves its path, and does so again if the directory was renamed before the change.
#include <algorithm>
#include <functional>

#include "base/backoff.h"
#include "node/model/access/policy_limits.h"
#include "node/model/access/private_uploads.h"
#include "node/model/schema/inheritance.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/quota.h"
#include "node/model/schema/xattrs.h"
#include "node/server/namespace/bucket_policy_check.h"
#include "node/server/namespace/change_steps.h"
#include "node/server/namespace/namespace.h"
#include "node/server/namespace/other_name_check.h"
#include "node/server/namespace/quota_checks.h"

namespace vnetfs::node {

namespace {

// Pause between attempts, since a directory is rarely renamed twice in a row.
constexpr Duration kMovedPause = milliseconds(1);

// Repeats a change until its path leads to the same directory from its resolution to the commit.
// `attempt` receives the namespace, and references to the other arguments in this coroutine's frame.
template <class Function, class... Args>
std::invoke_result_t<Function, Namespace&, Caller&, std::string&, Change&, Args&...> repeat_if_moved(
    Namespace& names, Function attempt, Caller caller, std::string path, Change change, Args... args) {
  Backoff backoff(names.tree().env(), names.tree().env().now() + change.timeout, kMovedPause, kMovedPause);
  while (true) {
    auto answer = co_await std::invoke(attempt, names, caller, path, change, args...);
    if (!answer.is(Code::stale)) co_return answer;
    CO_RETURN_IF_ERROR(co_await backoff.pause());
    if (backoff.expired()) co_return Error(Code::busy, "the directory is being renamed all the time");
    change.timeout = backoff.left();
  }
}

// A name with a trailing slash must be that of a directory.
Task<Status> require_directory(Tree& tree, const Resolved& at, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const std::optional<Entry> entry, co_await tree.entry(at.directory, at.name, timeout));
  if (!entry) co_return Code::not_found;
  co_return entry->type == FileType::directory ? Status() : Code::not_directory;
}

// The error for a name with a trailing slash that is to become something other than a directory.
Task<Error> missing(Namespace& names, Resolved at, Duration timeout) {
  auto entry = co_await names.tree().entry(at.directory, at.name, timeout);
  if (!entry.ok()) co_return entry.error();
  if (entry->has_value()) co_return Code::exists;
  co_return Code::not_found;
}

Task<Result<Inode>> resolve_and_mkdir(Namespace& names, const Caller& caller, std::string path, const Change& change,
                                      const Attributes& attributes) {
  const ImplyDirectories imply = change.interface == Interface::objects ? ImplyDirectories::yes : ImplyDirectories::no;
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names.resolve_name(caller, std::move(path), change.timeout, imply));
  if (at.root()) co_return Code::exists;
  co_return co_await names.tree().mkdir(std::move(at), attributes, change);
}

Task<Result<Inode>> resolve_and_symlink(Namespace& names, const Caller& caller, std::string path, const Change& change,
                                        const std::string& target, const Attributes& attributes) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names.resolve_name(caller, std::move(path), change.timeout));
  if (at.root()) co_return Code::exists;
  if (at.wants_directory) co_return co_await missing(names, at, change.timeout);
  co_return co_await names.tree().symlink(std::move(at), target, attributes, change);
}

Task<Result<Inode>> resolve_and_make_special(Namespace& names, const Caller& caller, std::string path,
                                             const Change& change, const SpecialFile& file,
                                             const Attributes& attributes) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names.resolve_name(caller, std::move(path), change.timeout));
  if (at.root()) co_return Code::exists;
  if (at.wants_directory) co_return co_await missing(names, at, change.timeout);
  co_return co_await names.tree().make_special(std::move(at), file, attributes, change);
}

Task<Result<Inode>> resolve_and_link(Namespace& names, const Caller& caller, std::string path, const Change& change,
                                     const std::string& to) {
  CO_ASSIGN_OR_RETURN(Resolved from, co_await names.resolve(caller, std::move(path), Permission::write,
                                                            FollowSymlinks::no, change.timeout));
  if (!from.root() && !from.file) {
    // A missing source is reported before any problem with the target.
    CO_ASSIGN_OR_RETURN(std::optional<Entry> entry,
                        co_await names.tree().entry(from.directory, from.name, change.timeout));
    if (!entry) co_return Code::not_found;
    if (from.wants_directory && entry->type != FileType::directory) co_return Code::not_directory;
  }
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names.resolve_name(caller, to, change.timeout));
  if (at.root()) co_return Code::exists;
  CO_RETURN_IF_ERROR(caller.check_exposure(from.path, at.path));
  if (at.wants_directory) co_return co_await missing(names, at, change.timeout);
  if (from.root()) co_return Error(Code::is_directory, "directories cannot have hard links");
  Change same_file = change;
  same_file.only_if.inode = from.file;
  auto linked = co_await names.tree().link(from, std::move(at), std::move(same_file));
  if (linked.ok()) caller.hide_content(from.path, *linked);
  co_return linked;
}

Task<Result<Inode>> resolve_and_set(Namespace& names, const Caller& caller, std::string path, const Change& change,
                                    FollowSymlinks follow, const AttributeChange& attributes) {
  CO_ASSIGN_OR_RETURN(Resolved at,
                      co_await names.resolve(caller, std::move(path), Permission::create, follow, change.timeout));
  if (at.root()) co_return co_await names.tree().set(std::move(at), attributes, change);
  if (at.wants_directory) CO_RETURN_IF_ERROR(co_await require_directory(names.tree(), at, change.timeout));
  Change same_file = change;
  at.restrict(same_file);
  auto set = co_await names.tree().set(at, attributes, std::move(same_file));
  if (set.ok()) caller.hide_content(at.path, *set);
  co_return set;
}

Task<Status> resolve_and_unlink(Namespace& names, const Caller& caller, std::string path, const Change& change) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names.resolve_name(caller, std::move(path), change.timeout));
  if (at.root()) co_return Code::is_directory;
  if (at.wants_directory) CO_RETURN_IF_ERROR(co_await require_directory(names.tree(), at, change.timeout));
  CO_ASSIGN_OR_RETURN(Tree::Trash trash, co_await trash_for(names.tree(), at, change.timeout));
  co_return co_await names.tree().unlink(std::move(at), change, std::move(trash));
}

Task<Result<Inode>> resolve_and_delete(Namespace& names, const Caller& caller, std::string path, const Change& change,
                                       const ObjectDeletion& deletion) {
  CO_ASSIGN_OR_RETURN(Resolved at,
                      co_await names.resolve_name(caller, std::move(path), change.timeout, ImplyDirectories::yes));
  if (at.root() || at.wants_directory) co_return Code::is_directory;
  co_return co_await names.tree().delete_object(std::move(at), deletion, change);
}

Task<Status> resolve_and_rmdir(Namespace& names, const Caller& caller, std::string path, const Change& change) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names.resolve_name(caller, std::move(path), change.timeout));
  if (at.root()) co_return Error(Code::in_use, "the root directory cannot be removed");
  CO_RETURN_IF_ERROR(co_await check_quota_stays(names.tree(), caller, at, change.timeout));
  CO_ASSIGN_OR_RETURN(Tree::Trash trash, co_await trash_for(names.tree(), at, change.timeout));
  co_return co_await names.tree().rmdir(std::move(at), change, std::move(trash));
}

Task<Result<Inode>> resolve_and_restore(Namespace& names, const Caller& caller, std::string path, const Change& change,
                                        const TrashKey& item) {
  Tree& tree = names.tree();
  if (tree.partition_keys().bins().empty()) co_return Error(Code::busy, "the node is starting");
  // A missing item and one that the caller may not know of give the same error.
  const Error missing(Code::expired, "it is not in the trash any more");
  if (item.partition >= tree.partition_keys().bins().size() || !trash_label_in(item.name) ||
      !is_listed_in_trash(item.name))
    co_return missing;
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names.resolve_file(caller, path, FollowSymlinks::no, change.timeout));
  if (at.file) co_return Code::exists;
  dht::Key key{.partition_key = tree.partition_keys().bins()[item.partition], .name = item.name};
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> record, co_await tree.records().get(key, change.timeout));
  if (!record) {
    CO_ASSIGN_OR_RETURN(std::optional<Inode> before, co_await tree.result_of(at.directory.id, at.name, change));
    if (before) co_return std::move(*before);
    co_return missing;
  }
  CO_ASSIGN_OR_RETURN(TrashRecord trashed, decode_record<TrashRecord>(record->value));
  CO_ASSIGN_OR_RETURN(Path from, Path::parse(trashed.path));
  if (!caller.may(Permission::read, from)) co_return missing;
  if (!caller.may(Permission::write, from)) co_return caller.denied("write", from);
  co_return co_await tree.restore(std::move(*record), std::move(at), change);
}

// Moving a directory from or to there would evade a bucket policy.
bool is_partly_denied(const Caller& caller, const Path& path) {
  const PolicyLimits* limits = caller.rights->policy_limits();
  auto denied = [&](Permission right) { return limits->forbid_below(right, path.to_string()); };
  return limits && (denied(Permission::read) || denied(Permission::write) || denied(Permission::manage));
}

Task<Status> resolve_and_rename(Namespace& names, const Caller& caller, std::string path, const Change& change,
                                const std::string& to, RenameOptions options) {
  CO_ASSIGN_OR_RETURN(Resolved from, co_await names.resolve_name(caller, std::move(path), change.timeout));
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names.resolve_name(caller, to, change.timeout));
  if (from.root() || at.root()) co_return Error(Code::in_use, "the root directory cannot be moved");
  CO_RETURN_IF_ERROR(caller.check_exposure(from.path, at.path));
  CO_RETURN_IF_ERROR(co_await check_quota_stays(names.tree(), caller, from, change.timeout));
  CO_RETURN_IF_ERROR(co_await check_quota_stays(names.tree(), caller, at, change.timeout));
  CO_RETURN_IF_ERROR(co_await check_leaves_no_policy(names.tree(), from, change.timeout));
  if (options.exchange) CO_RETURN_IF_ERROR(co_await check_leaves_no_policy(names.tree(), at, change.timeout));
  options.mover = caller.rights;
  // Files that are open keep the permissions of the path where they were looked up, and for a moment so do the handles
  // of a directory. What others store in it after a move must not become readable through them.
  Status exposed = caller.check_exposure(at.path, from.path);
  // A directory takes its versions and snapshots along, which a policy does not grant.
  const bool reveals_past = caller.rights->own().reveal(from.path.to_string(), at.path.to_string());
  if (reveals_past || is_partly_denied(caller, from.path) || is_partly_denied(caller, at.path))
    exposed = caller.denied("move", from.path);
  options.files_only = !exposed.ok();
  if (options.exchange) CO_RETURN_IF_ERROR(exposed);
  if (from.wants_directory || at.wants_directory)
    CO_RETURN_IF_ERROR(co_await require_directory(names.tree(), from, change.timeout));
  co_return co_await names.tree().rename(std::move(from), std::move(at), options, change);
}

}  // namespace

Task<Result<Inode>> Namespace::put_at(Resolved at, const NewContent& content, const Attributes& attributes,
                                      Change change) {
  if (!content.manifest && inline_limits_) {
    CO_ASSIGN_OR_RETURN(const std::uint32_t max,
                        co_await inline_limits_->max(at.directory.id, at.name, change.timeout));
    if (content.size > max) co_return Code::too_large;
  }
  if (!permits_other_name(at.caller, at.path, change.only_if.other_name)) change.only_if.other_name.clear();
  co_return co_await tree_.put(std::move(at), content, attributes, std::move(change));
}

// The name is rarely a symbolic link, so the first attempt saves reading it.
Task<Result<Inode>> Namespace::try_put(const Caller& caller, std::string path, const Change& change,
                                       const NewContent& content, const Attributes& attributes,
                                       std::optional<Resolved>& known) {
  std::optional<Resolved> at = std::exchange(known, std::nullopt);
  const bool is_object = change.interface == Interface::objects;
  if (!at && is_object) {
    CO_ASSIGN_OR_RETURN(at, co_await resolve_name(caller, path, change.timeout, ImplyDirectories::yes));
    if (at->root() || at->wants_directory) co_return Code::is_directory;
    // The other name of the object would be in a directory that exists.
    if (!at->below.empty() && change.only_if.other_name.starts_with("../")) co_return Code::not_found;
  } else if (!at) {
    CO_ASSIGN_OR_RETURN(at, co_await resolve_file(caller, path, FollowSymlinks::no, change.timeout));
  }
  Change same_file = change;
  at->restrict(same_file);
  auto made = co_await put_at(std::move(*at), content, attributes, std::move(same_file));
  const bool is_link = made.is(Code::exists) && !change.only_if.absent;
  if (!is_link) co_return made;
  if (is_object) {
    // The version would be one of another key.
    CO_ASSIGN_OR_RETURN(at, co_await resolve_name(caller, path, change.timeout));
    CO_ASSIGN_OR_RETURN(const Versioning state,
                        co_await versioning_at(tree_.ancestors(), *at, Ancestors::Source::cache, change.timeout));
    if (state != Versioning::off && change.only_if.other_name.empty())
      co_return Error(Code::invalid_path, path + " is a symbolic link");
  }
  CO_ASSIGN_OR_RETURN(at, co_await resolve_file(caller, std::move(path), FollowSymlinks::yes, change.timeout));
  co_return co_await put_at(std::move(*at), content, attributes, change);
}

Task<Result<Inode>> Namespace::put(Caller caller, std::string path, NewContent content, Attributes attributes,
                                   Change change, std::optional<Resolved> known) {
  CHECK(!known || caller.may(Permission::create, known->path));
  caller.own(attributes);
  // `stale` may also mean that the copied file has changed; then the caller copies it again.
  if (content.copied) co_return co_await try_put(caller, std::move(path), change, content, attributes, known);
  co_return co_await repeat_if_moved(*this, &Namespace::try_put, std::move(caller), std::move(path), std::move(change),
                                     std::cref(content), std::cref(attributes), std::ref(known));
}

Task<Result<Inode>> Namespace::mkdir(Caller caller, std::string path, Attributes attributes, Change change) {
  caller.own(attributes);
  return repeat_if_moved(*this, resolve_and_mkdir, std::move(caller), std::move(path), std::move(change),
                         std::move(attributes));
}

Task<Result<Inode>> Namespace::symlink(Caller caller, std::string target, std::string path, Attributes attributes,
                                       Change change) {
  caller.own(attributes);
  if (caller.rights) CO_RETURN_IF_ERROR(check_link_target(*caller.rights, target));
  if (caller.rights) narrow_link_rights(attributes.xattrs, *caller.rights);
  co_return co_await repeat_if_moved(*this, resolve_and_symlink, std::move(caller), std::move(path), std::move(change),
                                     std::cref(target), std::cref(attributes));
}

Task<Result<Inode>> Namespace::make_special(Caller caller, std::string path, SpecialFile file, Attributes attributes,
                                            Change change) {
  caller.own(attributes);
  return repeat_if_moved(*this, resolve_and_make_special, std::move(caller), std::move(path), std::move(change),
                         std::move(file), std::move(attributes));
}

Task<Result<Inode>> Namespace::link(Caller caller, std::string path, std::string to, Change change) {
  return repeat_if_moved(*this, resolve_and_link, std::move(caller), std::move(path), std::move(change), std::move(to));
}

Task<Result<Inode>> Namespace::set(Caller caller, std::string path, FollowSymlinks follow, AttributeChange attributes,
                                   Change change) {
  // Before they are compared with each other and with the present ones, which takes quadratic time.
  CO_RETURN_IF_ERROR(check_xattrs(attributes.xattrs));
  if (attributes.xattrs_gone.size() > kXattrsBytesMax / kXattrOverhead)
    co_return Error(Code::too_large, "no file has that many extended attributes");
  if (attributes.imported_owner && caller.uid != 0) attributes.uid = attributes.gid = std::nullopt;
  const Path everything;
  const bool unrestricted =
      caller.may_all(Permission::read, everything) && caller.may_all(Permission::write, everything);
  if (!unrestricted && std::ranges::count(attributes.xattrs_gone, kLinkRightsAttribute) > 0)
    co_return Error(Code::permission_denied,
                    "permission denied: removing " + std::string(kLinkRightsAttribute) + " requires a key with rw:/");
  co_return co_await repeat_if_moved(*this, resolve_and_set, std::move(caller), std::move(path), std::move(change),
                                     follow, std::cref(attributes));
}

Task<Status> Namespace::unlink(Caller caller, std::string path, Change change) {
  return repeat_if_moved(*this, resolve_and_unlink, std::move(caller), std::move(path), std::move(change));
}

Task<Result<Inode>> Namespace::restore(Caller caller, TrashKey item, std::string path, Change change) {
  return repeat_if_moved(*this, resolve_and_restore, std::move(caller), std::move(path), std::move(change),
                         std::move(item));
}

Task<Status> Namespace::rmdir(Caller caller, std::string path, Change change) {
  return repeat_if_moved(*this, resolve_and_rmdir, std::move(caller), std::move(path), std::move(change));
}

Task<Result<Inode>> Namespace::delete_object(Caller caller, std::string path, ObjectDeletion deletion, Change change) {
  return repeat_if_moved(*this, resolve_and_delete, std::move(caller), std::move(path), std::move(change),
                         std::move(deletion));
}

Task<Status> Namespace::remove_implied(Caller caller, std::string path, Change change) {
  CO_ASSIGN_OR_RETURN(const Resolved at, co_await resolve_name(std::move(caller), std::move(path), change.timeout));
  if (at.root() || at.above.empty()) co_return Status();
  CO_ASSIGN_OR_RETURN(const auto entry, co_await tree_.entry(at.directory, at.name, change.timeout));
  if (!entry || entry->kind != EntryKind::directory) co_return Status();
  co_return co_await tree_.remove_implied(at.inside(entry->id, kEscapedDirectory), change.timeout);
}

Task<Status> Namespace::rename(Caller caller, std::string path, std::string to, RenameOptions options, Change change) {
  return repeat_if_moved(*this, resolve_and_rename, std::move(caller), std::move(path), std::move(change),
                         std::move(to), std::move(options));
}

}  // namespace vnetfs::node
