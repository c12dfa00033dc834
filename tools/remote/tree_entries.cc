#include "tools/remote/tree_entries.h"

#include <algorithm>

#include "node/client/remote/readable_entries.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/model/schema/path.h"
#include "tools/remote/file_text.h"

namespace vnetfs::remote {

namespace {

// Only one page is in transit at a time. If a link spends much of its time on the round trips between pages, and a page
// holds few files, it is faster to read many files at once by themselves.
bool pages_are_slower(Remote& at, const std::vector<TreeEntries::Entry>& page) {
  constexpr std::size_t kFewFiles = 128, kBytesPerSecondMin = 400 * kKiB;
  if (!at.holders.distant()) return false;
  if (at.files.link().window(net::Direction::receive, seconds(1), 0, SIZE_MAX) < kBytesPerSecondMin) return false;
  std::uint64_t bytes = 0;
  for (const TreeEntries::Entry& entry : page)
    if (entry.inode.type == node::FileType::regular && entry.inode.small()) bytes += entry.inode.size;
  return bytes * kFewFiles > page.size() * node::kListingBytesMax;
}

}  // namespace

Task<Status> TreeEntries::read_page() {
  if (after_.empty()) after_.emplace_back();
  net::ListTreeRequest request{.path = path_};
  request.query.after = after_;
  request.query.content = content_ == Content::yes && !omits_content_;
  auto page = co_await at_.files.call<net::ListTree>(std::move(request), true, at_.timeout);
  if (page.is(Code::damaged) || page.is(Code::permission_denied)) co_return co_await read_one_directory();
  missing_ = page.is(Code::not_found);
  more_ = page.ok() && page->more;
  if (missing_) co_return Status();
  if (!page.ok()) co_return at_.failed(Attempt::list, path_, page.error());
  omits_content_ = content_ == Content::yes && pages_are_slower(at_, page->entries);
  for (Entry& listed : page->entries) CO_RETURN_IF_ERROR(add(std::move(listed)));
  co_return Status();
}

Task<Status> TreeEntries::read_one_directory() {
  const auto depth = static_cast<std::uint32_t>(after_.size() - 1);
  std::string directory = path_;
  for (std::size_t i = 0; i < depth; ++i) directory = below(directory, after_[i]);
  auto page = co_await node::list_readable(at_.names, directory, after_.back(), at_.timeout);
  if (!page.ok() && depth == 0) co_return at_.failed(Attempt::list, path_, page.error());
  if (!page.ok()) page = node::ReadableEntries{.gap = page.error()};
  if (page->gap) CO_RETURN_IF_ERROR(at_.omit(at_.failed(Attempt::list, directory, *page->gap)));
  for (node::ListedInode& listed : page->entries) {
    CO_RETURN_IF_ERROR(add(Entry{depth, std::move(listed.name), std::move(listed.inode)}));
    if (page_.back().inode.type == node::FileType::directory) co_return Status();
  }
  after_.pop_back();
  if (page->next) after_.push_back(std::move(*page->next));
  more_ = !after_.empty();
  co_return Status();
}

Status TreeEntries::add(Entry listed) {
  // The names become local paths.
  if (listed.depth >= after_.size() || !node::check_name(listed.name).ok())
    return at_.failed(Attempt::list, path_, Error(Code::bad_message, "the listing is not a tree"));
  const Entry& entry = page_.emplace_back(std::move(listed));
  after_.resize(entry.depth);
  after_.push_back(entry.name);
  if (entry.inode.type == node::FileType::directory) after_.emplace_back();
  return Status();
}

Task<Result<const TreeEntries::Entry*>> TreeEntries::peek(std::size_t depth) {
  while (true) {
    while (!page_.empty() && page_.front().depth > depth) page_.pop_front();
    if (!page_.empty() && page_.front().depth == depth) co_return &page_.front();
    if (!page_.empty() || !more_) co_return nullptr;
    after_.resize(std::min(after_.size(), depth + 1));
    CO_RETURN_IF_ERROR(co_await read_page());
  }
}

TreeEntries::Entry TreeEntries::take() {
  Entry entry = std::move(page_.front());
  page_.pop_front();
  return entry;
}

}  // namespace vnetfs::remote
