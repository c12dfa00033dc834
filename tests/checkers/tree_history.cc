#include "tests/checkers/tree_history.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <limits>
#include <type_traits>
#include <unordered_set>

#include "base/check.h"
#include "base/hash.h"

namespace vnetfs::sim {

namespace {

using Kind = TreeOperation::Kind;

constexpr std::size_t kNames = 4, kDepthMax = 3, kOperationsMax = 127;

// A set of nodes. Node 0 is the root, and an operation that creates a node gives it the operation's number, from 1.
struct NodeSet {
  std::array<std::uint64_t, 2> bits{};

  void add(std::size_t node) { bits[node / 64] |= std::uint64_t(1) << node % 64; }
  template <class F>
  bool any(F holds) const {
    for (std::size_t word = 0; word < bits.size(); ++word)
      for (std::uint64_t left = bits[word]; left != 0; left &= left - 1)
        if (holds(word * 64 + static_cast<std::size_t>(std::countr_zero(left)))) return true;
    return false;
  }
};

struct Node {
  std::uint64_t value = 0;
  std::uint64_t mode = 0;
  std::uint32_t names = 0;      // of a file
  std::uint32_t directory = 0;  // 1 or 0
  std::array<std::uint16_t, kNames> entries{};
};
static_assert(std::has_unique_object_representations_v<Node>);

using Names = std::vector<std::uint8_t>;

// How far a path has led since the operation was called.
struct Walk {
  std::array<NodeSet, kDepthMax> reached;  // directories after so many names
  std::uint32_t missing = 0, blocked = 0;  // a directory on the way did not exist, or was a file
};
static_assert(std::has_unique_object_representations_v<Walk>);

struct State {
  std::vector<Node> nodes;
  std::vector<std::array<Walk, 2>> walks;  // for each operation; empty before and after it
  std::vector<std::uint8_t> done;
};

Names parse(const std::string& path) {
  Names names;
  for (std::size_t at = 0; at + 1 < path.size(); at += 2) {
    const int name = path[at + 1] - 'a';
    CHECK(path[at] == '/' && name >= 0 && name < static_cast<int>(kNames));
    names.push_back(static_cast<std::uint8_t>(name));
  }
  CHECK(names.size() <= kDepthMax && 2 * names.size() == path.size());
  return names;
}

class Search {
 public:
  Search(const std::vector<TreeOperation>& operations, std::uint64_t steps_max)
      : operations_(operations), steps_max_(steps_max) {
    for (const TreeOperation& operation : operations) {
      paths_.push_back({parse(operation.path), parse(operation.to)});
    }
  }

  TreeVerdict run() {
    State state;
    state.nodes.resize(operations_.size() + 1);
    state.nodes[0].directory = 1;
    state.walks.resize(operations_.size());
    state.done.resize(operations_.size());
    TreeVerdict verdict;
    verdict.holds = explore(std::move(state));
    verdict.decided = steps_ < steps_max_;
    verdict.steps = steps_;
    if (!verdict.holds) verdict.text = explain_stuck();
    return verdict;
  }

 private:
  bool open(const State& state, std::size_t i, std::int64_t first_end) const {
    return !state.done[i] && operations_[i].begun <= first_end;
  }
  // The earliest end of an operation that must still be placed.
  std::int64_t first_end(const State& state) const {
    std::int64_t first = std::numeric_limits<std::int64_t>::max();
    for (std::size_t i = 0; i < operations_.size(); ++i)
      if (!state.done[i] && operations_[i].known) first = std::min(first, operations_[i].ended);
    return first;
  }

  // Continues all paths, and places every operation without effect that the current state explains: that is never
  // wrong, since it does not change the state. Returns the earliest end.
  std::int64_t advance(State& state) const {
    while (true) {
      const std::int64_t end = first_end(state);
      bool placed = false;
      for (std::size_t i = 0; i < operations_.size(); ++i) {
        if (!open(state, i, end)) continue;
        for (std::size_t which = 0; which < 2; ++which) walk(state, paths_[i][which], state.walks[i][which]);
        const TreeOperation& operation = operations_[i];
        const bool explained = operation.known && ((operation.refused && refusal(state, i)) ||
                                                   (!operation.refused && operation.reads() && result(state, i)));
        if (!explained) continue;
        finish(state, i);
        placed = true;
      }
      if (!placed) return end;
    }
  }

