// Checks histories of operations on a small directory tree, with the meaning that POSIX gives to paths:
//
//   - Every operation takes effect, or is refused, at one moment between its call and its return.
//   - When a change succeeds, the last directory of each of its paths has that path at that moment.
//   - Every directory further up was there at some moment during the call, one after the other. For reads, and for
//     operations that are refused, this also applies to the last directory.
//
// Like the linearizability checker, it searches for an order of the operations that explains all results.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/random.h"
#include "node/model/protocol/edit_request.h"

namespace vnetfs::sim {

struct TreeOperation {
  enum class Kind : std::uint8_t {
    put,         // create or replace a file with content `value`
    put_absent,  // create it
    copy,        // `path` to `to`
    mkdir,
    link,  // a second name `to` for `path`
    rename,
    rename_absent,  // only if `to` does not exist
    exchange,
    unlink,
    rmdir,
    write,  // change an existing file in place, to the content `value`; 0: truncate it
    chmod,  // to `value`
    read,   // returns the content in `value`
    stat,   // returns the mode in `value`, and the number of names of a file in `links`
  };
  Kind kind = Kind::read;
  std::string path, to;  // such as "/a/b"
  std::uint64_t value = 0;
  std::uint32_t links = 0;
  std::optional<Code> refused;
  std::int64_t begun = 0, ended = 0;
  bool known = true;  // if false, it may have taken effect at any time after it began, or never

  bool reads() const { return kind == Kind::read || kind == Kind::stat; }
  std::string text() const;
};

// The mode of new files and directories.
inline constexpr std::uint64_t kNewFileMode = 0600, kNewDirectoryMode = 0700;

// A random operation on few names, so that concurrent ones concern the same files and directories. `value`: unique in
// the history, for new contents.
TreeOperation draw_operation(Random& random, std::uint64_t value);

// The change for an operation of the kind `write`.
inline node::EditRequest order_to_write(std::uint64_t value) {
  node::EditRequest order;
  if (value > 0) order.bytes = to_vector(as_bytes(std::to_string(value)));
  if (value > 0) order.ranges.push_back(node::FileRange{0, order.bytes.size()});
  order.size = order.bytes.size();
  return order;
}

struct TreeVerdict {
  bool holds = true;
  bool decided = true;  // false: given up after too many steps
  std::string text;     // the operations concerned
  std::uint64_t steps = 0;
};

// The tree is empty at first.
TreeVerdict check_tree_history(std::vector<TreeOperation> history, std::uint64_t steps_max = 300'000);

}  // namespace vnetfs::sim
