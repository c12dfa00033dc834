#include "node/server/namespace/trash_policies.h"

#include <algorithm>

#include "node/model/access/unfinished_uploads.h"

namespace vnetfs::node {

namespace {

// Like Ancestors::ascend(), for a path that is too long for a request.
Task<Result<Lineage>> long_lineage(Ancestors& ancestors, Id directory, Duration timeout) {
  Lineage above;
  CO_ASSIGN_OR_RETURN(above.path, co_await ancestors.present_path(directory, timeout));
  CO_ASSIGN_OR_RETURN(above.ids, co_await ancestors.ids_of(directory, Ancestors::Source::cache, timeout));
  if (above.ids.empty() || above.ids.back() != kRootDirectory)
    co_return Error(Code::busy, "a directory above was moved meanwhile");
  std::ranges::reverse(above.ids);
  co_return above;
}

}  // namespace

std::uint32_t TrashPolicies::kept_s(const DirectorySettings& applied) const {
  return applied.trash_s.value_or(
      static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::seconds>(options_.kept).count()));
}

Task<Result<std::optional<TrashTarget>>> TrashPolicies::target_for(Id directory, std::optional<Lineage> above,
                                                                   Duration timeout) {
  if (!options_.partitions || suspended_) co_return std::nullopt;
  if (keys_.bins().empty()) co_return Error(Code::busy, "the node is starting");
  if (!above) {
    // Another member may have just moved the directory, and its place also decides who may restore an item.
    auto found = co_await ancestors_.ascend(directory, timeout);
    if (found.is(Code::not_found)) found = co_await long_lineage(ancestors_, directory, timeout);
    if (found.is(Code::not_found)) co_return std::nullopt;
    CO_ASSIGN_OR_RETURN(above, std::move(found));
  }
  CHECK(above->ids.front() == kRootDirectory && above->ids.back() == directory);
  // The S3 gateway removes the parts of an upload when it has joined them.
  if (std::ranges::count(above->path.names, kUploadsDirectory) > 0) co_return std::nullopt;
  CO_ASSIGN_OR_RETURN(const DirectorySettings applied, co_await ancestors_.settings_along(above->ids, timeout));
  TrashTarget target{std::move(above->path), kept_s(applied), applied.audit};
  co_return target;
}

}  // namespace vnetfs::node
