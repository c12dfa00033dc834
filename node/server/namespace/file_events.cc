#include "node/server/namespace/file_events.h"

#include <algorithm>

#include "node/model/access/access_events.h"
#include "node/model/access/tenant_names.h"
#include "node/model/ledger/content_digest.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/file_description.h"
#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

namespace {

// Nothing: the event is not recorded. Of two reasons, the greater one counts.
using ReasonToRecord = std::optional<EventReason>;

// Finds out where the names of one plan are. The path in a handle does not tell: directories may have been moved.
class EventLocator {
 public:
  explicit EventLocator(TreeTransaction& tx) : tx_(tx), tree_(tx.tree()) {}

  Task<Result<ReasonToRecord>> reason_at(const ChangedName& place) {
    const bool resolved = place.is_resolved();
    if (!resolved) {
      if (tree_.audit().is_unaudited(place.directory, tree_.env().now())) co_return ReasonToRecord();
      CO_RETURN_IF_ERROR(co_await ascend(place.directory));
      // Otherwise a path that is too long would escape the audit.
      if (!above_) co_return ReasonToRecord(EventReason::precaution);
    }
    const std::vector<Id>& above = resolved ? place.target->above : above_->ids;
    CO_ASSIGN_OR_RETURN(const DirectorySettings applied, co_await tree_.ancestors().settings_along(above, tx_.left()));
    if (applied.audit) co_return ReasonToRecord(EventReason::audit);
    if (!resolved) tree_.audit().note_unaudited(place.directory, begun_);
    co_return ReasonToRecord();
  }

  Task<Result<std::string>> path_of(const ChangedName& place) {
    if (place.is_resolved() || place.directory.is_zero()) co_return place.target->path.to_string();
    CO_RETURN_IF_ERROR(co_await ascend(place.directory));
    std::string path = above_ ? above_->path.to_string() : unknown_path(place.directory);
    if (!place.name.empty()) path.append(path == "/" ? "" : "/").append(place.name);
    co_return path;
  }

 private:
  Task<Status> ascend(Id directory) {
    if (std::exchange(directory_, directory) == directory) co_return Status();
    auto found = co_await tree_.ancestors().ascend(directory, tx_.left());
    above_.reset();
    if (found.is(Code::not_found)) co_return Status();
    CO_ASSIGN_OR_RETURN(above_, std::move(found));
    co_return Status();
  }

  TreeTransaction& tx_;
  Tree& tree_;
  const Instant begun_ = tx_.tree().env().now();
  Id directory_;
  std::optional<Lineage> above_;  // of that directory; none if it was removed, or is too deep
};

// Neither of two tenants learns the path of the other, nor whether that is audited.
void add_for_tenants(std::vector<LedgerEvent>& events, FileEvent& noted, ReasonToRecord here, ReasonToRecord before) {
  auto tenant_at = [&rights = noted.at.target->caller.rights](const std::string& path) {
    return path.starts_with('/') || !rights ? tenant_of_path(path) : rights->tenant();
  };
  auto add = [&](LedgerEvent event, ReasonToRecord reason) {
    if (reason) event.tenant = tenant_at(event.path);
    event.reason = reason.value_or(EventReason::audit);
    // It must not serve as a proof, since the next change of this path may have no entry.
    if (reason == EventReason::precaution) event.content.clear();
    events.push_back(std::move(event));
  };
  LedgerEvent& event = noted.event;
  if (!event.from.empty() && tenant_at(event.from) != tenant_at(event.path)) {
    LedgerEvent source = event;
    source.path = std::exchange(event.from, std::string());
    source.from = source.content = std::string();
    source.action += " away";
    add(std::move(source), std::exchange(before, std::nullopt));
  }
  add(std::move(event), std::max(here, before));
}

// Null if the change has no event.
const char* event_name_of(const PlannedChange& change) {
  if (change.administration != nullptr) return change.administration;
  switch (change.action) {
    case Action::create:
      return change.of_directory() ? "mkdir" : "create";
    case Action::restore:
      return "restore";
    case Action::link:
      return "link";
    case Action::write:
    case Action::replace:
      return "write";
    case Action::attributes:
      return change.requested != nullptr ? "attributes" : nullptr;
    case Action::keep:
      return "create";
    case Action::promote:
    case Action::rename:
      return "rename";
    case Action::exchange:
      return "exchange";
    case Action::remove:
      return "remove";
    case Action::displace:
      return change.of_directory() ? "remove" : nullptr;
    case Action::lease:
    case Action::internal:
      break;
  }
  return nullptr;
}

FileEvent event_of(const PlannedChange& change, ChangedName at, const char* name) {
  FileEvent noted(std::move(at), name);
  noted.from = change.from;
  noted.administrative = change.administration != nullptr;
  if (noted.administrative || (change.action != Action::write && change.action != Action::attributes)) return noted;
  // A file without any name has events, too, since a link or the trash can give it one.
  noted.has_other_paths = change.file().links > (change.nameless ? 0u : 1u);
  // The path must not be taken for one that has the new content.
  if (change.nameless) noted.event.action += " moved";
  return noted;
}

void add_events_of(const PlannedChange& change, const char* name, std::vector<FileEvent>& events) {
  const Inode& file = change.file();
  const Entry entry = entry_of(change.of_directory() ? EntryKind::directory : EntryKind::linked, file.id, file.type);
  for (std::size_t i = 0; i + 1 < change.steps.size(); ++i) {
    const ChangeStep& step = change.steps[i];
    events.push_back(event_of(change, *step.target, name));
    events.back().of(entry).event.with("size", step.size).with("etag", to_hex(step.etag));
  }
  events.push_back(event_of(change, change.steps.empty() ? change.at : *change.steps.back().target, name));
  if (change.takes_name() || change.action == Action::attributes || (change.of_directory() && change.before)) {
    events.back().of(entry);
  } else {
    events.back().of(file);
  }
  if (change.requested != nullptr) events.back().sets(*change.requested);
}

}  // namespace

