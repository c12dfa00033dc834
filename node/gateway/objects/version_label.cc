#include "node/gateway/objects/version_label.h"

#include <charconv>

#include "node/gateway/objects/object_metadata.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kLabelDigits = 16;
constexpr std::string_view kNullEnding = "-null", kMarkerEnding = " marker";

std::string label_digits(std::uint64_t number) {
  std::string digits(kLabelDigits, '0');
  for (auto digit = digits.rbegin(); number != 0; ++digit, number /= 16) *digit = "0123456789abcdef"[number % 16];
  return digits;
}

std::string label_text(const VersionLabel& label) {
  std::string text = label.name().append(label.marker ? kMarkerEnding : "");
  return label.imported_id.empty() ? text : text.append(node::kImportedIdMark).append(label.imported_id);
}

}  // namespace

std::string VersionLabel::name() const {
  return label_digits(~sequence).append(label_digits(random)).append(null ? kNullEnding : "");
}

node::Xattr VersionLabel::attribute() const { return text_attribute(kVersionAttribute, label_text(*this)); }

std::optional<VersionLabel> parse_version_label(std::string_view text) {
  if (text.size() < 2 * kLabelDigits) return std::nullopt;
  VersionLabel label;
  const char* digits = text.data();
  std::from_chars(digits, digits + kLabelDigits, label.sequence, 16);
  std::from_chars(digits + kLabelDigits, digits + 2 * kLabelDigits, label.random, 16);
  label.sequence = ~label.sequence;
  label.null = text.substr(2 * kLabelDigits).starts_with(kNullEnding);
  const std::size_t mark = text.find(node::kImportedIdMark);
  label.marker = text.substr(0, mark).ends_with(kMarkerEnding);
  if (mark != text.npos) {
    label.imported_id = text.substr(mark + node::kImportedIdMark.size());
    if (label.null || !node::is_imported_version_id(label.imported_id)) return std::nullopt;
  }
  return label_text(label) == text ? std::optional(label) : std::nullopt;
}

std::optional<VersionLabel> label_of(const node::Inode& file) {
  return parse_version_label(text_in(file.attributes.xattrs, kVersionAttribute));
}

std::string version_id_of(const node::Inode& file) {
  const auto label = label_of(file);
  return label ? label->id() : std::string(kNullVersion);
}

bool is_delete_marker(const node::Inode& file) { return label_of(file).value_or(VersionLabel()).marker; }

bool is_same_version(const node::Inode& a, const node::Inode& b) {
  // A copy can be divided into other chunks, which changes only its inner ETag.
  return label_of(a) && label_of(a) == label_of(b) && (a.etag == b.etag || etag_of(a) == etag_of(b));
}

bool is_version_id(std::string_view text) {
  const auto label = parse_version_label(text);
  return text == kNullVersion || (label && label->id() == text) || node::is_imported_version_id(text);
}

}  // namespace vnetfs::gateway
