#include "node/client/remote/readable_entries.h"

#include "node/client/remote/directory_cursor.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {
namespace {

// The names in a damaged block are unknown, so its end is found by bisection, with about ten requests for each byte of
// a name. Two damaged ranges that are close together may be taken for one.
class GapSearch {
 public:
  GapSearch(RemoteNamespace& names, std::string path, Duration timeout)
      : names_(names), path_(std::move(path)), timeout_(timeout) {}

  // The least name above `start` behind which the directory can be listed, if there is any.
  Task<Result<std::optional<std::string>>> end_of_gap(std::string start) {
    std::string end = start;
    while (true) {
      CO_ASSIGN_OR_RETURN(const bool is_prefix, co_await lists_behind(last_with(end)));
      if (is_prefix) break;
      if (end.empty()) co_return std::nullopt;
      end.pop_back();
    }
    int least = end.size() < start.size() ? static_cast<std::uint8_t>(start[end.size()]) + 1 : 0;
    for (bool found = false; !found && end.size() < kNameMax; least = 0) {
      int most = UINT8_MAX;
      while (least < most) {
        const int middle = (least + most) / 2;
        CO_ASSIGN_OR_RETURN(const bool behind, co_await lists_behind(last_with(end + static_cast<char>(middle))));
        if (behind) most = middle;
        if (!behind) least = middle + 1;
      }
      end += static_cast<char>(most);
      CO_ASSIGN_OR_RETURN(found, co_await lists_behind(end));
    }
    // Read errors that come and go must not lead back.
    if (end <= start) co_return std::nullopt;
    co_return std::optional(std::move(end));
  }

 private:
  static std::string last_with(std::string prefix) {
    prefix.resize(kNameMax, '\xff');
    return prefix;
  }

  Task<Result<bool>> lists_behind(std::string name) {
    const auto page = co_await names_.list(path_, std::move(name), 1, timeout_);
    if (!page.ok() && !page.is(Code::damaged)) co_return page.error();
    co_return page.ok();
  }

  RemoteNamespace& names_;
  const std::string path_;
  const Duration timeout_;
};

}  // namespace

Task<Result<ReadableEntries>> list_readable(RemoteNamespace& names, std::string path, std::string after,
                                            Duration timeout) {
  ReadableEntries readable;
  std::string why = after.empty() ? "its first entries" : "entries after '" + after + "'";
  Result<std::vector<ListedInode>> page = Code::damaged;
  for (std::uint32_t size = DirectoryCursor::kPageEntries; size > 0; size /= 10) {
    DirectoryCursor cursor(names, path, timeout, after);
    page = co_await cursor.next(size);
    if (page.ok()) {
      if (cursor.more()) readable.next = page->back().name;
      readable.entries = std::move(*page);
      co_return readable;
    }
    if (!page.is(Code::damaged)) co_return page.error();
    // No name is below this one. For a first page, the node reads more records than it is asked for.
    if (after.empty()) after.push_back('\0');
  }
  readable.gap = Error(Code::damaged, why.append(" are damaged: ").append(page.error().message()));
  GapSearch search(names, path, timeout);
  CO_ASSIGN_OR_RETURN(readable.next, co_await search.end_of_gap(std::move(after)));
  if (!readable.next || !check_name(*readable.next).ok()) co_return readable;
  // The first intact entry may have exactly that name.
  if (!path.ends_with('/')) path += '/';
  auto first = co_await names.stat(path + *readable.next, false, timeout);
  if (first.is(Code::cancelled)) co_return Code::cancelled;
  if (first.ok()) readable.entries.push_back({*readable.next, std::move(*first)});
  co_return readable;
}

}  // namespace vnetfs::node
