#include "node/client/remote/copy_tree.h"

#include <algorithm>
#include <set>

#include "base/bounded_tasks.h"
#include "node/client/remote/hard_links.h"
#include "node/client/remote/readable_entries.h"
#include "node/client/remote/temporary_name.h"
#include "node/model/schema/content_attributes.h"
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
      : random_(env.random()),
        names_(names),
        options_(std::move(options)),
        in_snapshot_(in_snapshot),
        files_(env.loop(), options_.at_once) {}
  Task<Result<std::uint64_t>> run(std::string from, std::string to, Inode inode);

 private:
  struct Directory {
    std::string path;
    Attributes attributes;
    std::vector<std::string> xattrs_gone;
    bool fresh = false;
  };
  // `fresh`: the directory of the target was created by this copy.
  Task<Status> copy(std::string from, std::string to, Inode inode, bool fresh);
  Task<Status> copy_directory(std::string from, std::string to, Inode inode);
  Task<Status> copy_file(std::string from, std::string to, Inode inode, bool fresh);
  Task<Result<Inode>> make(std::string from, std::string to, const Inode& inode);
  // Where to create a file: at `to`, or beside a file there that cannot be overwritten, so that a failure leaves it.
  Task<Result<std::string>> staging_path(std::string to, bool regular);
  Task<Status> move_into_place(std::string staged, std::string to);
  Task<Status> set_attributes(std::string path, Attributes attributes, std::vector<std::string> xattrs_gone);
  Task<Status> finish();
  Error failed(const std::string& paths, const Error& error) const {
    return options_.explain ? options_.explain(paths, error) : error;
  }

  Random& random_;
  RemoteNamespace& names_;
  const CopyTreeOptions options_;
  const bool in_snapshot_;
  std::optional<Id> top_;  // the first directory of the target
  std::uint64_t entries_ = 0;
  HardLinks<Id> links_;
  std::set<std::string> omitted_;       // first names of files with several
  std::vector<Directory> directories_;  // their times are set when nothing changes in them any more
  BoundedTasks files_;
};

Task<Status> TreeCopy::set_attributes(std::string path, Attributes attributes, std::vector<std::string> xattrs_gone) {
  AttributeChange change;
  change.mode = attributes.mode;
  change.uid = attributes.uid;
  change.gid = attributes.gid;
  change.accessed = attributes.accessed;
  change.modified = attributes.modified;
  change.xattrs = std::move(attributes.xattrs);
  change.xattrs_gone = std::move(xattrs_gone);
  auto set = co_await names_.set(path, false, std::move(change), options_.timeout);
  if (!set.ok()) co_return failed(path, set.error());
  co_return Status();
}

Task<Result<std::string>> TreeCopy::staging_path(std::string to, bool regular) {
  auto there = co_await names_.stat(to, false, options_.timeout);
  if (there.is(Code::not_found) || there.is(Code::permission_denied)) co_return to;
  if (there.ok() && there->type == FileType::directory) there = Error(Code::is_directory);
  if (!there.ok()) co_return failed(to, there.error());
  if (regular && there->type == FileType::regular) co_return to;
  co_return temporary_beside(random_, to);
}

Task<Status> TreeCopy::move_into_place(std::string staged, std::string to) {
  if (staged == to) co_return Status();
  Status moved = co_await names_.rename_temporary(staged, to, options_.timeout);
  if (!moved.ok()) co_return failed(to, moved.error());
  co_return Status();
}

Task<Result<Inode>> TreeCopy::make(std::string from, std::string to, const Inode& inode) {
  if (inode.type == FileType::regular) {
    op::Copy how{.to = std::move(to), .archive = options_.archive};
    co_return co_await names_.copy(std::move(from), std::move(how), names_.change(options_.timeout));
  }
  if (inode.type == FileType::symlink)
    co_return co_await names_.make_symlink(inode.target, to, inode.attributes, options_.timeout);
  if (!options_.archive) co_return Error(Code::invalid_argument, from + " is a special file, which cannot be copied");
  co_return co_await names_.make_special(to, inode.type, inode.device, inode.attributes, options_.timeout);
}

