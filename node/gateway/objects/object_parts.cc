#include "node/gateway/objects/object_parts.h"

#include "base/limits.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kPartsTextMax = 8 * kKiB;

std::string describe_parts(const std::vector<PartChecksum>& parts, bool checksums) {
  std::string text;
  for (std::size_t i = 0; i < parts.size();) {
    const PartChecksum& part = parts[i];
    text.append(text.empty() ? "" : " ").append(std::to_string(part.size));
    std::size_t count = 1;
    if (checksums && !part.value.empty()) {
      text.append(":").append(part.value);
    } else {
      while (i + count < parts.size() && parts[i + count].size == part.size) ++count;
      text.append("*").append(std::to_string(count));
    }
    i += count;
  }
  return text;
}

}  // namespace

std::string parts_text(const std::vector<PartChecksum>& parts) {
  for (const bool checksums : {true, false})
    if (std::string text = describe_parts(parts, checksums); text.size() <= kPartsTextMax) return text;
  return std::string();
}

std::vector<PartChecksum> parse_parts(std::string_view text, std::uint64_t size) {
  std::vector<PartChecksum> parts;
  for (const std::string_view one : split_at(text, ' ')) {
    const std::size_t end = one.find_first_of(":*");
    if (end == std::string_view::npos) return {};
    const bool repeated = one[end] == '*';
    const auto bytes = parse_number(one.substr(0, end)), count = repeated ? parse_number(one.substr(end + 1)) : 1;
    if (!bytes || !count || *count > kPartsMax - parts.size()) return {};
    if (*bytes > 0 && *count > size / *bytes) return {};
    size -= *bytes * *count;
    PartChecksum part{.size = *bytes};
    if (!repeated) part.value = one.substr(end + 1);
    parts.insert(parts.end(), *count, part);
  }
  return size == 0 ? parts : std::vector<PartChecksum>();
}

}  // namespace vnetfs::gateway
