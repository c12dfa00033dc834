#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <set>

#include "node/model/schema/content_attributes.h"
#include "node/model/schema/object_names.h"
#include "tools/remote/file_text.h"
#include "tools/remote/hard_links.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/local_io.h"
#include "tools/remote/local_tree.h"
#include "tools/remote/parallel_transfers.h"
#include "tools/remote/special_file.h"
#include "tools/remote/tree_entries.h"

namespace vnetfs::remote {

namespace {

namespace fs = std::filesystem;
using node::FileType;

// Fetches one directory tree of the cluster.
class FetchWalk {
 public:
  FetchWalk(Remote& from, const std::string& path, bool resume, Transfer& done)
      : from_(from),
        resume_(resume),
        done_(done),
        // When resuming, most files are there already.
        entries_(from, path, resume ? TreeEntries::Content::no : TreeEntries::Content::yes),
        transfers_(from.env) {}

  Task<Status> run(std::string path, std::string target);

 private:
  // False when a transfer has failed. `depth`: of the entries in it.
  Task<Result<bool>> directory(std::string path, std::string target, node::Attributes attributes, std::size_t depth);
  Task<Result<bool>> entry(std::string source, std::string here, TreeEntries::Entry listed);
  Task<Status> file(std::string source, std::string here, node::Inode inode);
  Status write_small(const std::string& target, const node::Inode& inode, ByteView content);
  // Accessible only to its owner until the end.
  Status make_directory(const std::string& target);

  Remote& from_;
  const bool resume_;
  Transfer& done_;
  TreeEntries entries_;
  ParallelTransfers transfers_;
  HardLinks links_;
  std::set<std::string> omitted_;           // first names of files with several
  std::vector<TreeDirectory> directories_;  // parents first
};

Task<Status> FetchWalk::run(std::string path, std::string target) {
  CO_ASSIGN_OR_RETURN(node::Inode top, co_await from_.lookup(path));
  auto walked = co_await directory(path, std::move(target), top.attributes, 0);
  if (!walked.ok()) transfers_.fail(walked.error());
  // It was removed or renamed before all of it was listed.
  if (walked.ok() && entries_.missing()) transfers_.fail(from_.failed(Attempt::list, path, Error(Code::not_found)));
  CO_RETURN_IF_ERROR(co_await transfers_.join());
  for (const auto& link : links_.take())
    if (!omitted_.contains(link.existing))
      CO_RETURN_IF_ERROR(fetch_hard_link(from_.env.random(), link.existing, link.path));
  for (; !directories_.empty(); directories_.pop_back())
    CO_RETURN_IF_ERROR(set_attributes(directories_.back().path, directories_.back().attributes, done_.xattrs_left_out));
  co_return Status();
}

Status FetchWalk::make_directory(const std::string& target) {
  std::error_code error;
  if (fs::is_symlink(target, error))
    return Error(Code::exists, "cannot write to local directory " + target + ": it is a symbolic link");
  if (directories_.empty()) fs::create_directories(fs::path(target).parent_path(), error);
  if (::mkdir(target.c_str(), 0700) == 0) return Status();
  int why = errno;
  if (why == EEXIST && fs::is_directory(target, error)) return Status();
  return local_error(why, "create", "local directory " + target);
}

Task<Result<bool>> FetchWalk::directory(std::string path, std::string target, node::Attributes attributes,
                                        std::size_t depth) {
  CO_RETURN_IF_ERROR(make_directory(target));
  directories_.push_back({target, std::move(attributes)});
  ++done_.directories;
  while (true) {
    CO_ASSIGN_OR_RETURN(const TreeEntries::Entry* next, co_await entries_.peek(depth));
    if (!next) co_return true;
    TreeEntries::Entry each = entries_.take();
    if (each.name == node::kVersionsDirectory) continue;
    std::string source = below(path, each.name), here = below(target, each.name);
    CO_ASSIGN_OR_RETURN(bool goes_on, co_await entry(std::move(source), std::move(here), std::move(each)));
    if (!goes_on) co_return false;
  }
}

Status FetchWalk::write_small(const std::string& target, const node::Inode& inode, ByteView content) {
  ASSIGN_OR_RETURN(std::unique_ptr<FileSink> sink, FileSink::create(from_.env, target));
  RETURN_IF_ERROR(sink->write_whole(content));
  RETURN_IF_ERROR(sink->finish(done_.local_attributes(inode), done_.xattrs_left_out));
  if (done_.progress) done_.progress->moved(inode.size);
  done_.add_file(target, inode.size);
  return Status();
}

Task<Result<bool>> FetchWalk::entry(std::string source, std::string here, TreeEntries::Entry listed) {
  node::Inode& inode = listed.inode;
  if (inode.type == FileType::directory)
    co_return co_await directory(std::move(source), std::move(here), std::move(inode.attributes), listed.depth + 1);
  if (inode.type == FileType::symlink) {
    CO_RETURN_IF_ERROR(fetch_link(from_.env.random(), inode, here));
    co_return true;
  }
  if (node::is_special(inode.type)) {
    CO_RETURN_IF_ERROR(fetch_special(from_.env.random(), inode, here, done_));
    co_return true;
  }
  if (const Status plain = node::check_plaintext(inode); !plain.ok()) {
    CO_RETURN_IF_ERROR(done_.unreadable(from_.failed(Attempt::read, source, plain.error())));
    co_return true;
  }
  if (inode.links > 1 && links_.add(inode.id, here)) co_return true;
  struct stat about{};
  if (resume_ && ::lstat(here.c_str(), &about) == 0 && unchanged(inode, about, std::string())) {
    ++done_.skipped;
    co_return true;
  }
  if (listed.content && listed.content->size() == inode.size) {
    CO_RETURN_IF_ERROR(write_small(here, inode, *listed.content));
    co_return true;
  }
  co_return co_await transfers_.start_sized(inode.size, file(std::move(source), std::move(here), inode));
}

Task<Status> FetchWalk::file(std::string source, std::string here, node::Inode inode) {
  FetchParameters parameters{.resume = resume_ && inode.size > kInlineMax};
  const Status fetched = co_await fetch_file(from_, source, here, std::move(parameters), done_);
  if (fetched.ok()) co_return fetched;
  if (inode.links > 1) omitted_.insert(std::move(here));
  if (!fetched.is(Code::unreachable)) co_return from_.omit(fetched.error());
  // While the cluster responds, only the nodes with this file's data are down.
  CO_RETURN_IF_ERROR(co_await from_.lookup(std::move(source)));
  from_.omitted.add(fetched.error());
  co_return Status();
}

}  // namespace

Task<Status> fetch_tree(Remote& from, std::string path, std::string target, bool resume, Transfer& done) {
  FetchWalk walk(from, path, resume, done);
  co_return co_await walk.run(std::move(path), std::move(target));
}

}  // namespace vnetfs::remote
