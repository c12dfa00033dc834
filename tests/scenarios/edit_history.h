// Checks whether a history of changes of one file is linearizable. The file consists of cells of equal, even size;
// each change fills whole cells with its own value, and 0 stands for zeros.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"

namespace vnetfs::sim {

using Cells = std::vector<std::uint16_t>;

struct TimedOperation {
  bool known = false;    // if false, it may have happened at any time after it began, or never
  bool refused = false;  // it had no effect
  Duration begun{0}, ended{0};

  std::string times() const {
    return std::to_string(begun / milliseconds(1)) + " to " + (known ? std::to_string(ended / milliseconds(1)) : "?");
  }
};

struct EditOperation : TimedOperation {
  enum class Kind { write, append, resize, punch, read };
  Kind kind = Kind::read;
  std::size_t from = 0, count = 0;
  std::uint16_t value = 0;
  std::optional<Cells> seen;        // by a read, or under the same lock as a change: the content right before it
  std::optional<std::size_t> size;  // of the file after a change, in cells

  bool reads() const { return kind == Kind::read; }

  // The content after the operation, if the operation can have returned its result.
  std::optional<Cells> apply(Cells cells) const {
    if (seen && *seen != cells) return std::nullopt;
    const std::size_t begin = kind == Kind::append ? cells.size() : from, end = begin + count;
    if (kind == Kind::resize) cells.resize(count);
    if (kind == Kind::write || kind == Kind::append) cells.resize(std::max(cells.size(), end));
    if (kind != Kind::resize && kind != Kind::read)
      for (std::size_t at = begin; at < std::min(end, cells.size()); ++at) cells[at] = value;
    if (size && *size != cells.size()) return std::nullopt;
    return cells;
  }

  std::string text() const {
    static constexpr const char* kNames[] = {"write", "append", "resize", "punch", "read"};
    std::string text = times() + " " + kNames[static_cast<int>(kind)];
    if (!reads())
      text += " from " + std::to_string(from) + " count " + std::to_string(count) + " value " + std::to_string(value);
    if (size) text += " size " + std::to_string(*size);
    if (seen) text += " saw";
    for (std::uint16_t cell : seen.value_or(Cells())) text += " " + std::to_string(cell);
    return text + "\n";
  }
};

// `Operation` is a TimedOperation with reads() and apply(), like EditOperation.
template <class Operation>
class CellHistory {
 public:
  static constexpr std::size_t kOperationsMax = 64;
  enum class Verdict { holds, violated, undecided };

  CellHistory(const std::deque<Operation>& operations, Cells first)
      : first_(std::move(first)), operations_(operations.begin(), operations.end()) {}

  Verdict check() {
    if (operations_.size() > kOperationsMax) return Verdict::undecided;
    std::uint64_t irrelevant = 0;
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      const Operation& operation = operations_[i];
      if (operation.refused || (!operation.known && operation.reads())) irrelevant |= std::uint64_t(1) << i;
    }
    const bool found = search(irrelevant, first_);
    if (found) return Verdict::holds;
    return seen_.size() >= kStatesMax ? Verdict::undecided : Verdict::violated;
  }

 private:
  static constexpr std::size_t kStatesMax = 1'000'000;

  bool search(std::uint64_t done, const Cells& cells) {
    if (seen_.size() >= kStatesMax || !seen_.emplace(done, cells).second) return false;
    auto is_done = [done](std::size_t i) { return (done >> i & 1) != 0; };
    bool left = false;
    Duration first_end = Duration::max();
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      if (is_done(i) || !operations_[i].known) continue;
      left = true;
      first_end = std::min(first_end, operations_[i].ended);
    }
    if (!left) return true;
    // Most operations with unknown outcomes have never happened, so they are tried last.
    for (const bool known : {true, false}) {
      for (std::size_t i = 0; i < operations_.size(); ++i) {
        const Operation& operation = operations_[i];
        // An operation that began after another one ended cannot precede it.
        if (is_done(i) || operation.known != known || operation.begun > first_end) continue;
        auto next = operation.apply(cells);
        if (next && search(done | std::uint64_t(1) << i, *next)) return true;
      }
    }
    return false;
  }

  const Cells first_;
  const std::vector<Operation> operations_;
  std::set<std::pair<std::uint64_t, Cells>> seen_;
};

using EditHistory = CellHistory<EditOperation>;

// The bytes of cells of `cell` bytes with this value.
inline ByteVector cell_bytes(std::size_t cell, std::uint16_t value, std::size_t cells) {
  ByteVector bytes(cell * cells);
  for (std::size_t i = 0; i < bytes.size(); i += 2) {
    bytes[i] = static_cast<std::uint8_t>(value);
    bytes[i + 1] = static_cast<std::uint8_t>(value >> 8);
  }
  return bytes;
}

// Nothing when a cell is not as one change wrote it.
inline std::optional<Cells> cells_of(std::size_t cell, ByteView bytes) {
  if (bytes.size() % cell != 0) return std::nullopt;
  Cells cells;
  for (; !bytes.empty(); bytes = bytes.subspan(cell)) {
    if (!equal(bytes.first(cell - 2), bytes.subspan(2, cell - 2))) return std::nullopt;
    cells.push_back(static_cast<std::uint16_t>(bytes[0] | bytes[1] << 8));
  }
  return cells;
}

}  // namespace vnetfs::sim
