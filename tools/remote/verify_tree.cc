#include "tools/remote/file_text.h"
#include "tools/remote/local_tree.h"
#include "tools/remote/parallel_transfers.h"
#include "tools/remote/tree_entries.h"

namespace vnetfs::remote {

namespace {

// How often a file is read again that was replaced meanwhile.
constexpr int kTries = 5;

class VerifyWalk {
 public:
  VerifyWalk(Remote& from, const std::string& path, Verified& seen)
      : from_(from), seen_(seen), entries_(from, path), transfers_(from.env) {}

  Task<Status> run(std::string path) {
    auto top = co_await from_.names.stat(path, false, from_.timeout);
    if (!top.ok()) co_return from_.failed(Attempt::read, path, top.error());
    auto walked = co_await entry(path, std::move(*top), 0);
    if (!walked.ok()) transfers_.fail(walked.error());
    // It was removed or renamed before all of it was listed.
    if (walked.ok() && entries_.missing()) transfers_.fail(from_.failed(Attempt::list, path, Error(Code::not_found)));
    co_return co_await transfers_.finish();
  }

 private:
  // False when verifying cannot go on. `depth`: of the entries below it.
  Task<Result<bool>> entry(std::string path, node::Inode inode, std::size_t depth);
  Task<Status> file(std::string path, std::uint64_t version);

  Remote& from_;
  Verified& seen_;
  TreeEntries entries_;
  ParallelTransfers transfers_;
};

Task<Result<bool>> VerifyWalk::entry(std::string path, node::Inode inode, std::size_t depth) {
  if (inode.type == node::FileType::regular) {
    auto verify = [this](std::string of, std::uint64_t version) { return file(std::move(of), version); };
    co_return co_await transfers_.add_sized(inode.size, verify, std::move(path), inode.version);
  }
  if (inode.type != node::FileType::directory) co_return true;
  while (true) {
    CO_ASSIGN_OR_RETURN(const TreeEntries::Entry* next, co_await entries_.peek(depth));
    if (!next) co_return true;
    TreeEntries::Entry each = entries_.take();
    CO_ASSIGN_OR_RETURN(bool goes_on, co_await entry(below(path, each.name), std::move(each.inode), depth + 1));
    if (!goes_on) co_return false;
  }
}

Task<Status> VerifyWalk::file(std::string path, std::uint64_t version) {
  for (int tries = 0; tries < kTries; ++tries) {
    auto read = co_await read_and_discard(from_, path, seen_.progress);
    const bool gone = read.is(Code::damaged) || read.is(Code::not_found);
    if (gone) {
      // Data is missing only if the file is still the same.
      auto now = co_await from_.names.stat(path, false, from_.timeout);
      if (now.is(Code::not_found)) co_return Status();
      if (!now.ok()) co_return from_.failed(Attempt::read, path, now.error());
      if (now->version != std::exchange(version, now->version)) continue;
    }
    ++seen_.checked;
    if (seen_.progress && read.ok()) seen_.progress->file(path, read->size);
    if (gone) seen_.damaged.push_back(path);
    if (read.is(Code::unreachable)) seen_.unreadable.push_back(path);
    if (!read.ok() && !gone && !read.is(Code::unreachable)) co_return from_.failed(Attempt::read, path, read.error());
    co_return Status();
  }
  seen_.unreadable.push_back(path);
  co_return Status();
}

}  // namespace

Task<Status> verify_tree(Remote& from, std::string path, Verified& seen) {
  VerifyWalk walk(from, path, seen);
  co_return co_await walk.run(std::move(path));
}

}  // namespace vnetfs::remote
