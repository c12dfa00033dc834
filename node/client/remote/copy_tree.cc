#include "node/client/remote/copy_tree.h"

#include <algorithm>
#include <set>

#include "base/bounded_tasks.h"
#include "node/client/remote/readable_entries.h"
#include "node/client/remote/tree_writer.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/path.h"
#include "node/model/schema/posix_acl.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::node {

namespace {

// Access control lists that the target had before must not grant more than the source does.
std::vector<std::string> acls_to_remove(const Attributes& target, const Attributes& source) {
  std::vector<std::string> names;
  for (const Xattr& xattr : target.xattrs)
    if (is_acl_name(xattr.name) && std::ranges::count(source.xattrs, xattr.name, &Xattr::name) == 0)
      names.push_back(xattr.name);
  return names;
}

// A new copy has them already. It may be locked by now.
bool has_attributes_of(const Attributes& target, const Attributes& source) {
  auto has = [&target](const Xattr& xattr) {
    return describes_content(xattr) || std::ranges::count(target.xattrs, xattr) > 0;
  };
  return target.mode == source.mode && target.uid == source.uid && target.gid == source.gid &&
         target.modified == source.modified && target.accessed == source.accessed &&
         std::ranges::all_of(source.xattrs, has) && acls_to_remove(target, source).empty();
}

AttributeChange change_for_copy(const Attributes& target, const Attributes& source) {
  AttributeChange change = change_to_attributes(source);
  change.xattrs_gone = acls_to_remove(target, source);
  return change;
}

std::string child_path(const std::string& directory, const std::string& name) {
  return directory + (directory.ends_with('/') ? "" : "/") + name;
}

Error into_itself() {
  return Error(Code::invalid_argument, Reason::copy_into_itself, "it cannot be copied into itself");
}

class TreeCopy {
 public:
  // `in_snapshot`: the source cannot contain the target, although it may contain a directory with its id.
  TreeCopy(Env& env, RemoteNamespace& names, CopyTreeOptions options, bool in_snapshot)
      : names_(names),
        options_(std::move(options)),
        in_snapshot_(in_snapshot),
        writer_(env, names, {.timeout = options_.timeout, .at_once = options_.at_once}),
        files_(env.loop(), options_.at_once) {}
  Task<Result<std::uint64_t>> run(std::string from, std::string to, Inode inode);

 private:
  // `fresh`: the directory of the target was created by this copy.
  Task<Status> copy(std::string from, std::string to, Inode inode, bool fresh);
  Task<Status> copy_directory(std::string from, std::string to, Inode inode);
  Task<Status> copy_file(std::string from, std::string to, Inode inode, bool fresh);
  // `copied` receives the attributes that a regular file has got.
  Task<Status> make(std::string from, std::string to, const Inode& inode, Attributes& copied);
  Task<Status> copy_settings(std::string to, DirectorySettings settings);
  // Without the right to add versions, only the current ones are copied.
  bool skips_version(const std::string& to, const Error& error);
  void warn_once(const std::string& what, const Error& error) {
    if (warned_.insert(what).second) options_.warn("not all " + what + " were copied: " + std::string(error.message()));
  }
  Error failed(const std::string& paths, const Error& error) const {
    return options_.explain ? options_.explain(paths, error) : error;
  }

