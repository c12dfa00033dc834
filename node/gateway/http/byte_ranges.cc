#include "node/gateway/http/byte_ranges.h"

#include <algorithm>

#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

// Nothing if it is malformed; empty if it begins behind the end.
std::optional<ByteRange> read_one_range(std::string_view text, std::uint64_t size) {
  const std::size_t hyphen = text.find('-');
  if (hyphen == std::string_view::npos) return std::nullopt;
  const std::string_view from = text.substr(0, hyphen), to = text.substr(hyphen + 1);
  const auto first = parse_number(from), last = parse_number(to);
  if ((!first && !from.empty()) || (!last && !to.empty()) || (!first && !last)) return std::nullopt;
  if (!first) return ByteRange{size - std::min(*last, size), std::min(*last, size)};
  if (last && *last < *first) return std::nullopt;
  if (*first >= size) return ByteRange();
  return ByteRange{*first, std::min(last.value_or(size - 1), size - 1) - *first + 1};
}

}  // namespace

std::optional<std::vector<ByteRange>> read_ranges(std::string_view header, std::uint64_t size, std::size_t most) {
  constexpr std::string_view kUnit = "bytes=";
  if (!header.starts_with(kUnit)) return std::nullopt;
  const std::vector<std::string_view> texts = split_at(header.substr(kUnit.size()), ',');
  if (texts.size() > most) return std::nullopt;
  std::vector<ByteRange> ranges;
  std::uint64_t left = size;
  for (const std::string_view text : texts) {
    const auto range = read_one_range(trimmed(text), size);
    if (!range || range->length > left) return std::nullopt;
    left -= range->length;
    if (range->length > 0) ranges.push_back(*range);
  }
  return ranges;
}

bool accepts_gzip(std::string_view header) {
  for (const std::string_view coding : split_at(header, ',')) {
    const std::vector<std::string_view> pieces = split_at(coding, ';');
    if (lower_case(trimmed(pieces.front())) != "gzip") continue;
    // A weight of 0 refuses it.
    return pieces.size() == 1 || pieces[1].find_first_of("123456789") != std::string_view::npos;
  }
  return false;
}

}  // namespace vnetfs::gateway
