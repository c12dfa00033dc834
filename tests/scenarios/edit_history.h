// Checks whether a history of changes of one file is linearizable. The file consists of cells of equal size; each
// change fills whole cells with its own value, and 0 stands for zeros.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"

namespace vnetfs::sim {

using Cells = std::vector<std::uint16_t>;

struct EditOperation {
  enum class Kind { write, append, resize, punch, read };
  Kind kind = Kind::read;
  std::size_t from = 0, count = 0;
  std::uint16_t value = 0;
  Cells seen;            // by a read
  std::size_t size = 0;  // of the file after a change, in cells
  bool known = false;    // if false, it may have happened at any time after it began, or never
  bool refused = false;  // it had no effect
  Duration begun{0}, ended{0};

  std::string text() const {
    static constexpr const char* kNames[] = {"write", "append", "resize", "punch", "read"};
    std::string text = std::to_string(begun / milliseconds(1)) + " to ";
    text += known ? std::to_string(ended / milliseconds(1)) : "?";
    text += std::string(" ") + kNames[static_cast<int>(kind)] + " from " + std::to_string(from) + " count " +
            std::to_string(count) + " value " + std::to_string(value) + " size " + std::to_string(size);
    for (std::uint16_t cell : seen) text += " " + std::to_string(cell);
    return text + "\n";
  }
};

class EditHistory {
 public:
  static constexpr std::size_t kOperationsMax = 64;
  enum class Verdict { holds, violated, undecided };

  EditHistory(const std::deque<EditOperation>& operations, Cells first) : first_(std::move(first)) {
    for (const EditOperation& operation : operations) {
      const bool irrelevant = operation.refused || (!operation.known && operation.kind == EditOperation::Kind::read);
      if (!irrelevant) operations_.push_back(operation);
    }
  }

  Verdict check() {
    if (operations_.size() > kOperationsMax) return Verdict::undecided;
    const bool found = search(0, first_);
    if (found) return Verdict::holds;
    return seen_.size() >= kStatesMax ? Verdict::undecided : Verdict::violated;
  }

 private:
  static constexpr std::size_t kStatesMax = 1'000'000;

  // The content after the operation, if the operation can have returned its result.
  static std::optional<Cells> apply(const EditOperation& operation, Cells cells) {
    using Kind = EditOperation::Kind;
    const std::size_t from = operation.kind == Kind::append ? cells.size() : operation.from;
    const std::size_t end = from + operation.count;
    switch (operation.kind) {
      case Kind::read:
        if (operation.seen != cells) return std::nullopt;
        return cells;
      case Kind::write:
      case Kind::append:
        cells.resize(std::max(cells.size(), end));
        std::fill(cells.begin() + static_cast<std::ptrdiff_t>(from), cells.begin() + static_cast<std::ptrdiff_t>(end),
                  operation.value);
        break;
      case Kind::resize:
        cells.resize(operation.count);
        break;
      case Kind::punch:
        for (std::size_t at = from; at < std::min(end, cells.size()); ++at) cells[at] = 0;
        break;
    }
    if (operation.known && operation.size != cells.size()) return std::nullopt;
    return cells;
  }

  bool search(std::uint64_t done, const Cells& cells) {
    if (seen_.size() >= kStatesMax || !seen_.emplace(done, cells).second) return false;
    bool left = false;
    Duration first_end = Duration::max();
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      if ((done >> i & 1) != 0 || !operations_[i].known) continue;
      left = true;
      first_end = std::min(first_end, operations_[i].ended);
    }
    if (!left) return true;
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      // An operation that began after another one ended cannot precede it.
      if ((done >> i & 1) != 0 || operations_[i].begun > first_end) continue;
      auto next = apply(operations_[i], cells);
      if (next && search(done | std::uint64_t(1) << i, *next)) return true;
    }
    return false;
  }

  const Cells first_;
  std::vector<EditOperation> operations_;
  std::set<std::pair<std::uint64_t, Cells>> seen_;
};

}  // namespace vnetfs::sim
