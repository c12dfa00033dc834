#include "tools/backup/restore.h"

#include <map>
#include <utility>
#include <vector>

#include "node/model/protocol/directory_address.h"
#include "node/model/schema/snapshot.h"
#include "tools/backup/entry_reader.h"
#include "tools/backup/file_restorer.h"
#include "tools/backup/policies.h"
#include "tools/remote/file_text.h"
#include "tools/remote/parallel_transfers.h"

namespace vnetfs::backup {

namespace {

constexpr std::size_t kFilesInRequest = 256, kBytesInRequest = 512 * kKiB, kBytesPerFile = 256;
// Hard links and attributes of directories wait for the files before them.
constexpr std::size_t kPostponedMax = 4096;

std::size_t request_bytes(const FileToRestore& file) {
  std::size_t bytes = kBytesPerFile + file.path.size() + file.entry.inode.size;
  for (const node::Xattr& xattr : file.entry.inode.attributes.xattrs)
    bytes += 8 + xattr.name.size() + xattr.value.size();
  return bytes;
}

class TreeRestorer {
 public:
  TreeRestorer(remote::Remote& to, const Repository& repository, RestoreOptions options, remote::Progress& progress,
               Restored& restored)
      : to_(to),
        options_(std::move(options)),
        restored_(restored),
        files_(to, repository, options_.existing, progress, restored),
        transfers_(to.env) {}

  Task<Status> run(EntryReader& entries);

 private:
  struct Directory {
    std::string path;  // or its address, if that is too long
    Id id;
    node::Attributes attributes;
    bool existed = false;
    bool failed = false;  // nothing is restored in it
  };

  Task<Status> walk(EntryReader& entries);
  Task<Status> prepare_target(const Entry& entry);
  Task<Status> add(std::string path, Entry entry);
  Task<Status> make_directory(Directory& directory, const node::Inode& inode);
  Task<Status> set_attributes(Directory directory);
  Task<Status> send_small_files();
  // Leaves all directories but the first `depth`.
  void leave_directories(std::size_t depth);
  Task<Status> finish_postponed();
  Task<Status> set_policies();
  Task<Status> start(Task<Status> task);

