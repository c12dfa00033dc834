#include "tools/remote/copy_tree.h"

#include <algorithm>

#include "node/client/remote/directory_cursor.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/path.h"
#include "node/model/schema/posix_acl.h"
#include "node/model/schema/snapshot.h"
#include "tools/remote/file_text.h"
#include "tools/remote/hard_links.h"
#include "tools/remote/parallel_transfers.h"

namespace vnetfs::remote {

namespace {

// Access control lists that the target had before must not grant more than the source does.
std::vector<std::string> acls_to_remove(const node::Attributes& target, const node::Attributes& source) {
  std::vector<std::string> names;
  for (const node::Xattr& xattr : target.xattrs)
    if (node::is_acl_name(xattr.name) && std::ranges::count(source.xattrs, xattr.name, &node::Xattr::name) == 0)
      names.push_back(xattr.name);
  return names;
}

class TreeCopy {
 public:
  // `in_snapshot`: the source cannot contain the target, although it may contain a directory with its id.
  TreeCopy(Remote& at, bool in_snapshot) : at_(at), in_snapshot_(in_snapshot), files_(at.env) {}
  Task<Result<std::uint64_t>> run(std::string from, std::string to, node::Inode inode);

 private:
  struct Directory {
    std::string path;
    node::Attributes attributes;
    std::vector<std::string> xattrs_gone;
  };
  // `fresh`: the directory of the target was created by this copy.
  Task<Status> copy(std::string from, std::string to, node::Inode inode, bool fresh);
  Task<Status> copy_directory(std::string from, std::string to, node::Inode inode);
  Task<Status> copy_file(std::string from, std::string to, node::Inode inode, bool fresh);
  Task<Result<node::Inode>> make(std::string from, std::string to, const node::Inode& inode);
  // Removes what is at the path, unless it is a regular file and may stay.
  Task<Status> make_room(std::string to, bool regular_stays);
  Task<Status> set_attributes(std::string path, node::Attributes attributes, std::vector<std::string> xattrs_gone);
  Task<Status> finish();

