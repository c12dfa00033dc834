#include "node/gateway/objects/object_checksum.h"

#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

std::string header_of(const std::string& algorithm) { return "x-amz-checksum-" + algorithm; }

}  // namespace

std::string ObjectChecksum::element() const {
  std::string name = "Checksum";
  for (char c : algorithm) name.push_back(c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c);
  return name;
}

void describe(const ObjectChecksum& checksum, HttpResponse& response) {
  response.add(header_of(checksum.algorithm), checksum.value);
  response.add("x-amz-checksum-type", checksum.type());
}

std::optional<ObjectChecksum> join_checksums(const std::string& algorithm, bool whole,
                                             const std::vector<PartChecksum>& parts) {
  const std::string header = header_of(algorithm);
  auto digest = make_checksum(header);
  if (!digest || parts.empty()) return std::nullopt;
  ByteVector content;
  for (const PartChecksum& part : parts) {
    const auto value = from_base64(part.value);
    if (!value) return std::nullopt;
    digest->update(*value);
    if (!whole) continue;
    content = content.empty() ? *value : join_crcs(header, content, *value, part.size);
    if (content.empty()) return std::nullopt;
  }
  if (whole) return ObjectChecksum{algorithm, to_base64(content)};
  return ObjectChecksum{algorithm, to_base64(digest->finish()) + "-" + std::to_string(parts.size())};
}

}  // namespace vnetfs::gateway