Task<Status> TreeCopy::copy_file(std::string from, std::string to, Inode inode, bool fresh) {
  const bool regular = inode.type == FileType::regular;
  Result<std::string> staged = to;
  if (!fresh) staged = co_await staging_path(to, regular);
  if (!staged.ok()) co_return staged.error();
  auto made = co_await make(from, *staged, inode);
  if (!made.ok()) {
    --entries_;
    if (inode.links > 1) omitted_.insert(to);
    co_return options_.omit(failed(from + " to " + to, made.error()));
  }
  CO_RETURN_IF_ERROR(co_await move_into_place(*staged, to));
  if (!regular || !options_.archive || has_attributes_of(made->attributes, inode.attributes)) co_return Status();
  // They were copied together with the content, which may be a newer one.
  std::erase_if(inode.attributes.xattrs, describes_content);
  std::vector<std::string> gone = acls_to_remove(made->attributes, inode.attributes);
  co_return co_await set_attributes(std::move(to), std::move(inode.attributes), std::move(gone));
}

Task<Status> TreeCopy::copy_directory(std::string from, std::string to, Inode inode) {
  auto made = co_await names_.make_directory(to, false, inode.attributes, options_.timeout);
  // Without the right to add versions, only the current ones are copied.
  if (top_ && made.is(Code::permission_denied) && to.ends_with("/" + std::string(kVersionsDirectory)))
    co_return Status();
  const bool fresh = made.ok();
  if (made.is(Code::exists)) made = co_await names_.stat(to, !top_, options_.timeout);
  if (made.ok() && made->type != FileType::directory) made = Error(Code::exists, "it is not a directory");
  if (!made.ok()) co_return failed(from + " to " + to, made.error());
  if (!top_) top_ = made->id;
  if (!in_snapshot_ && (inode.id == *top_ || inode.id == made->id)) co_return failed(from + " to " + to, into_itself());
  // A schedule would spend the snapshots of the cluster on each copy. The settings of the root are the defaults.
  if (inode.settings) inode.settings->snapshots.clear();
  if (options_.archive && fresh && inode.settings && !inode.settings->empty() && inode.id != kRootDirectory) {
    auto set = co_await names_.change_settings(to, SettingsChange::of(*inode.settings), options_.timeout);
    if (!set.ok()) CO_RETURN_IF_ERROR(options_.omit(failed(to, set.error())));
  }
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
  std::vector<std::string> gone = acls_to_remove(made->attributes, inode.attributes);
  directories_.push_back(Directory{child_path(to, "."), std::move(inode.attributes), std::move(gone), fresh});
  co_return Status();
}

Task<Status> TreeCopy::copy(std::string from, std::string to, Inode inode, bool fresh) {
  ++entries_;
  if (inode.type == FileType::directory)
    co_return co_await copy_directory(std::move(from), std::move(to), std::move(inode));
  if (options_.archive && inode.links > 1 && links_.add(inode.id, to)) co_return Status();
  const bool begun = co_await files_.start(copy_file(std::move(from), std::move(to), std::move(inode), fresh));
  if (!begun) co_return Code::cancelled;  // run() returns the error of the transfer that has failed
  co_return Status();
}

Task<Status> TreeCopy::finish() {
  const std::vector<HardLinks<Id>::Link> links = links_.take();
  for (const HardLinks<Id>::Link& link : links) {
    if (omitted_.contains(link.existing)) continue;
    CO_ASSIGN_OR_RETURN(const std::string staged, co_await staging_path(link.path, false));
    auto linked = co_await names_.link_or_copy(link.existing, staged, options_.timeout);
    if (!linked.ok()) co_return failed(link.existing + " to " + link.path, linked.error());
    CO_RETURN_IF_ERROR(co_await move_into_place(staged, link.path));
  }
  for (Directory& directory : directories_) {
    const Status set = co_await set_attributes(std::move(directory.path), std::move(directory.attributes),
                                               std::move(directory.xattrs_gone));
    // A key that may only create leaves directories as it has created them.
    if (!directory.fresh || !set.is(Code::permission_denied)) CO_RETURN_IF_ERROR(set);
  }
  co_return Status();
}

Task<Result<std::uint64_t>> TreeCopy::run(std::string from, std::string to, Inode inode) {
  auto source = Path::parse(from), target = Path::parse(to);
  auto there = co_await names_.stat(to, false, options_.timeout);
  // Symbolic links in the paths may hide that one is below the other; then the copy finds that out later.
  const bool inside = source.ok() && target.ok() && source->covers(*target);
  if (inside || (!in_snapshot_ && there.ok() && there->id == inode.id))
    co_return failed(from + " to " + to, into_itself());
  Status walked = co_await copy(std::move(from), std::move(to), std::move(inode), there.is(Code::not_found));
  if (!walked.ok()) files_.fail(walked.error());
  CO_RETURN_IF_ERROR(co_await files_.join());
  CO_RETURN_IF_ERROR(co_await finish());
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