  RemoteNamespace& names_;
  const CopyTreeOptions options_;
  const bool in_snapshot_;
  std::optional<Id> top_;  // the first directory of the target
  std::string target_;
  std::set<std::string> warned_;
  std::uint64_t entries_ = 0;
  TreeWriter writer_;
  BoundedTasks files_;
};

Task<Status> TreeCopy::make(std::string from, std::string to, const Inode& inode, Attributes& copied) {
  if (inode.type == FileType::regular) {
    op::Copy how{.to = std::move(to), .archive = options_.archive};
    CO_ASSIGN_OR_RETURN(Inode made,
                        co_await names_.copy(std::move(from), std::move(how), names_.change(options_.timeout)));
    copied = std::move(made.attributes);
    co_return Status();
  }
  if (inode.type != FileType::symlink && !options_.archive)
    co_return Error(Code::invalid_argument, from + " is a special file, which cannot be copied");
  co_return co_await writer_.create_special(inode, std::move(to));
}

bool TreeCopy::skips_version(const std::string& to, const Error& error) {
  if (!error.is(Code::permission_denied) || !names_versions_directory(to) || names_versions_directory(target_))
    return false;
  warn_once("noncurrent versions", error);
  return true;
}

Task<Status> TreeCopy::copy_settings(std::string to, DirectorySettings settings) {
  // A schedule would spend the snapshots of the cluster on each copy.
  settings.snapshots.clear();
  // Users copy directories whose quotas only an administrator could set.
  settings.quota_bytes = settings.quota_files = std::nullopt;
  if (settings.empty()) co_return Status();
  const auto set = co_await names_.change_settings(to, SettingsChange::of(settings), options_.timeout);
  if (set.ok()) co_return Status();
  if (!set.is(Code::permission_denied)) co_return options_.omit(failed(to, set.error()));
  warn_once("settings", set.error());
  if (settings == settings.only_unmanaged()) co_return Status();
  co_return co_await copy_settings(std::move(to), settings.only_unmanaged());
}

Task<Status> TreeCopy::copy_file(std::string from, std::string to, Inode inode, bool fresh) {
  const bool regular = inode.type == FileType::regular;
  Result<std::optional<Inode>> there = std::optional<Inode>();
  if (!fresh) there = co_await writer_.existing_file(to);
  if (!there.ok()) co_return failed(to, there.error());
  Attributes copied;
  const TreeWriter::Create create = [&](std::string at) { return make(from, std::move(at), inode, copied); };
  // The node itself replaces one regular file with another.
  const bool direct = !*there || (regular && (*there)->type == FileType::regular);
  Task<Status> writing = direct ? create(to) : writer_.replace(to, create);
  const Status made = co_await std::move(writing);
  if (!made.ok()) {
    --entries_;
    writer_.omit_links(inode.id);
    if (skips_version(to, made.error())) co_return Status();
    co_return options_.omit(failed(from + " to " + to, made.error()));
  }
  if (!regular || !options_.archive || has_attributes_of(copied, inode.attributes)) co_return Status();
  // They were copied together with the content, which may be a newer one.
  std::erase_if(inode.attributes.xattrs, describes_content);
  const auto set = co_await names_.set(to, false, change_for_copy(copied, inode.attributes), options_.timeout);
  if (!set.ok()) co_return failed(to, set.error());
  co_return Status();
}

Task<Status> TreeCopy::copy_directory(std::string from, std::string to, Inode inode) {
  auto made = co_await names_.make_directory(to, false, inode.attributes, options_.timeout);
  if (!made.ok() && skips_version(to, made.error())) co_return Status();
  const bool fresh = made.ok();
  if (made.is(Code::exists)) made = co_await names_.stat(to, !top_, options_.timeout);
  if (made.ok() && made->type != FileType::directory) made = Error(Code::exists, "it is not a directory");
  if (!made.ok()) co_return failed(from + " to " + to, made.error());
  if (!top_) top_ = made->id;
  if (!in_snapshot_ && (inode.id == *top_ || inode.id == made->id)) co_return failed(from + " to " + to, into_itself());
  // The settings of the root are the defaults.
  if (options_.archive && fresh && inode.settings && inode.id != kRootDirectory)
    CO_RETURN_IF_ERROR(co_await copy_settings(to, *inode.settings));
  for (std::optional<std::string> after = std::string(); after;) {
    auto page = co_await list_readable(names_, from, *after, options_.timeout);
    if (!page.ok()) page = ReadableEntries{.gap = page.error()};
    if (page->gap) CO_RETURN_IF_ERROR(options_.omit(failed(from, *page->gap)));
    after = page->next;
    if (!options_.archive)
      std::erase_if(page->entries, [](const ListedInode& entry) { return entry.name == kVersionsDirectory; });
    for (ListedInode& entry : page->entries)
      CO_RETURN_IF_ERROR(
          co_await copy(child_path(from, entry.name), child_path(to, entry.name), std::move(entry.inode), fresh));
  }
  if (!options_.archive) co_return Status();
  auto on_set = [this, fresh](const std::string& path, const Status& set) -> Status {
    // A key that may only create leaves directories as it has created them.
    if (set.ok() || (fresh && set.is(Code::permission_denied))) return Status();
    return failed(path, set.error());
  };
  writer_.postpone_attributes(child_path(to, "."), change_for_copy(made->attributes, inode.attributes), on_set);
  co_return Status();
}

Task<Status> TreeCopy::copy(std::string from, std::string to, Inode inode, bool fresh) {
  ++entries_;
  if (inode.type == FileType::directory)
    co_return co_await copy_directory(std::move(from), std::move(to), std::move(inode));
  if (options_.archive && inode.links > 1) {
    auto on_linked = [this, from](const std::string& path, const Status& linked) {
      return linked.ok() ? linked : Status(failed(from + " to " + path, linked.error()));
    };
    if (writer_.postpone_link(inode.id, to, on_linked)) co_return Status();
  }
  const bool begun = co_await files_.start(copy_file(std::move(from), std::move(to), std::move(inode), fresh));
  if (!begun) co_return Code::cancelled;  // run() returns the error of the transfer that has failed
  co_return Status();
}

Task<Result<std::uint64_t>> TreeCopy::run(std::string from, std::string to, Inode inode) {
  target_ = to;
  auto source = Path::parse(from), target = Path::parse(to);
  auto there = co_await names_.stat(to, false, options_.timeout);
  // Symbolic links in the paths may hide that one is below the other; then the copy finds that out later.
  const bool inside = source.ok() && target.ok() && source->covers(*target);
  if (inside || (!in_snapshot_ && there.ok() && there->id == inode.id))
    co_return failed(from + " to " + to, into_itself());
  Status walked = co_await copy(std::move(from), std::move(to), std::move(inode), there.is(Code::not_found));
  if (!walked.ok()) files_.fail(walked.error());
  CO_RETURN_IF_ERROR(co_await files_.join());
  CO_RETURN_IF_ERROR(co_await writer_.finish());
  co_return entries_;
}

}  // namespace

Task<Result<std::uint64_t>> copy_tree(Env& env, RemoteNamespace& names, std::string from, Inode inode, std::string to,
                                      CopyTreeOptions options) {
  TreeCopy copy(env, names, std::move(options), snapshot_path_in(from, 0).has_value());
  co_return co_await copy.run(std::move(from), std::move(to), std::move(inode));
}

bool is_copy_into_itself(const Error& error) { return error.is(Reason::copy_into_itself); }

}  // namespace vnetfs::node
