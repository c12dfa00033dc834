#include "node/server/namespace/change_rules.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "dht/partition/journal.h"
#include "node/model/schema/path_text.h"
#include "node/server/namespace/quota_checks.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kRulesPublishedAtOnce = 64;

// The original is read after the copy, so a slow caller cannot replace a later revision.
Task<Status> publish_in(Tree& tree, Id bin, Duration timeout) {
  while (true) {
    CO_ASSIGN_OR_RETURN(const auto copy,
                        co_await read_stored<ChangeRules>(tree.records(), ChangeRules::key(bin), timeout));
    CO_ASSIGN_OR_RETURN(const auto original, co_await read_rules(tree, timeout));
    if (copy.value.revision == original.value.revision) co_return Status();
    BatchPlan plan;
    plan.require_version(ChangeRules::key(bin), copy.version);
    plan.write(ChangeRules::key(bin), encode_record(original.value));
    auto written = co_await tree.records().commit(plan.take(), timeout);
    if (!written.ok() && !written.is(Code::outcome_unknown)) co_return written.error();
    if (written.ok() && written->done) co_return Status();
  }
}

// Nothing if the change is not reported under its name.
std::optional<ChangeKind> reported_kind(Action action) {
  switch (action) {
    case Action::create:
    case Action::restore:
    case Action::link:
    case Action::keep:
    case Action::exchange:
      return ChangeKind::created;
    case Action::write:
    case Action::replace:
      return ChangeKind::modified;
    case Action::attributes:
      return ChangeKind::attributes;
    case Action::promote:
    case Action::rename:
      return ChangeKind::renamed;
    case Action::remove:
      return ChangeKind::removed;
    case Action::displace:
    case Action::lease:
    case Action::internal:
      break;
  }
  return std::nullopt;
}

// It also has the directories of changes that are not reported, since they may be those of a mirror.
JournalRecord journal_of(const NamespacePlan& plan) {
  JournalRecord record;
  for (const PlannedChange& change : plan.changes()) {
    const Inode& file = change.takes_name() ? *change.before : change.file();
    if (change.action == Action::internal || file.links == 0) continue;
    JournalChange reported{.file = ChangedFile::of(file), .at = record.name(change.at.directory, change.at.name)};
    if (change.from) reported.from = record.name(change.from->directory, change.from->name);
    if (change.takes_name() && file.links > 1 && change.after)
      record.changes.push_back(
          {.kind = ChangeKind::attributes, .file = ChangedFile::of(*change.after), .other_names = true});
    const std::optional<ChangeKind> kind = reported_kind(change.action);
    if (!kind) continue;
    reported.kind = *kind;
    reported.file.stays = change.takes_name() && plan.fate_of(file.id) >= Fate::kept;
    reported.other_names = !change.takes_name() && (change.nameless || file.links > 1);
    if (change.nameless) reported.at.reset();
    if (change.action == Action::link) reported.from.reset();
    record.changes.push_back(std::move(reported));
  }
  return record;
}

Status check_mirror_targets(const ChangeRules& rules, const JournalRecord& record, std::uint64_t token) {
  const auto own = std::ranges::find(rules.targets, token, &MirrorTarget::token);
  if (token != 0 && own == rules.targets.end()) return mirror_superseded();
  if (rules.targets.empty()) return Status();
  for (const JournalDirectory& directory : record.directories)
    if (token == 0) RETURN_IF_ERROR(rules.check_writable(directory.path, false));
  for (const JournalChange& change : record.changes) {
    for (const std::optional<JournalName>* name : {&change.at, &change.from}) {
      if (!*name || record.directories[(*name)->directory].path.empty()) continue;
      const std::string path = path_with_name(record.directories[(*name)->directory].path, (*name)->name);
      if (token == 0) RETURN_IF_ERROR(rules.check_writable(path, change.from.has_value()));
      if (token != 0 && !is_within(own->path, path))
        return Error(Code::permission_denied, "permission denied: a mirror can change only its target");
    }
  }
  return Status();
}

}  // namespace

Status ChangeRules::check_writable(const std::string& path, bool below) const {
  for (const MirrorTarget& target : targets)
    if (is_within(target.path, path) || (below && is_within(path, target.path)))
      return Error(Code::permission_denied, Reason::mirror_target,
                   "permission denied: the target of a mirror is read-only until 'vortex mirror promote'");
  return Status();
}

