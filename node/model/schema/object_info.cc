#include "node/model/schema/object_info.h"

#include <charconv>

namespace vnetfs::node {

namespace {

constexpr std::size_t kLabelDigits = 16;
constexpr std::string_view kNullEnding = "-null";

void append_label_digits(std::string& text, std::uint64_t number) {
  for (std::size_t digit = kLabelDigits; digit > 0; --digit) text += "0123456789abcdef"[number >> 4 * (digit - 1) & 15];
}

}  // namespace

std::string VersionLabel::name() const {
  std::string text;
  text.reserve(2 * kLabelDigits + kNullEnding.size());
  append_label_digits(text, ~sequence);
  append_label_digits(text, random);
  if (null) text += kNullEnding;
  return text;
}

bool VersionLabel::is_valid() const {
  return sequence <= INT64_MAX && (imported_id.empty() || (!null && is_imported_version_id(imported_id)));
}

std::optional<VersionLabel> parse_version_name(std::string_view text) {
  if (text.size() < 2 * kLabelDigits) return std::nullopt;
  VersionLabel label{.null = text.ends_with(kNullEnding)};
  const char* digits = text.data();
  std::from_chars(digits, digits + kLabelDigits, label.sequence, 16);
  std::from_chars(digits + kLabelDigits, digits + 2 * kLabelDigits, label.random, 16);
  label.sequence = ~label.sequence;
  return label.name() == text ? std::optional(label) : std::nullopt;
}

bool is_imported_version_id(std::string_view text) {
  constexpr std::size_t kLengthMin = 16, kLengthMax = 128;
  constexpr std::string_view kAllowed = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-._=";
  // A name begins with the complement of a time or of a small number.
  const bool is_name =
      text.size() == 2 * kLabelDigits && text.find_first_not_of("0123456789abcdef") == text.npos && text[0] >= '8';
  return text.size() >= kLengthMin && text.size() <= kLengthMax && text.find_first_not_of(kAllowed) == text.npos &&
         !is_name && !text.ends_with("-null");
}

bool is_version_id(std::string_view text) {
  return text == kNullVersion || parse_version_name(text) || is_imported_version_id(text);
}

}  // namespace vnetfs::node
