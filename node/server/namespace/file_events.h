// What a change of the namespace tells the ledger (docs/design/ledger.md). A plan notes its events, and its commit
// writes those that are below a directory with `audit=on`.
#pragma once

#include "node/model/ledger/ledger_event.h"
#include "node/server/namespace/entry_location.h"

namespace vnetfs::node {

class NamespacePlan;
class TreeTransaction;

// A name, and the target that tells who changes it.
struct EventPlace {
  const ChangeTarget* target;
  Id directory;
  std::string name;

  EventPlace(const ChangeTarget& at) : EventPlace(at, at.directory.id, at.name) {}  // NOLINT
  EventPlace(const ChangeTarget& by, const Id& in, std::string entry)
      : target(&by), directory(in), name(std::move(entry)) {}
};

struct FileEvent {
  EventPlace at;
  LedgerEvent event;  // without its paths, unless they are not those of the places
  std::optional<EventPlace> from;
  std::optional<Id> directory;   // the one that is changed, whose own policy counts, too
  bool administrative = false;   // it is recorded in any directory
  bool has_other_paths = false;  // the file has names besides `at`, which may be audited

  FileEvent(EventPlace place, const char* action);
  // The file as it is after the change.
  FileEvent& of(const Inode& file);
  FileEvent& of(const Entry& entry);
  FileEvent& sets(const AttributeChange& change);
};

// Adds an event to the plan. Returns null if no directory of the cluster is audited, which the commit then verifies.
// Otherwise the result is valid until the next call.
FileEvent* note_event(TreeTransaction& tx, NamespacePlan& plan, EventPlace at, const char* action);
// The same for a change of the content or attributes of a file. One without any name has events, too, since a
// link or the trash can give it one.
FileEvent* note_change(TreeTransaction& tx, NamespacePlan& plan, const ChangeTarget& at, const char* action,
                       const Slot& slot, const Inode& file);
void note_creation(TreeTransaction& tx, NamespacePlan& plan, EventPlace at, const Inode& file);
FileEvent& note_administration(NamespacePlan& plan, const ChangeTarget& at, const char* action);

struct RecordedEvents {
  std::vector<LedgerEvent> events;
  bool may_wait = false;       // for space in the backlog
  bool extends_audit = false;  // a directory is moved into an audited one
};
// Those events of the plan that are to be recorded.
Task<Result<RecordedEvents>> select_events(TreeTransaction& tx, NamespacePlan& plan);

}  // namespace vnetfs::node
