// What a change of the namespace tells the ledger (docs/design/ledger.md). Its commit writes the events that are
// below a directory with `audit=on`, and those of administration.
#pragma once

#include "node/model/ledger/ledger_event.h"
#include "node/server/namespace/entry_location.h"
#include "node/server/namespace/planned_change.h"

namespace vnetfs::node {

class NamespacePlan;
class TreeTransaction;

struct FileEvent {
  ChangedName at;
  LedgerEvent event;  // without its paths, unless they are not those of the places
  std::optional<ChangedName> from;
  std::optional<Id> directory;   // the one that is changed, whose own policy counts, too
  bool administrative = false;   // it is recorded in any directory
  bool has_other_paths = false;  // the file has names besides `at`, which may be audited

  FileEvent(ChangedName place, const char* action);
  // The file as it is after the change.
  FileEvent& of(const Inode& file);
  FileEvent& of(const Entry& entry);
  FileEvent& sets(const AttributeChange& change);
};

// Adds the events of its changes to the plan. Unless some directory of the cluster `audits`, most are left out. Returns
// whether any was; the commit then verifies that.
bool add_change_events(NamespacePlan& plan, bool audits);
// Adds an event that is no change of a file. The result is valid until the next call.
FileEvent& note_administration(NamespacePlan& plan, const ChangeTarget& at, const char* action);

struct RecordedEvents {
  std::vector<LedgerEvent> events;
  bool may_wait = false;       // for space in the backlog
  bool extends_audit = false;  // a directory is moved into an audited one
};
// Returns the events of the plan that are to be recorded.
Task<Result<RecordedEvents>> select_events(TreeTransaction& tx, NamespacePlan& plan);

}  // namespace vnetfs::node