  Remote& at_;
  const bool in_snapshot_;
  std::optional<Id> top_;  // the first directory of the target
  std::uint64_t entries_ = 0;
  HardLinks<Id> links_;
  std::vector<Directory> directories_;  // their times are set when nothing changes in them any more
  ParallelTransfers files_;
};

Task<Status> TreeCopy::set_attributes(std::string path, node::Attributes attributes,
                                      std::vector<std::string> xattrs_gone) {
  node::AttributeChange change;
  change.mode = attributes.mode;
  change.uid = attributes.uid;
  change.gid = attributes.gid;
  change.accessed = attributes.accessed;
  change.modified = attributes.modified;
  change.xattrs = std::move(attributes.xattrs);
  change.xattrs_gone = std::move(xattrs_gone);
  auto set = co_await at_.names.set(path, false, std::move(change), at_.timeout);
  if (!set.ok()) co_return at_.failed(Attempt::change, path, set.error());
  co_return Status();
}

Task<Status> TreeCopy::make_room(std::string to, bool regular_stays) {
  auto there = co_await at_.names.stat(to, false, at_.timeout);
  if (there.is(Code::not_found)) co_return Status();
  if (!there.ok()) co_return at_.failed(Attempt::read, to, there.error());
  // Another name of the file may be one that is to get other content.
  if (regular_stays && there->type == node::FileType::regular && there->links == 1) co_return Status();
  Status removed = co_await at_.names.remove(to, node::RemoveWhat::file, at_.timeout);
  if (!removed.ok()) co_return at_.failed(Attempt::store, to, removed.error());
  co_return Status();
}

Task<Result<node::Inode>> TreeCopy::make(std::string from, std::string to, const node::Inode& inode) {
  if (inode.type == node::FileType::regular) co_return co_await at_.names.copy(from, to, at_.timeout);
  if (inode.type == node::FileType::symlink)
    co_return co_await at_.names.make_symlink(inode.target, to, inode.attributes, at_.timeout);
  co_return co_await at_.names.make_special(to, inode.type, inode.device, inode.attributes, at_.timeout);
}

Task<Status> TreeCopy::copy_file(std::string from, std::string to, node::Inode inode, bool fresh) {
  const bool regular = inode.type == node::FileType::regular;
  if (!fresh) CO_RETURN_IF_ERROR(co_await make_room(to, regular));
  auto made = co_await make(from, to, inode);
  if (!made.ok()) co_return at_.failed(Attempt::copy, from + " to " + to, made.error());
  if (!regular) co_return Status();
  // They were copied together with the content, which may be a newer one.
  std::erase_if(inode.attributes.xattrs, node::describes_content);
  std::vector<std::string> gone = acls_to_remove(made->attributes, inode.attributes);
  co_return co_await set_attributes(std::move(to), std::move(inode.attributes), std::move(gone));
}

Task<Status> TreeCopy::copy_directory(std::string from, std::string to, node::Inode inode) {
  auto made = co_await at_.names.make_directory(to, false, inode.attributes, at_.timeout);
  const bool fresh = made.ok();
  if (made.is(Code::exists)) made = co_await at_.names.stat(to, !top_, at_.timeout);
  if (made.ok() && made->type != node::FileType::directory) made = Error(Code::exists, "it is not a directory");
  if (!made.ok()) co_return at_.failed(Attempt::create, to, made.error());
  if (!top_) top_ = made->id;
  if (!in_snapshot_ && (inode.id == *top_ || inode.id == made->id))
    co_return Error(Code::invalid_argument, "cannot copy " + printable(from) + " into itself");
  if (fresh && inode.policy && inode.policy != made->policy) {
    node::AttributeChange change;
    change.policy = inode.policy;
    auto set = co_await at_.names.set(to, false, std::move(change), at_.timeout);
    if (!set.ok()) co_return at_.failed(Attempt::change, to, set.error());
  }
  node::DirectoryCursor cursor(at_.names, from, at_.timeout);
  while (cursor.more()) {
    auto page = co_await cursor.next();
    if (!page.ok()) co_return at_.failed(Attempt::list, from, page.error());
    for (node::ListedInode& entry : *page)
      CO_RETURN_IF_ERROR(co_await copy(below(from, entry.name), below(to, entry.name), std::move(entry.inode), fresh));
  }
  std::vector<std::string> gone = acls_to_remove(made->attributes, inode.attributes);
  directories_.push_back(Directory{below(to, "."), std::move(inode.attributes), std::move(gone)});
  co_return Status();
}

Task<Status> TreeCopy::copy(std::string from, std::string to, node::Inode inode, bool fresh) {
  ++entries_;
  if (inode.type == node::FileType::directory)
    co_return co_await copy_directory(std::move(from), std::move(to), std::move(inode));
  if (inode.links > 1 && links_.add(inode.id, to)) co_return Status();
  const bool begun = co_await files_.start(copy_file(std::move(from), std::move(to), std::move(inode), fresh));
  if (!begun) co_return Code::cancelled;  // run() returns the error of the transfer that has failed
  co_return Status();
}

Task<Status> TreeCopy::finish() {
  const std::vector<HardLinks<Id>::Link> links = links_.take();
  for (const HardLinks<Id>::Link& link : links) {
    CO_RETURN_IF_ERROR(co_await make_room(link.path, false));
    auto linked = co_await at_.names.link(link.existing, link.path, at_.timeout);
    if (!linked.ok()) co_return at_.failed(Attempt::link, link.existing + " to " + link.path, linked.error());
  }
  for (Directory& directory : directories_)
    CO_RETURN_IF_ERROR(co_await set_attributes(std::move(directory.path), std::move(directory.attributes),
                                               std::move(directory.xattrs_gone)));
  co_return Status();
}

Task<Result<std::uint64_t>> TreeCopy::run(std::string from, std::string to, node::Inode inode) {
  Status walked = co_await copy(std::move(from), std::move(to), std::move(inode), false);
  if (!walked.ok()) files_.fail(walked.error());
  CO_RETURN_IF_ERROR(co_await files_.join());
  CO_RETURN_IF_ERROR(co_await finish());
  co_return entries_;
}

}  // namespace

Task<Result<std::uint64_t>> copy_tree(Remote& at, std::string from, std::string to) {
  auto inode = co_await at.names.stat(from, false, at.timeout);
  if (!inode.ok()) co_return at.failed(Attempt::copy, from, inode.error());
  const bool in_snapshot = node::snapshot_path_in(from, 0).has_value();
  auto source = node::Path::parse(from), target = node::Path::parse(to);
  auto there = co_await at.names.stat(to, false, at.timeout);
  // Symbolic links in the paths may hide that one is below the other; then the copy finds that out later.
  const bool inside = source.ok() && target.ok() && source->covers(*target);
  if (inside || (!in_snapshot && there.ok() && there->id == inode->id))
    co_return Error(Code::invalid_argument, "cannot copy " + printable(from) + " into itself");
  TreeCopy copy(at, in_snapshot);
  co_return co_await copy.run(std::move(from), std::move(to), std::move(*inode));
}

}  // namespace vnetfs::remote