  static void finish(State& state, std::size_t i) {
    state.done[i] = 1;
    state.walks[i] = std::array<Walk, 2>();
  }

  static void walk(const State& state, const Names& names, Walk& walk) {
    walk.reached[0].add(0);
    for (std::size_t level = 0; level + 1 < names.size(); ++level)
      walk.reached[level].any([&](std::size_t directory) {
        const std::size_t next = state.nodes[directory].entries[names[level]];
        if (next == 0) {
          walk.missing = 1;
        } else if (state.nodes[next].directory == 0) {
          walk.blocked = 1;
        } else {
          walk.reached[level + 1].add(next);
        }
        return false;
      });
  }

  bool explore(State state) {
    const std::int64_t end = advance(state);
    if (end == std::numeric_limits<std::int64_t>::max()) return true;
    if (++steps_ >= steps_max_ || !seen_.insert(hash(state)).second) return false;
    note_stuck(state, end);
    for (const bool known : {true, false})
      for (std::size_t i = 0; i < operations_.size(); ++i) {
        const TreeOperation& operation = operations_[i];
        if (operation.known != known || operation.refused || operation.reads() || !open(state, i, end)) continue;
        for (State& next : changes(state, i))
          if (explore(std::move(next))) return true;
      }
    return false;
  }

  static std::uint64_t hash(const State& state) {
    auto bytes = [](const auto& items) {
      return ByteView(reinterpret_cast<const std::uint8_t*>(items.data()), items.size() * sizeof(items[0]));
    };
    return xxh3(bytes(state.nodes), xxh3(bytes(state.walks), xxh3(bytes(state.done))));
  }

  // Remembers the state that explained most operations.
  void note_stuck(const State& state, std::int64_t end) {
    const auto done = static_cast<std::size_t>(std::ranges::count(state.done, 1));
    if (done < most_done_) return;
    most_done_ = done;
    stuck_ = state;
    stuck_end_ = end;
  }
  // That state, the operations that it does not explain, and those at the same time.
  std::string explain_stuck() {
    text_ = "explained " + std::to_string(most_done_) + " of " + std::to_string(operations_.size()) + " operations:\n";
    describe(stuck_, 0, "");
    std::int64_t from = stuck_end_;
    for (std::size_t i = 0; i < operations_.size(); ++i)
      if (open(stuck_, i, stuck_end_) && operations_[i].known) from = std::min(from, operations_[i].begun);
    for (std::size_t i = 0; i < operations_.size(); ++i) {
      const TreeOperation& operation = operations_[i];
      const bool before = operation.known && operation.ended < from;
      if (before || operation.begun > stuck_end_) continue;
      text_ += (stuck_.done[i] ? "  explained  " : "  left       ") + operation.text() + "\n";
    }
    return text_;
  }
  void describe(const State& state, std::size_t node, const std::string& path) {
    for (std::size_t name = 0; name < kNames; ++name) {
      const std::size_t next = state.nodes[node].entries[name];
      if (next == 0) continue;
      const std::string at = path + "/" + static_cast<char>('a' + name);
      const Node& found = state.nodes[next];
      text_ += "  " + at + (found.directory ? "/" : " = " + std::to_string(found.value)) + "\n";
      if (found.directory) describe(state, next, at);
    }
  }

