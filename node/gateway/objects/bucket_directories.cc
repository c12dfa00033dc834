#include "node/gateway/objects/bucket_directories.h"

#include <algorithm>

#include "node/gateway/objects/object_path.h"
#include "node/model/access/unfinished_uploads.h"

namespace vnetfs::gateway {

namespace {

// A page has room for so many directories with each file.
constexpr std::uint32_t kEntriesForFile = 4;
// Limits the entries of directories that were read ahead and have not been asked for.
constexpr std::size_t kEntriesAheadMax = 4 * node::TreeQuery::kEntriesMax;

}  // namespace

Status BucketReader::count_read() {
  if (reads_left_ == 0) return Error(Code::busy, "the listing has to read too many directories; ask for fewer keys");
  --reads_left_;
  return Status();
}

node::TreeQuery BucketReader::query_for(const std::string& directory, std::string after, std::uint32_t max) const {
  node::TreeQuery query;
  query.after.push_back(std::move(after));
  query.below = reads_ahead_left_ > 0 ? ahead_.below : node::Below::nothing;
  query.files_max = max;
  query.passes_silent = true;
  query.max = query.below == node::Below::nothing ? max : kEntriesForFile * max;
  if (ahead_.prefix.starts_with(directory)) query.entered = ahead_.prefix.substr(directory.size());
  query.skipped.emplace_back(node::kUploadsDirectory);
  if (!ahead_.versions) query.skipped.emplace_back(kVersionsDirectory);
  return query;
}

Result<BucketDirectories::Listing> BucketReader::divide(const std::string& directory, node::TreePage page) {
  if (entries_ahead_ > kEntriesAheadMax) {
    read_ahead_.clear();
    entries_ahead_ = 0;
  }
  // `open` has the directories from the listed one down to that of the current entry.
  std::vector<std::pair<std::string, Listing>> open(1, {directory, Listing()});
  auto leave = [this, &open](std::size_t depth, bool more) {
    for (; open.size() > depth + 1; open.pop_back()) {
      Listing& listing = open.back().second;
      listing.more = listing.more || more;
      if (open.back().first.empty() || (listing.more && listing.entries.empty())) continue;
      const std::size_t entries = 1 + listing.entries.size();
      if (read_ahead_.insert(std::move(open.back())).second) entries_ahead_ += entries;
    }
  };
  for (node::TreeListed& listed : page.entries) {
    if (listed.depth >= open.size()) return Error(Code::bad_message, "the listing is not a tree");
    leave(listed.depth, false);
    node::ListedInode& entry = open.back().second.entries.emplace_back();
    entry.name = std::move(listed.name);
    entry.inode = std::move(listed.inode);
    if (entry.inode.type != node::FileType::directory) continue;
    if (!listed.abridged || listed.depth > 0) reads_ahead_left_ -= reads_ahead_left_ > 0;
    // No request can name what lies beyond the longest path. It gets none, since the paths would grow quadratically.
    const std::string& parent = open.back().first;
    const bool named = (listed.depth == 0 || !parent.empty()) && parent.size() + entry.name.size() < kPathMax;
    open.emplace_back(named ? parent + entry.name + "/" : std::string(), Listing{.more = listed.abridged});
  }
  leave(0, page.more);
  open.front().second.more = page.more;
  return std::move(open.front().second);
}

Task<Result<BucketDirectories::Listing>> BucketReader::list(std::string directory, std::string after,
                                                            std::uint32_t max) {
  if (auto known = read_ahead_.extract(directory)) {
    entries_ahead_ -= 1 + known.mapped().entries.size();
    if (after.empty()) co_return std::move(known.mapped());
  }
  CO_RETURN_IF_ERROR(count_read());
  net::ListTreeRequest request{.path = root_ + "/" + directory, .query = query_for(directory, std::move(after), max)};
  CO_ASSIGN_OR_RETURN(node::TreePage page,
                      co_await client_.files.call<net::ListTree>(std::move(request), true, client_.timeout));
  co_return divide(directory, std::move(page));
}

Task<Result<node::Inode>> BucketReader::find(std::string path) {
  CO_RETURN_IF_ERROR(count_read());
  net::LookUpFileRequest request{.path = root_ + "/" + path, .handle = false, .passes_silent = true};
  CO_ASSIGN_OR_RETURN(auto found,
                      co_await client_.files.call<net::LookUpFile>(std::move(request), true, client_.timeout));
  co_return std::move(found.inode);
}

}  // namespace vnetfs::gateway