Error mirror_superseded() {
  return Error(Code::superseded, "another node runs the mirror, or its target was promoted");
}

Result<Id> first_bin(Tree& tree) {
  if (tree.partition_keys().bins().empty()) return Error(Code::busy, "the node is starting");
  return tree.partition_keys().bins().front();
}

Task<Result<StoredRecord<ChangeRules>>> read_rules(Tree& tree, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree));
  co_return co_await read_stored<ChangeRules>(tree.records(), ChangeRules::key(bin), timeout);
}

Task<Status> write_rules(Tree& tree, StoredRecord<ChangeRules> rules, dht::Batch batch, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree));
  rules.value.revision = tree.env().random().next() | 1;
  batch.conditions.push_back({.key = ChangeRules::key(bin), .version = rules.version});
  batch.writes.push_back({ChangeRules::key(bin), encode_record(rules.value)});
  auto written = co_await tree.records().commit(std::move(batch), timeout);
  if (!written.ok() && !written.is(Code::outcome_unknown)) co_return written.error();
  if (!written.ok() || !written->done) co_return Code::busy;
  co_return co_await publish_rules(tree, timeout);
}

Task<Status> publish_rules(Tree& tree, Duration timeout) {
  const std::vector<Id>& bins = tree.partition_keys().bins();
  BoundedTasks tasks(tree.env().loop(), kRulesPublishedAtOnce);
  for (std::size_t i = 1; i < bins.size(); ++i) co_await tasks.start(publish_in(tree, bins[i], timeout));
  co_return co_await tasks.join();
}

std::shared_ptr<const ChangeRules> KnownRules::require(const Id& bin, dht::Batch& batch) const {
  batch.conditions.push_back({.key = ChangeRules::key(bin)});
  const auto known = known_.find(bin);
  if (known == known_.end()) return nullptr;
  batch.conditions.back().version = known->second.version;
  return known->second.value;
}

Status KnownRules::learn(const Id& bin, const std::optional<dht::Record>& found) {
  known_.erase(bin);
  if (!found) return Status();
  ASSIGN_OR_RETURN(ChangeRules rules, decode_record<ChangeRules>(found->value));
  known_[bin] = {found->version, std::make_shared<const ChangeRules>(std::move(rules))};
  return Status();
}

Task<Result<std::string>> KnownRules::path_of(const NamespacePlan& plan, Id directory, Duration timeout) {
  auto tells = [&directory](const ChangedName& at) {
    return at.directory == directory && !at.name.empty() && at.is_resolved();
  };
  for (const PlannedChange& change : plan.changes()) {
    const ChangedName& at = change.from && tells(*change.from) ? *change.from : change.at;
    if (!tells(at)) continue;
    const std::string path = at.target->path.to_string();
    co_return path.substr(0, std::max<std::size_t>(path.rfind('/'), 1));
  }
  const auto path = co_await tree_.ancestors().path_of(directory, Ancestors::Source::cache, timeout);
  if (path.is(Code::not_found) || path.is(Code::stale)) co_return std::string();
  if (!path.ok()) co_return path.error();
  co_return path->to_string();
}

Task<Status> KnownRules::apply(const ChangeRules& rules, Id bin, const NamespacePlan& plan, dht::Batch& batch,
                               Duration timeout) {
  const std::uint64_t token = plan.targets().front()->caller.mirror_token;
  if (!rules.journal && rules.targets.empty() && token == 0) co_return Status();
  JournalRecord record = journal_of(plan);
  for (JournalDirectory& directory : record.directories) {
    CO_ASSIGN_OR_RETURN(directory.path, co_await path_of(plan, directory.id, timeout));
  }
  // The administrators of this cluster decide how much space a mirror may take.
  auto limits = [](const PlannedChange& change) { return change.requested && sets_only_quota(*change.requested); };
  if (token != 0 || !std::ranges::all_of(plan.changes(), limits))
    CO_RETURN_IF_ERROR(check_mirror_targets(rules, record, token));
  if (!rules.journal || record.changes.empty()) co_return Status();
  for (JournalDirectory& directory : record.directories)
    if (directory.path.size() > kPathMax) directory.path.clear();
  record.time = tree_.wall_now();
  batch.writes.push_back(dht::journal_append(bin, tree_.env().random().next(), encode_record(record)));
  co_return Status();
}

}  // namespace vnetfs::node