  std::uint8_t last(std::size_t i, std::size_t which) const { return paths_[i][which].back(); }
  std::size_t entry(const State& state, std::size_t i, std::size_t which, std::size_t directory) const {
    return state.nodes[directory].entries[last(i, which)];
  }
  // Directories to which the path has led.
  const NodeSet& reached(const State& state, std::size_t i, std::size_t which) const {
    return state.walks[i][which].reached[paths_[i][which].size() - 1];
  }
  // Directories that have the path now.
  NodeSet current(const State& state, std::size_t i, std::size_t which) const {
    const Names& names = paths_[i][which];
    NodeSet now;
    if (names.size() == 1) now.add(0);
    if (names.size() > 1)
      state.walks[i][which].reached[names.size() - 2].any([&](std::size_t above) {
        const std::size_t next = state.nodes[above].entries[names[names.size() - 2]];
        if (next != 0 && state.nodes[next].directory) now.add(next);
        return false;
      });
    return now;
  }
  static bool is_directory(const State& state, std::size_t node) { return node != 0 && state.nodes[node].directory; }
  static bool is_empty(const State& state, std::size_t node) {
    return std::ranges::all_of(state.nodes[node].entries, [](std::uint16_t next) { return next == 0; });
  }
  // True when `node` is `above` or below it.
  static bool is_below(const State& state, std::size_t node, std::size_t above) {
    if (node == above) return true;
    return std::ranges::any_of(state.nodes[above].entries,
                               [&](std::uint16_t next) { return next != 0 && is_below(state, node, next); });
  }

  // Whether the state explains what a read returned.
  bool result(const State& state, std::size_t i) const {
    const TreeOperation& operation = operations_[i];
    return reached(state, i, 0).any([&](std::size_t directory) {
      const std::size_t found = entry(state, i, 0, directory);
      if (found == 0) return false;
      const Node& node = state.nodes[found];
      if (operation.kind == Kind::read) return !node.directory && node.value == operation.value;
      return node.mode == operation.value && (node.directory || node.names == operation.links);
    });
  }

  // Whether the state explains why the operation was refused.
  bool refusal(const State& state, std::size_t i) const {
    const TreeOperation& operation = operations_[i];
    const std::array<Walk, 2>& walks = state.walks[i];
    const Code why = *operation.refused;
    if (why == Code::not_found && (walks[0].missing || walks[1].missing)) return true;
    if (why == Code::not_directory && (walks[0].blocked || walks[1].blocked)) return true;
    return reached(state, i, 0).any([&](std::size_t from) {
      const std::size_t source = entry(state, i, 0, from);
      if (operation.to.empty()) return refused_one(state, operation.kind, why, source);
      // These are found before the second path is resolved.
      if (why == Code::not_found && source == 0) return true;
      if (why == Code::is_directory && operation.kind == Kind::copy && is_directory(state, source)) return true;
      return reached(state, i, 1).any([&](std::size_t to) {
        return refused_two(state, operation.kind, why, from, source, to, entry(state, i, 1, to));
      });
    });
  }
  static bool refused_one(const State& state, Kind kind, Code why, std::size_t node) {
    const bool directory = is_directory(state, node);
    const bool makes = kind == Kind::put || kind == Kind::put_absent || kind == Kind::mkdir;
    if (why == Code::not_found) return node == 0 && !makes;
    if (why == Code::exists) return node != 0 && makes && kind != Kind::put;
    if (why == Code::is_directory) return directory && kind != Kind::mkdir && kind != Kind::rmdir && kind != Kind::stat;
    if (why == Code::not_directory) return node != 0 && !directory && kind == Kind::rmdir;
    return why == Code::not_empty && kind == Kind::rmdir && directory && !is_empty(state, node);
  }
  static bool refused_two(const State& state, Kind kind, Code why, std::size_t from, std::size_t source, std::size_t to,
                          std::size_t target) {
    const bool moves = kind == Kind::rename || kind == Kind::rename_absent;
    const bool directory = is_directory(state, source), onto = is_directory(state, target);
    const bool into_itself = directory && is_below(state, to, source);
    const bool onto_above = onto && is_below(state, from, target);
    if (why == Code::not_found) return kind == Kind::exchange && target == 0;
    if (source == 0) return false;
    if (why == Code::exists) return target != 0 && (kind == Kind::link || kind == Kind::rename_absent);
    if (why == Code::is_directory)
      return moves ? !directory && onto
                   : (kind == Kind::link && directory) || (kind == Kind::copy && (directory || onto));
    if (why == Code::not_directory) return moves && directory && target != 0 && !onto;
    if (why == Code::not_empty) return moves && onto && (directory ? !is_empty(state, target) : onto_above);
    return why == Code::invalid_argument && (into_itself || (kind == Kind::exchange && onto_above)) &&
           kind != Kind::copy;
  }

