// Where the chunks of a file should be at each age. A storage class is the name of a disk class or of a tier; any other
// name means any disks. See docs/design/tiers.md.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/result.h"

namespace vnetfs::node {

inline constexpr std::size_t kTransitionsMax = 4, kClassNameMax = 56;

struct Transition {
  std::uint32_t age_s = 0;
  std::string storage_class;
  bool operator==(const Transition&) const = default;
  VORTEX_FIELDS(age_s, storage_class)
};

struct ClassPolicy {
  std::vector<Transition> transitions;  // by age. That of age 0 is the setting `class`, and the others are `after`

  static ClassPolicy always(const std::string& storage_class);
  std::string at(std::int64_t age_s) const;
  // The age of the next transition.
  std::optional<std::uint32_t> next(std::int64_t age_s) const;

  // "ssd" or "any".
  Status set_class(const std::string& text);
  // "30d:hdd,180d:cold" or "none".
  Status set_after(std::string_view text);
  std::string after_text() const;

  bool operator==(const ClassPolicy&) const = default;
  VORTEX_FIELDS(transitions, kExtensions)
};

Status validate(const ClassPolicy& policy);
// The name of a class of S3, which is written in capitals.
std::string class_of_s3(std::string_view name);

using IsClass = std::function<bool(const std::string&)>;
// For a chunk that is shared: the faster disks. It goes to a tier only if both name that one.
std::string faster_class(const std::string& a, const std::string& b, const IsClass& has_disks);

}  // namespace vnetfs::node
