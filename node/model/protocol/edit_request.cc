#include "node/model/protocol/edit_request.h"

#include "chunker/manifest.h"

namespace vnetfs::node {

namespace {

Error beyond_maximum() { return Error(Code::too_large, "the file would exceed the maximum file size"); }

// Checks the ranges and returns the number of new bytes.
Result<std::uint64_t> sum_ranges(const EditRequest& request) {
  std::uint64_t total = 0, end = 0;
  for (const FileRange& range : request.ranges) {
    if (range.offset > chunker::kFileSizeMax || range.length > chunker::kFileSizeMax - range.offset)
      return beyond_maximum();
    if (range.offset < end) return Error(Code::invalid_argument, "the ranges of a change must be in order");
    end = range.offset + range.length;
    total += range.length;
  }
  return total;
}

}  // namespace

Status validate(const EditRequest& request) {
  if (request.ranges.size() > kEditRangesMax || request.holes.size() > kEditRangesMax)
    return Error(Code::too_large, "one change may have up to " + std::to_string(kEditRangesMax) + " ranges; split it");
  if (request.append && request.ranges.size() != 1)
    return Error(Code::invalid_argument, "an append must have exactly one range");
  if (request.size.value_or(0) > chunker::kFileSizeMax || request.size_min > chunker::kFileSizeMax)
    return beyond_maximum();
  ASSIGN_OR_RETURN(const std::uint64_t total, sum_ranges(request));
  if (!request.manifest) {
    if (request.bytes.size() > kDirectBytesMax) return Error(Code::too_large, "more bytes must be sent in chunks");
    if (request.bytes.size() != total || request.upload)
      return Error(Code::invalid_argument, "the ranges do not match the number of bytes");
    return Status();
  }
  RETURN_IF_ERROR(chunker::validate(*request.manifest));
  if (request.manifest->size != total || !request.bytes.empty() || !request.upload)
    return Error(Code::invalid_argument, "the ranges do not match the manifest");
  ASSIGN_OR_RETURN(const chunker::RecordTotals totals,
                   chunker::sum_records(request.manifest->level, request.manifest->records));
  if (totals.extents > kEditExtentsMax) return Error(Code::too_large, "too many chunks for one change; split it");
  return Status();
}

}  // namespace vnetfs::node