  // The states that the operation can lead to.
  std::vector<State> changes(const State& state, std::size_t i) const {
    const TreeOperation& operation = operations_[i];
    std::vector<State> next;
    auto add = [&](auto change) {
      State after = state;
      finish(after, i);
      if (change(after)) next.push_back(std::move(after));
    };
    if (operation.to.empty()) {
      current(state, i, 0).any([&](std::size_t directory) {
        add([&](State& after) { return change_one(after, i, directory); });
        return false;
      });
      return next;
    }
    const NodeSet sources = operation.kind == Kind::copy ? reached(state, i, 0) : current(state, i, 0);
    sources.any([&](std::size_t from) {
      current(state, i, 1).any([&](std::size_t to) {
        add([&](State& after) { return change_two(after, i, from, to); });
        return false;
      });
      return false;
    });
    return next;
  }

  // Each changes the state, or returns false if the operation would have been refused.
  bool write(State& state, std::size_t i, std::size_t which, std::size_t directory, std::uint64_t value,
             std::uint64_t mode) const {
    const std::size_t found = entry(state, i, which, directory);
    if (is_directory(state, found)) return false;
    if (operations_[i].kind == Kind::write) {
      state.nodes[found].value = value;
      return true;
    }
    // A new file takes the name. Other names keep the old one.
    if (found != 0) mode = state.nodes[found].mode;
    if (found != 0) remove(state, found);
    Node& made = state.nodes[i + 1];
    made.value = value;
    made.mode = mode;
    made.names = 1;
    state.nodes[directory].entries[last(i, which)] = static_cast<std::uint16_t>(i + 1);
    return true;
  }
  static void remove(State& state, std::size_t node) {
    Node& gone = state.nodes[node];
    if (gone.directory || --gone.names == 0) gone = Node();
  }
  bool change_one(State& state, std::size_t i, std::size_t directory) const {
    const TreeOperation& operation = operations_[i];
    const std::size_t found = entry(state, i, 0, directory);
    std::uint16_t& name = state.nodes[directory].entries[last(i, 0)];
    switch (operation.kind) {
      case Kind::put:
        return write(state, i, 0, directory, operation.value, kNewFileMode);
      case Kind::put_absent:
        return found == 0 && write(state, i, 0, directory, operation.value, kNewFileMode);
      case Kind::write:
        return found != 0 && write(state, i, 0, directory, operation.value, kNewFileMode);
      case Kind::mkdir:
        if (found != 0) return false;
        state.nodes[i + 1].directory = 1;
        state.nodes[i + 1].mode = kNewDirectoryMode;
        name = static_cast<std::uint16_t>(i + 1);
        return true;
      case Kind::unlink:
      case Kind::rmdir:
        if (found == 0 || is_directory(state, found) != (operation.kind == Kind::rmdir)) return false;
        if (operation.kind == Kind::rmdir && !is_empty(state, found)) return false;
        name = 0;
        remove(state, found);
        return true;
      default:
        if (found == 0) return false;
        state.nodes[found].mode = operation.value;
        return true;
    }
  }
  bool change_two(State& state, std::size_t i, std::size_t from, std::size_t to) const {
    const Kind kind = operations_[i].kind;
    const std::size_t source = entry(state, i, 0, from), target = entry(state, i, 1, to);
    const bool directory = is_directory(state, source), onto = is_directory(state, target);
    std::uint16_t& old_name = state.nodes[from].entries[last(i, 0)];
    std::uint16_t& new_name = state.nodes[to].entries[last(i, 1)];
    if (source == 0) return false;
    if (kind == Kind::copy)
      return !directory && write(state, i, 1, to, state.nodes[source].value, state.nodes[source].mode);
    if (kind == Kind::link) {
      if (directory || target != 0) return false;
      ++state.nodes[source].names;
      new_name = static_cast<std::uint16_t>(source);
      return true;
    }
    if (kind == Kind::rename_absent && target != 0) return false;
    if (kind == Kind::exchange && target == 0) return false;
    if (source == target) return true;  // the same file
    if (directory && is_below(state, to, source)) return false;
    if (kind == Kind::exchange) {
      if (onto && is_below(state, from, target)) return false;
      std::swap(old_name, new_name);
      return true;
    }
    if (target != 0 && (directory != onto || (onto && !is_empty(state, target)))) return false;
    old_name = 0;
    new_name = static_cast<std::uint16_t>(source);
    if (target != 0) remove(state, target);
    return true;
  }

