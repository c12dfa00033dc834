#include "node/model/schema/upload_series.h"

#include <algorithm>
#include <string_view>

#include "node/model/schema/keys.h"

namespace vnetfs::node {

namespace {

constexpr std::string_view kSeriesText = "series\r\n";
constexpr std::size_t kSeriesTextAt = 12, kSeriesNumberAt = 20, kSeriesRestAt = 24;
static_assert(kSeriesTextAt + kSeriesText.size() == kSeriesNumberAt);

std::uint32_t number_in_series(const Id& upload) {
  std::uint32_t number = 0;
  for (std::size_t at = kSeriesNumberAt; at < kSeriesRestAt; ++at) number = number << 8 | upload.bytes[at];
  return number;
}

void set_number_in_series(Id& upload, std::uint32_t number) {
  for (std::size_t at = kSeriesRestAt; at > kSeriesNumberAt; number >>= 8)
    upload.bytes[--at] = static_cast<std::uint8_t>(number);
}

}  // namespace

bool in_series(const Id& upload) {
  return std::equal(kSeriesText.begin(), kSeriesText.end(), upload.bytes.begin() + kSeriesTextAt);
}

Id next_in_series(const std::vector<Id>& uploads, Random& random) {
  auto continues = [](const Id& listed) { return in_series(listed) && number_in_series(listed) < UINT32_MAX; };
  const auto latest = std::ranges::find_if(uploads, continues);
  Id next = random.id();
  std::ranges::copy(kSeriesText, next.bytes.begin() + kSeriesTextAt);
  if (latest != uploads.end()) std::copy_n(latest->bytes.begin(), kSeriesTextAt, next.bytes.begin());
  set_number_in_series(next, latest == uploads.end() ? 0 : number_in_series(*latest) + 1);
  return next;
}

Status add_upload(std::vector<Id>& uploads, const Id& upload) {
  if (!in_series(upload) || number_in_series(upload) == 0) {
    if (uploads.size() >= kUploadsMax)
      return Error(Code::precondition_failed, "the file's chunks must be referenced anew");
    uploads.push_back(upload);
    return Status();
  }
  auto precedes = [&upload](const Id& listed) {
    return std::equal(upload.bytes.begin(), upload.bytes.begin() + kSeriesNumberAt, listed.bytes.begin()) &&
           number_in_series(listed) == number_in_series(upload) - 1;
  };
  const auto before = std::ranges::find_if(uploads, precedes);
  if (before == uploads.end()) return Error(Code::precondition_failed, "the file was changed since the upload began");
  *before = upload;
  return Status();
}

UploadRange uploads_of(const Id& listed) {
  UploadRange range{listed, listed};
  if (!in_series(listed)) return range;
  std::fill(range.first.bytes.begin() + kSeriesNumberAt, range.first.bytes.end(), std::uint8_t(0));
  std::fill(range.last.bytes.begin() + kSeriesRestAt, range.last.bytes.end(), std::uint8_t(0xff));
  return range;
}

Task<Result<std::vector<dht::Record>>> references_of(dht::Records& records, ChunkId chunk, Id listed,
                                                     Duration timeout) {
  const UploadRange range = uploads_of(listed);
  ByteVector from = reference_key(chunk, range.first).name, end = reference_key(chunk, range.last).name;
  end.push_back(0);
  std::vector<dht::Record> found;
  while (!from.empty()) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records.scan(chunk, from, end, dht::ScanLimits(), timeout));
    for (dht::Record& record : page.records) found.push_back(std::move(record));
    from = std::move(page.next);
  }
  co_return found;
}

}  // namespace vnetfs::node
