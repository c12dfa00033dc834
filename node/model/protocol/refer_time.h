// How long a request may take that concerns all chunks of a file.
#pragma once

#include "base/time.h"
#include "chunker/manifest.h"

namespace vnetfs::node {

// Members refer to more chunks than this in a second, and check as many references.
inline constexpr std::uint64_t kReferredInSecond = 1000;

// During such a request, the member renews the upload, so that the garbage collector does not abort it.
inline constexpr Duration kRenewUploadEvery = seconds(10);

// To be added to the timeout of a request.
inline Duration time_to_refer(const chunker::Manifest& manifest) {
  auto totals = chunker::sum_records(manifest.level, manifest.records);
  if (!totals.ok()) return Duration(0);
  return seconds(static_cast<std::int64_t>(totals->extents / kReferredInSecond));
}

}  // namespace vnetfs::node