  remote::Remote& to_;
  const RestoreOptions options_;
  Restored& restored_;
  FileRestorer files_;
  std::vector<Directory> open_;  // the path of the current entry
  std::vector<Directory> left_;  // their attributes are not set yet
  std::vector<FileToRestore> small_files_, links_;
  std::size_t small_bytes_ = 0;
  std::map<Id, std::string> first_names_;              // of files that have several
  std::map<std::string, DirectoryPolicies> policies_;  // by path in the cluster
  remote::ParallelTransfers transfers_;
};

Task<Status> TreeRestorer::start(Task<Status> task) {
  const bool started = co_await transfers_.start(std::move(task));
  if (started) co_return Status();
  co_return co_await transfers_.join();
}

Task<Status> TreeRestorer::run(EntryReader& entries) {
  const Status walked = co_await walk(entries);
  // What precedes a damaged page is completed.
  if (!walked.ok() && !walked.is(Code::damaged)) transfers_.fail(walked.error());
  leave_directories(0);
  CO_RETURN_IF_ERROR(co_await finish_postponed());
  CO_RETURN_IF_ERROR(co_await set_policies());
  co_return walked;
}

// Last, since a quota may be below what its directory contains, and a schedule should not keep half of a tree.
Task<Status> TreeRestorer::set_policies() {
  for (const auto& directory : policies_)
    CO_RETURN_IF_ERROR(co_await start(restore_policies(to_, directory.first, directory.second, restored_.problems)));
  co_return co_await transfers_.join();
}

Task<Status> TreeRestorer::walk(EntryReader& entries) {
  std::optional<std::uint32_t> top;  // the depth of the part, when it has been found
  while (true) {
    CO_ASSIGN_OR_RETURN(std::optional<EntryReader::Found> found, entries.next());
    if (!found || (top && found->entry.depth <= *top)) break;
    if (!top && found->path != options_.part) continue;
    if (!top) {
      top = found->entry.depth;
      CO_RETURN_IF_ERROR(co_await prepare_target(found->entry));
    }
    leave_directories(found->entry.depth - *top);
    std::string path = options_.target;
    if (!open_.empty()) path = node::address_below(open_.back().path, open_.back().id, found->entry.name);
    const auto policies = entries.summary().policies.find(found->path);
    const bool directory = found->entry.inode.type == node::FileType::directory;
    CO_RETURN_IF_ERROR(co_await add(std::move(path), std::move(found->entry)));
    if (directory && !open_.back().failed && policies != entries.summary().policies.end())
      policies_[open_.back().path] = policies->second;
    if (left_.size() + links_.size() >= kPostponedMax) CO_RETURN_IF_ERROR(co_await finish_postponed());
  }
  if (top) co_return Status();
  const std::string source = path_below(entries.summary().path, options_.part);
  co_return Error(Code::not_found, "the backup does not contain " + remote::printable(source));
}

Task<Status> TreeRestorer::prepare_target(const Entry& entry) {
  const std::string& path = options_.target;
  auto there = co_await to_.names.stat(path, false, to_.timeout);
  if (there.is(Code::not_found)) {
    const std::string parent = remote::parent_of(path);
    if (parent == "/") co_return Status();
    node::Attributes attributes = entry.inode.attributes;
    attributes.mode = 0755;
    attributes.accessed = attributes.modified = 0;
    attributes.xattrs.clear();
    there = co_await to_.names.make_directory(parent, true, std::move(attributes), to_.timeout);
    if (!there.ok()) co_return to_.failed(remote::Attempt::create, parent, there.error());
    co_return Status();
  }
  if (!there.ok()) co_return to_.failed(remote::Attempt::read, path, there.error());
  const bool directory = there->type == node::FileType::directory;
  const std::string prefix = "cannot restore to " + remote::printable(path);
  if (directory && entry.inode.type != node::FileType::directory)
    co_return to_.with_hint(Error(Code::exists, prefix + ": it is a directory"), "give the file's full path");
  if (!directory && entry.inode.type == node::FileType::directory)
    co_return Error(Code::exists, prefix + ": it is not a directory");
  if (options_.existing != Existing::refuse) co_return Status();
  if (directory) {
    auto listing = co_await to_.names.list(path, std::string(), 1, to_.timeout);
    if (!listing.ok()) co_return to_.failed(remote::Attempt::list, path, listing.error());
    if (listing->entries.empty()) co_return Status();
  }
  co_return to_.with_hint(Error(Code::exists, prefix + (directory ? ": it is not empty" : ": it exists")),
                          "choose another path, keep existing files with --resume, or replace them with --overwrite");
}

Task<Status> TreeRestorer::add(std::string path, Entry entry) {
  const bool skipped = !open_.empty() && open_.back().failed;
  if (entry.inode.type == node::FileType::directory) {
    Directory directory{.path = std::move(path), .attributes = entry.inode.attributes};
    Status made;
    if (!skipped) made = co_await make_directory(directory, entry.inode);
    if (!made.ok()) CO_RETURN_IF_ERROR(files_.failed(directory.path, made.error()));
    directory.failed = skipped || !made.ok();
    open_.push_back(std::move(directory));
    co_return Status();
  }
  if (skipped) co_return Status();
  FileToRestore file{.path = std::move(path), .entry = std::move(entry)};
  file.may_exist = open_.empty() || open_.back().existed;
  const node::Inode& inode = file.entry.inode;
  if (inode.links > 1) {
    const auto [first, fresh] = first_names_.emplace(inode.id, file.path);
    if (!fresh) {
      file.same_as = first->second;
      links_.push_back(std::move(file));
      co_return Status();
    }
  }
  if (!file.may_exist && inode.type == node::FileType::regular && (inode.size == 0 || file.entry.small())) {
    small_bytes_ += request_bytes(file);
    small_files_.push_back(std::move(file));
    if (small_files_.size() < kFilesInRequest && small_bytes_ < kBytesInRequest) co_return Status();
    co_return co_await send_small_files();
  }
  co_return co_await start(files_.restore(std::move(file)));
}

// An existing link to a directory is not accepted: nothing is written outside the target.
Task<Status> TreeRestorer::make_directory(Directory& directory, const node::Inode& inode) {
  // Creating a directory in this one would take a snapshot.
  if (!open_.empty() && directory.path.ends_with("/" + std::string(node::kSnapshotsName)))
    co_return Error(Code::invalid_path, "its name is reserved; restore it under another one with --only");
  Result<node::Inode> made = Code::not_found;
  if (open_.empty() || open_.back().existed) made = co_await to_.names.stat(directory.path, false, to_.timeout);
  directory.existed = made.ok();
  if (made.is(Code::not_found))
    made = co_await to_.names.make_directory(directory.path, false, inode.attributes, to_.timeout);
  if (!made.ok()) co_return made.error();
  if (made->type != node::FileType::directory)
    co_return Error(Code::not_directory, "it exists and is not a directory, so nothing was restored below it");
  directory.id = made->id;
  ++restored_.directories;
  // Before its files are stored.
  node::AttributeChange change;
  change.policy = inode.policy.value_or(node::FilePolicy());
  if (change.policy == made->policy.value_or(node::FilePolicy())) co_return Status();
  auto set = co_await to_.names.set(directory.path, false, std::move(change), to_.timeout);
  if (set.ok()) co_return Status();
  if (set.is(Code::cancelled) || code_info(set.error().code()).retry_may_help) co_return set.error();
  restored_.problems.add(directory.path, remote::about("cannot set its policy", set.error()));
  co_return Status();
}

Task<Status> TreeRestorer::set_attributes(Directory directory) {
  node::AttributeChange change;
  change.mode = directory.attributes.mode;
  change.uid = directory.attributes.uid;
  change.gid = directory.attributes.gid;
  change.accessed = directory.attributes.accessed;
  change.modified = directory.attributes.modified;
  if (directory.existed) change.xattrs = std::move(directory.attributes.xattrs);
  auto set = co_await to_.names.set(directory.path, false, std::move(change), to_.timeout);
  if (!set.ok()) co_return files_.failed(directory.path, set.error());
  co_return Status();
}

Task<Status> TreeRestorer::send_small_files() {
  small_bytes_ = 0;
  if (small_files_.empty()) co_return Status();
  co_return co_await start(files_.restore_small(std::exchange(small_files_, std::vector<FileToRestore>())));
}

void TreeRestorer::leave_directories(std::size_t depth) {
  for (; open_.size() > depth; open_.pop_back())
    if (!open_.back().failed) left_.push_back(std::move(open_.back()));
}

// In this order, since a link needs its file, and each new entry changes the time of its directory.
Task<Status> TreeRestorer::finish_postponed() {
  CO_RETURN_IF_ERROR(co_await send_small_files());
  CO_RETURN_IF_ERROR(co_await transfers_.join());
  for (FileToRestore& file : links_) CO_RETURN_IF_ERROR(co_await start(files_.restore(std::move(file))));
  links_.clear();
  CO_RETURN_IF_ERROR(co_await transfers_.join());
  for (Directory& directory : left_) CO_RETURN_IF_ERROR(co_await start(set_attributes(std::move(directory))));
  left_.clear();
  co_return co_await transfers_.join();
}

}  // namespace

Task<Status> restore_backup(remote::Remote& to, const Repository& repository, const Summary& summary,
                            RestoreOptions options, remote::Progress& progress, Restored& restored) {
  EntryReader entries(repository, summary);
  TreeRestorer restorer(to, repository, std::move(options), progress, restored);
  co_return co_await restorer.run(entries);
}

}  // namespace vnetfs::backup
