// What became of each file.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/fields.h"

namespace vnetfs::salvage {

// The paths of files in the trash begin with it.
inline constexpr std::string_view kTrashDirectory = "trash";

enum class State : std::uint8_t { whole, partial, lost };
constexpr State max_enum_value(State) { return State::lost; }
constexpr std::string_view name_of(State state) {
  return std::array{"whole", "partial", "lost"}[static_cast<std::size_t>(state)];
}

struct Outcome {
  State state = State::whole;
  std::uint64_t size = 0;
  std::string detail;  // what is missing, or why
  VORTEX_FIELDS(state, size, detail)
};

struct Report {
  using Counts = std::array<std::uint64_t, 3>;  // by State
  Counts files{};                               // with a name, or a part of one
  Counts trash{};                               // removed, and still in the trash
  Counts unnamed{};                             // chunks and small files that no known file needs
  std::uint64_t directories = 0, bytes = 0;
  std::uint64_t unattached = 0;  // directories whose place in the tree is unknown
  std::uint64_t chunks = 0;      // on the disks, and not erased
  std::uint64_t chunks_in_files = 0;
  std::uint64_t attributes_lost = 0;  // files of which the local file system refused an attribute

  // Called for each file. A path is one of the cluster if it begins with a slash; otherwise it begins with trash or
  // lost+found.
  std::function<void(const std::string& path, const Outcome& outcome)> on_file;
};

}  // namespace vnetfs::salvage
