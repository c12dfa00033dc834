// What a change of the namespace tells the ledger (docs/design/ledger.md). A plan notes its events, and its commit
// writes those that are below a directory with `audit=on`.
#pragma once

#include "node/model/ledger/ledger_event.h"
#include "node/server/namespace/entry_location.h"

namespace vnetfs::node {

class NamespacePlan;
class TreeTransaction;

// Of a file that can be changed through a name or a handle outside of the audited directory in which it is.
inline constexpr std::string_view kAuditedAttribute = "system.vortex.audited";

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
  LedgerEvent event;  // without its paths
  std::optional<EventPlace> from;
  std::optional<Id> directory;  // the one that is changed, whose own policy counts, too
  bool administrative = false;  // it is recorded in any directory
  bool marked = false;          // the same, because of kAuditedAttribute

  FileEvent(EventPlace place, const char* action);
  // The file as it is after the change.
  FileEvent& of(const Inode& file);
  FileEvent& of(const Entry& entry);
  FileEvent& sets(const AttributeChange& change);
};

// Adds an event to the plan. Returns null if no directory of the cluster is audited, which the commit then verifies.
// Otherwise the result is valid until the next call.
FileEvent* note_event(TreeTransaction& tx, NamespacePlan& plan, EventPlace at, const char* action);
// The same for a change of the content or attributes of a file, which has no event if the file has no name at all.
FileEvent* note_change(TreeTransaction& tx, NamespacePlan& plan, const ChangeTarget& at, const char* action,
                       const Slot& slot, const Inode& before);
void note_creation(TreeTransaction& tx, NamespacePlan& plan, EventPlace at, const Inode& file);
FileEvent& note_administration(NamespacePlan& plan, const ChangeTarget& at, const char* action);

// For a file that gets the name `to` by a rename or a link: sets kAuditedAttribute if that is needed.
Task<Status> mark_if_shared(TreeTransaction& tx, const ChangeTarget& from, const ChangeTarget& to, Inode& file);

struct RecordedEvents {
  std::vector<LedgerEvent> events;
  bool may_wait = false;       // for space in the backlog
  bool extends_audit = false;  // a directory is moved into an audited one
};
// Those events of the plan that are to be recorded.
Task<Result<RecordedEvents>> select_events(TreeTransaction& tx, NamespacePlan& plan);

}  // namespace vnetfs::node
