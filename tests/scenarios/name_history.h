// Operations on the names of a directory, for CellHistory: each cell is a name, and holds the number of its file or 0.
#pragma once

#include "base/result.h"
#include "tests/scenarios/edit_history.h"

namespace vnetfs::sim {

struct NameOperation : TimedOperation {
  // `put` renames a file from elsewhere to the name.
  enum class Kind { look_up, create, put, remove, rename, rename_new, exchange };
  enum class Outcome { done, not_found, exists };
  Kind kind = Kind::look_up;
  std::size_t name = 0, to = 0;
  std::uint16_t file = 0;  // that is created, put or found
  Outcome outcome = Outcome::done;

  bool reads() const { return kind == Kind::look_up; }

  Outcome outcome_in(const Cells& names) const {
    if (kind == Kind::put) return Outcome::done;
    if (kind == Kind::create) return names[name] == 0 ? Outcome::done : Outcome::exists;
    if (names[name] == 0 || (kind == Kind::exchange && names[to] == 0)) return Outcome::not_found;
    return kind == Kind::rename_new && names[to] != 0 ? Outcome::exists : Outcome::done;
  }

  // The names after the operation, if the operation can have returned its result.
  std::optional<Cells> apply(Cells names) const {
    if (outcome_in(names) != outcome) return std::nullopt;
    if (outcome != Outcome::done) return names;
    if (kind == Kind::look_up && names[name] != file) return std::nullopt;
    if (kind == Kind::create || kind == Kind::put) names[name] = file;
    if (kind == Kind::remove) names[name] = 0;
    if (kind == Kind::rename || kind == Kind::rename_new) names[to] = std::exchange(names[name], 0);
    if (kind == Kind::exchange) std::swap(names[name], names[to]);
    return names;
  }

  std::string text() const {
    static constexpr const char* kKinds[] = {"look up", "create", "put", "remove", "rename", "rename new", "exchange"};
    static constexpr const char* kOutcomes[] = {"done", "not found", "exists"};
    return times() + " " + kKinds[static_cast<int>(kind)] + " name " + std::to_string(name) + " to " +
           std::to_string(to) + " file " + std::to_string(file) + ": " + kOutcomes[static_cast<int>(outcome)] + "\n";
  }
};

}  // namespace vnetfs::sim
