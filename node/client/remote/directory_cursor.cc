#include "node/client/remote/directory_cursor.h"

namespace vnetfs::node {

Task<Result<std::vector<ListedInode>>> DirectoryCursor::next(std::uint32_t entries_max) {
  CHECK(more_);
  CO_ASSIGN_OR_RETURN(auto page, co_await names_.list(path_, after_, entries_max, timeout_, passes_silent));
  if (page.more && page.entries.empty())
    co_return Error(Code::damaged, "the listing of the directory does not continue");
  more_ = page.more;
  if (more_) after_ = page.entries.back().name;
  co_return std::move(page.entries);
}

}  // namespace vnetfs::node
