// The one description of what a plan does to a file or directory. Its commit derives all else from that: the rights
// that it needs, what locks forbid, what quotas count, the events of the ledger, and the record of the journal.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "node/model/protocol/change.h"
#include "node/server/namespace/entry_location.h"
#include "node/server/namespace/new_content.h"

namespace vnetfs::node {

enum class Action : std::uint8_t {
  create,
  restore,  // from the trash
  link,
  write,    // a new content for the same file
  replace,  // a new file in place of one that the plan displaces
  attributes,
  rename,
  exchange,  // each of the two names has such a change
  remove,
  displace,  // the file loses its name to another one
  keep,      // a noncurrent version or a delete marker is added
  promote,   // a noncurrent version becomes current
  lease,     // a client may buffer writes from now on
  internal,  // nothing to report: a compaction, the end of a lease, a time of access
};

// What becomes of the content that a file had before a plan. Unless the plan says so, a version is deleted.
enum class Fate : std::uint8_t {
  deleted,
  bypassed,     // the same, despite a retention in governance mode
  unversioned,  // no versions are kept where it is
  kept,         // it stays as a version
  superseded,   // the same, and the client knows that, so a lock does not forbid it
};

// A name, and the target that tells who changes it.
struct ChangedName {
  const ChangeTarget* target;
  Id directory;
  std::string name;

  ChangedName(const ChangeTarget& at) : target(&at), directory(at.directory.id), name(at.name) {}  // NOLINT
  ChangedName(const ChangeTarget& by, const EntryLocation& at) : target(&by), directory(at.directory), name(at.name) {}
  // Whether the target has the present path of this name. That in a handle may be outdated.
  bool is_resolved() const {
    return !target->above.empty() && target->directory.id == directory && target->name == name;
  }
};

struct PlannedChange {
  Action action;
  ChangedName at;
  // At least one is set. After a removal, a file remains if it has other names, is open, or is linked from the trash.
  std::optional<Inode> before, after;
  std::optional<ChangedName> from;  // of a rename, an exchange or a link
  bool nameless = false;            // the file has lost the name `at`, which its handle still has

  std::optional<Id> charged_to;  // for quotas, in place of the directory of `at`

  // The following details go into the ledger. What they point to must outlive the plan.
  const AttributeChange* requested = nullptr;
  std::span<const ChangeStep> steps;
  const char* administration = nullptr;  // if set, the change is recorded under this name, in any directory

  const Inode& file() const { return after ? *after : *before; }
  bool of_directory() const { return file().type == FileType::directory; }
  bool takes_name() const { return action == Action::remove || action == Action::displace; }
};

}  // namespace vnetfs::node
