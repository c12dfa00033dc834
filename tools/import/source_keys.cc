#include "tools/import/source_keys.h"

#include <algorithm>

#include "node/model/schema/object_places.h"

namespace vnetfs::importer {

namespace {
constexpr std::size_t kVersionsOfKeyMax = 1'000'000;
}  // namespace

Task<Status> SourceKeys::read_page() {
  auto request = job_.with_versions ? job_.source.list_versions(prefix_, marker_, version_marker_)
                                    : job_.source.list(prefix_, marker_);
  CO_ASSIGN_OR_RETURN(s3_client::Listing page, co_await std::move(request));
  for (s3_client::ListedObject& object : page.objects) {
    // The folder that the prefix itself names.
    if (object.key.empty() && object.size == 0) continue;
    if (object.version.empty()) object.version = gateway::kNullVersion;
    // Here, 0 would stand for the present.
    object.modified_ns = std::max<std::int64_t>(object.modified_ns, 1);
    Versions& versions = listed_[object.key];
    if (versions.size() == kVersionsOfKeyMax)
      co_return Error(Code::too_large, "a key has more than a million versions (use --current-only)");
    versions.push_back(std::move(object));
  }
  marker_ = std::move(page.next);
  version_marker_ = std::move(page.next_version);
  more_ = !marker_.empty();
  co_return Status();
}

Task<Result<Versions>> SourceKeys::next() {
  while (more_ && listed_.size() < 2) CO_RETURN_IF_ERROR(co_await read_page());
  if (listed_.empty()) co_return Versions();
  Versions versions = std::move(listed_.extract(listed_.begin()).mapped());
  std::ranges::reverse(versions);
  // Some stores list delete markers apart. In VortexNetFS the order is right, and a file can have any time.
  if (std::ranges::any_of(versions, node::is_imported_version_id, &s3_client::ListedObject::version))
    std::ranges::stable_sort(versions, {}, [](const auto& one) { return std::pair(one.latest, one.modified_ns); });
  co_return versions;
}

}  // namespace vnetfs::importer
