#include "tools/remote/apply_policy.h"

#include "base/bounded_tasks.h"
#include "node/model/access/tenant_names.h"
#include "node/model/protocol/directory_address.h"
#include "node/model/protocol/refer_time.h"
#include "tools/remote/file_text.h"
#include "tools/remote/local_tree.h"
#include "tools/remote/tree_entries.h"

namespace vnetfs::remote {

namespace {

constexpr std::size_t kAppliedAtOnce = 16;
// A directory that is created during a walk may get the old salt, so walks are repeated.
constexpr int kDirectoryWalksMax = 8;
// Changing a reference takes about so many times as long as adding one.
constexpr int kRewriteCost = 4;

// One walk, for either the settings of the directories, or the chunks of regular files and the tenant of every entry.
class PolicyWalk {
 public:
  PolicyWalk(Remote& at, node::FileType type, AppliedPolicy& applied, const OnPolicyProgress& on_progress)
      : at_(at), type_(type), applied_(applied), on_progress_(on_progress), tasks_(at.env.loop(), kAppliedAtOnce) {}

  Task<Status> run(std::string path, const node::Inode& top) {
    TreeEntries entries(at_, path);
    path_ = path;
    const std::string name = path.substr(0, path.find_last_not_of('/') + 1);
    if (!name.empty() && needs_other_tenant(top)) co_await tasks_.start(change(path, name, top));
    const Status walked = co_await visit(entries, path, top.id, 0);
    if (!walked.ok()) tasks_.fail(walked.error());
    if (walked.ok() && entries.missing()) tasks_.fail(at_.failed(Attempt::list, path, Error(Code::not_found)));
    co_return co_await tasks_.join();
  }

 private:
  bool needs_other_tenant(const node::Inode& current) const {
    return type_ == node::FileType::regular && current.tenant != node::tenant_tag(node::tenant_of_path(path_));
  }
  // Removes the storage settings of a directory, and gives it the salt of the top one.
  node::AttributeChange difference(const node::Inode& directory) const;
  Task<Status> visit(TreeEntries& entries, std::string address, Id directory, std::size_t depth);
  Task<Status> change(std::string path, std::string address, node::Inode inode);

  Remote& at_;
  const node::FileType type_;
  AppliedPolicy& applied_;
  const OnPolicyProgress& on_progress_;
  std::string path_;  // of the current entry
  BoundedTasks tasks_;
};

node::AttributeChange PolicyWalk::difference(const node::Inode& directory) const {
  node::AttributeChange result;
  if (directory.settings)
    result.settings = node::SettingsChange::between(*directory.settings, directory.settings->without_storage());
  if (directory.salt != applied_.policy.salt) result.salt = applied_.policy.salt;
  return result;
}

Task<Status> PolicyWalk::visit(TreeEntries& entries, std::string address, Id directory, std::size_t depth) {
  const std::size_t length = path_.size();
  while (tasks_.ok()) {
    CO_ASSIGN_OR_RETURN(const TreeEntries::Entry* next, co_await entries.peek(depth));
    if (!next) break;
    const TreeEntries::Entry entry = entries.take();
    const node::Inode& inode = entry.inode;
    path_ = below(path_.substr(0, length), entry.name);
    const std::string at = node::address_below(address, directory, entry.name);
    const bool is_directory = inode.type == node::FileType::directory;
    const bool due = is_directory ? !difference(inode).empty() : inode.manifest.has_value();
    if ((due && inode.type == type_) || needs_other_tenant(inode)) co_await tasks_.start(change(path_, at, inode));
    if (!is_directory) continue;
    // The position in a listing is a path, too, so a new one begins where the addresses do.
    std::optional<TreeEntries> own;
    if (at != below(address, entry.name)) own.emplace(at_, at);
    TreeEntries& listing = own ? *own : entries;
    const std::size_t next_depth = own ? 0 : depth + 1;
    CO_RETURN_IF_ERROR(co_await visit(listing, at, inode.id, next_depth));
  }
  co_return Status();
}

Task<Status> PolicyWalk::change(std::string path, std::string address, node::Inode inode) {
  node::FileChange request(std::move(address), node::op::ApplyPolicy(), at_.names.change(at_.timeout));
  if (inode.manifest) request.options.timeout += kRewriteCost * node::time_to_refer(*inode.manifest);
  if (type_ == node::FileType::directory) {
    auto& set = request.operation.emplace<node::op::SetAttributes>();
    set.attributes = difference(inode);
    set.follow = false;
  }
  const auto changed = co_await at_.files.apply(std::move(request));
  // It was removed or replaced since it was listed.
  if (changed.is(Code::not_found) || changed.is(Code::not_directory)) co_return Status();
  if (!changed.ok()) co_return at_.omit(at_.failed(Attempt::change, path, changed.error()));
  if (const std::optional<node::PolicyProgress>& file = changed->applied) {
    applied_.files += file->chunks > 0 ? 1 : 0;
    applied_.chunks += file->chunks;
    applied_.converting += file->converting;
    applied_.shared += file->shared;
    applied_.lost += file->lost;
  } else {
    ++applied_.directories;
  }
  if (on_progress_) on_progress_(applied_);
  co_return Status();
}

}  // namespace

Task<Result<AppliedPolicy>> apply_policy(Remote& at, std::string path) {
  return apply_policy(at, std::move(path), nullptr);
}

Task<Result<AppliedPolicy>> apply_policy(Remote& at, std::string path, OnPolicyProgress on_progress) {
  CO_ASSIGN_OR_RETURN(const node::Inode top, co_await at.lookup(path));
  if (top.type != node::FileType::directory)
    co_return Error(Code::not_directory, printable(path) + " is not a directory; only directories have policies");
  AppliedPolicy applied;
  applied.policy = top.policy.value_or(node::FilePolicy());
  applied.policy.salt = top.salt.value_or(0);
  // Directories come first: a file that the last walk does not list is stored with the new policy.
  for (int walks = 0; walks < kDirectoryWalksMax; ++walks) {
    const std::uint64_t before = applied.directories;
    PolicyWalk directories(at, node::FileType::directory, applied, on_progress);
    CO_RETURN_IF_ERROR(co_await directories.run(path, top));
    if (applied.directories != before) continue;
    PolicyWalk files(at, node::FileType::regular, applied, on_progress);
    CO_RETURN_IF_ERROR(co_await files.run(path, top));
    co_return applied;
  }
  co_return Error(Code::busy,
                  "directories with other policies keep appearing below " + printable(path) + "; try again");
}

}  // namespace vnetfs::remote
