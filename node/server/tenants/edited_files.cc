#include "node/server/tenants/edited_files.h"

namespace vnetfs::node {

Task<Result<std::optional<EditedFiles::File>>> EditedFiles::next() {
  // Only a tree with hundreds of wide levels has more pages pending. Its lowest ones are omitted.
  constexpr std::size_t kEntriesOfPage = 256, kPendingPagesMax = 65'536;
  while (found_.empty()) {
    if (pages_.empty()) co_return std::optional<File>();
    const Page page = std::move(pages_.back());
    pages_.pop_back();
    CO_RETURN_IF_ERROR(co_await sleep_for(tree_.env(), std::chrono::microseconds(200)));
    const auto listing = co_await tree_.list(page.directory, page.after, kEntriesOfPage, seconds(10));
    if (listing.is(Code::cancelled)) co_return listing.error();
    if (!listing.ok() || listing->entries.empty()) continue;
    if (listing->more) pages_.push_back({page.directory, listing->entries.back().name});
    for (const Listed& listed : listing->entries) {
      const Entry& entry = listed.entry;
      if (entry.kind == EntryKind::directory) {
        if (pages_.size() < kPendingPagesMax) pages_.push_back({entry.id});
      } else if (!entry.inode || (entry.inode->manifest && !entry.inode->stored_whole)) {
        found_.push_back({page.directory, listed.name, entry.id});
      }
    }
  }
  std::optional<File> file = std::move(found_.back());
  found_.pop_back();
  co_return file;
}

}  // namespace vnetfs::node