  const std::vector<TreeOperation>& operations_;
  const std::uint64_t steps_max_;
  std::vector<std::array<Names, 2>> paths_;
  std::unordered_set<std::uint64_t> seen_;
  std::uint64_t steps_ = 0;
  std::size_t most_done_ = 0;
  State stuck_;
  std::int64_t stuck_end_ = 0;
  std::string text_;
};

std::string draw_path(Random& random) {
  std::string path;
  const std::uint64_t depth = 1 + random.below(2) + (random.chance(0.3) ? 1 : 0);
  for (std::uint64_t i = 0; i < depth; ++i) path += std::string("/") + static_cast<char>('a' + random.below(3));
  return path;
}

const char* name_of(Kind kind) {
  static const char* const kWords[] = {"put",      "put_absent", "copy",  "mkdir", "link",  "rename", "rename_absent",
                                       "exchange", "unlink",     "rmdir", "write", "chmod", "read",   "stat"};
  return kWords[static_cast<std::size_t>(kind)];
}

}  // namespace

std::string TreeOperation::text() const {
  std::string text = std::to_string(begun) + " to " + (known ? std::to_string(ended) : "?") + ": " + name_of(kind);
  text += " " + path + (to.empty() ? "" : " " + to);
  if (refused) return text + ": " + code_info(*refused).name;
  return text + (known ? ": ok, " : ": unknown, ") + std::to_string(value);
}

TreeOperation draw_operation(Random& random, std::uint64_t value) {
  static constexpr Kind kDrawn[] = {
      Kind::put,           Kind::put,      Kind::put,      Kind::put_absent, Kind::copy,   Kind::copy,   Kind::mkdir,
      Kind::mkdir,         Kind::mkdir,    Kind::mkdir,    Kind::link,       Kind::rename, Kind::rename, Kind::rename,
      Kind::rename_absent, Kind::exchange, Kind::exchange, Kind::unlink,     Kind::rmdir,  Kind::chmod,  Kind::read,
      Kind::read,          Kind::read,     Kind::stat,     Kind::write,      Kind::write};
  TreeOperation operation;
  operation.kind = kDrawn[random.below(std::size(kDrawn))];
  operation.path = draw_path(random);
  operation.value = value;
  if (operation.kind == Kind::chmod) operation.value = 0600 + random.below(0100);
  if (operation.kind == Kind::write && random.chance(0.3)) operation.value = 0;
  const bool two = operation.kind == Kind::copy || operation.kind == Kind::link || operation.kind == Kind::rename ||
                   operation.kind == Kind::rename_absent || operation.kind == Kind::exchange;
  if (two) operation.to = draw_path(random);
  return operation;
}

TreeVerdict check_tree_history(std::vector<TreeOperation> history, std::uint64_t steps_max) {
  CHECK(history.size() <= kOperationsMax);
  return Search(history, steps_max).run();
}

}  // namespace vnetfs::sim
