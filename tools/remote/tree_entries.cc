#include "tools/remote/tree_entries.h"

#include <algorithm>

#include "node/model/protocol/lookup_messages.h"
#include "node/model/schema/path.h"

namespace vnetfs::remote {

Task<Status> TreeEntries::read_page() {
  if (after_.empty()) after_.emplace_back();
  net::ListTreeRequest request{.path = path_};
  request.query.after = after_;
  request.query.content = content_ == Content::yes;
  auto page = co_await at_.files.call<net::ListTree>(std::move(request), true, at_.timeout);
  missing_ = page.is(Code::not_found);
  more_ = page.ok() && page->more;
  if (missing_) co_return Status();
  if (!page.ok()) co_return at_.failed(Attempt::list, path_, page.error());
  for (node::TreeListed& listed : page->entries) {
    // The names become local paths.
    if (listed.depth >= after_.size() || !node::check_name(listed.name).ok())
      co_return at_.failed(Attempt::list, path_, Error(Code::bad_message, "the listing is not a tree"));
    const Entry& entry = page_.emplace_back(std::move(listed));
    after_.resize(entry.depth);
    after_.push_back(entry.name);
    if (entry.inode.type == node::FileType::directory) after_.emplace_back();
  }
  co_return Status();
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
