#include "node/model/protocol/directory_address.h"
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
  VerifyWalk(Remote& from, std::string path, Verified& seen)
      : from_(from), seen_(seen), path_(std::move(path)), transfers_(from.env) {}

  Task<Status> run() {
    const std::string path = path_;
    CO_ASSIGN_OR_RETURN(node::Inode top, co_await from_.lookup(path, false));
    TreeEntries entries(from_, path);
    auto walked = co_await entry(entries, path, std::move(top), 0);
    if (!walked.ok()) transfers_.fail(walked.error());
    // It was removed or renamed before all of it was listed.
    if (walked.ok() && entries.missing()) transfers_.fail(from_.failed(Attempt::list, path, Error(Code::not_found)));
    co_return co_await transfers_.join();
  }

 private:
  // False when verifying cannot go on. `depth`: of the entries below it.
  Task<Result<bool>> entry(TreeEntries& entries, std::string address, node::Inode inode, std::size_t depth);
  Task<Status> file(std::string path, std::string address, std::uint64_t version);

  Remote& from_;
  Verified& seen_;
  std::string path_;  // of the current entry
  ParallelTransfers transfers_;
};

Task<Result<bool>> VerifyWalk::entry(TreeEntries& entries, std::string address, node::Inode inode, std::size_t depth) {
  if (inode.type == node::FileType::regular) {
    co_return co_await transfers_.start_sized(inode.size, file(path_, std::move(address), inode.version));
  }
  if (inode.type != node::FileType::directory) co_return true;
  const std::size_t length = path_.size();
  while (true) {
    CO_ASSIGN_OR_RETURN(const TreeEntries::Entry* next, co_await entries.peek(depth));
    if (!next) co_return true;
    TreeEntries::Entry each = entries.take();
    path_ = below(path_, each.name);
    const std::string at = node::address_below(address, inode.id, each.name);
    // The position in a listing is a path, too, so a new one begins where the addresses do.
    std::optional<TreeEntries> own;
    if (at != below(address, each.name)) own.emplace(from_, at);
    TreeEntries& listing = own ? *own : entries;
    const std::size_t next_depth = own ? 0 : depth + 1;
    CO_ASSIGN_OR_RETURN(bool goes_on, co_await entry(listing, at, std::move(each.inode), next_depth));
    if (!goes_on) co_return false;
    path_.resize(length);
  }
}

Task<Status> VerifyWalk::file(std::string path, std::string address, std::uint64_t version) {
  for (int tries = 0; tries < kTries; ++tries) {
    auto read = co_await read_and_discard(from_, address, seen_.progress);
    const bool gone = read.is(Code::damaged) || read.is(Code::not_found);
    if (gone) {
      // Data is missing only if the file is still the same.
      auto now = co_await from_.names.stat(address, false, from_.timeout);
      if (now.is(Code::not_found)) co_return Status();
      if (!now.ok() && !now.is(Code::damaged)) co_return from_.failed(Attempt::read, path, now.error());
      if (now.ok() && now->version != std::exchange(version, now->version)) continue;
    }
    const bool unavailable = read.is(Code::unreachable) || read.is(Code::io_error);
    if (!read.ok() && !gone && !unavailable) co_return from_.omit(from_.failed(Attempt::read, path, read.error()));
    ++seen_.checked;
    if (seen_.progress && read.ok()) seen_.progress->file(path, read->size);
    if (gone) seen_.damaged.push_back(path);
    if (unavailable) seen_.unreadable.push_back(path);
    co_return Status();
  }
  seen_.unreadable.push_back(path);
  co_return Status();
}

}  // namespace

Task<Status> verify_tree(Remote& from, std::string path, Verified& seen) {
  VerifyWalk walk(from, std::move(path), seen);
  co_return co_await walk.run();
}

}  // namespace vnetfs::remote