FileEvent::FileEvent(ChangedName place, const char* action)
    : at(std::move(place)), event(event_by(at.target->caller.rights.get(), action)) {}

FileEvent& FileEvent::of(const Inode& file) {
  event.content = content_digest(file);
  event.with("inode", file.id.short_hex());
  if (file.type == FileType::regular) event.with("size", file.size);
  if (file.manifest) event.with("etag", to_hex(file.etag));
  if (file.type == FileType::symlink) event.with("target", file.target);
  return *this;
}

FileEvent& FileEvent::of(const Entry& entry) {
  if (entry.kind == EntryKind::directory) directory = entry.id;
  event.with("inode", entry.id.short_hex());
  return *this;
}

FileEvent& FileEvent::sets(const AttributeChange& change) {
  // Proofs rely on this one, so it comes first: a long detail is cut off.
  if (change.settings.has("audit")) {
    event.with("audit", change.settings.values.text_of("audit"));
    if (change.settings.values.audit) event.reason = EventReason::audit;
  }
  for (const std::string& name : change.settings.names)
    if (name != "audit") event.with(name, change.settings.values.text_of(name));
  if (change.mode) event.with("mode", mode_text(Inode{.attributes = {.mode = *change.mode}}).substr(1));
  if (change.uid) event.with("uid", *change.uid);
  if (change.gid) event.with("gid", *change.gid);
  if (change.modified) event.with("modified", time_text(*change.modified));
  if (const std::optional<FilePolicy>& policy = change.policy) {
    event.with("replicas", policy->replicas).with("min-replicas", policy->replicas_min);
    event.with("inline-max", policy->inline_max).detail += " " + chunker::to_string(policy->chunks);
  }
  if (change.locking)
    event.with("default-retention", change.locking->own ? to_string(change.locking->mode) : "inherited");
  if (change.locking && change.locking->own) event.with("seconds", change.locking->period_s);
  if (const auto& term = change.lock.retention)
    event.with("retention", to_string(term->mode)).with("until", time_text(term->until));
  if (change.lock.legal_hold) event.with("legal-hold", *change.lock.legal_hold ? "on" : "off");
  if (change.lock.bypass_governance) event.with("bypass-governance", "yes");
  for (const Xattr& xattr : change.xattrs) event.with("xattr", xattr.name);
  for (const std::string& name : change.xattrs_gone) event.with("removed-xattr", name);
  // Documents come last, since a long detail is cut off. A request may have values that it does not name.
  DirectorySettings named;
  (void)change.settings.apply_to(named).ok();
  for (const std::string_view document : named.documents())
    if (!document.empty()) event.with("value", document);
  return *this;
}

bool add_change_events(NamespacePlan& plan, bool audits) {
  bool omits = false;
  for (const PlannedChange& change : plan.changes()) {
    const char* name = event_name_of(change);
    if (name == nullptr) continue;
    if (audits || change.administration != nullptr) {
      add_events_of(change, name, plan.events);
    } else {
      omits = true;
    }
  }
  return omits;
}

FileEvent& note_administration(NamespacePlan& plan, const ChangeTarget& at, const char* action) {
  plan.events.emplace_back(at, action).administrative = true;
  return plan.events.back();
}

Task<Result<RecordedEvents>> select_events(TreeTransaction& tx, NamespacePlan& plan) {
  RecordedEvents recorded;
  EventLocator locator(tx);
  for (FileEvent& noted : plan.events) {
    ReasonToRecord here = noted.event.reason, before;
    bool itself = false;
    if (!noted.administrative) {
      CO_ASSIGN_OR_RETURN(here, co_await locator.reason_at(noted.at));
    }
    if (noted.from) {
      CO_ASSIGN_OR_RETURN(before, co_await locator.reason_at(*noted.from));
    }
    if (noted.directory && !here) {
      const std::span<const Id> own(&*noted.directory, 1);
      CO_ASSIGN_OR_RETURN(const DirectorySettings settings,
                          co_await tx.tree().ancestors().settings_along(own, tx.left()));
      itself = settings.audit;
    }
    const bool audited = here || before || itself || noted.has_other_paths;
    // Any directory that is moved may have an audited one below it, whose paths then belong to other files.
    const bool moves_tree = noted.directory && noted.from;
    if (!audited && !moves_tree) continue;
    const bool removes = noted.event.action == "remove";
    // A new directory with the same name would not be audited.
    if (itself && (removes || noted.from)) plan.manages("move or remove a directory with audit=on");
    recorded.may_wait = recorded.may_wait || (audited && !noted.administrative && !removes);
    recorded.extends_audit = recorded.extends_audit || (moves_tree && here && !before);
    if (noted.event.path.empty()) {
      CO_ASSIGN_OR_RETURN(noted.event.path, co_await locator.path_of(noted.at));
    }
    if (noted.from) {
      CO_ASSIGN_OR_RETURN(noted.event.from, co_await locator.path_of(*noted.from));
    }
    ReasonToRecord anywhere;
    if (moves_tree || noted.has_other_paths) anywhere = EventReason::precaution;
    if (itself) anywhere = EventReason::audit;
    add_for_tenants(recorded.events, noted, std::max(here, anywhere), std::max(before, anywhere));
  }
  co_return recorded;
}

}  // namespace vnetfs::node
