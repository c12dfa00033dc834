// The part of WriteLeaseService for directories.
#include <algorithm>
#include <set>

#include "base/join_or_cancel.h"
#include "base/log.h"
#include "node/model/access/private_uploads.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/schema/object_places.h"
#include "node/model/schema/session.h"
#include "node/model/schema/snapshot.h"
#include "node/server/admin/ask_members.h"
#include "node/server/leases/leased_directory.h"
#include "node/server/leases/write_lease_service.h"
#include "node/server/namespace/change_rules.h"
#include "node/server/service/direct_commit.h"

namespace vnetfs::node {

namespace {

// How long a member waits for its clients to store their entries before it responds.
constexpr Duration kDirectoriesStored = milliseconds(1500), kDirectoriesPoll = milliseconds(2);
constexpr Duration kSilentLeasesPoll = milliseconds(100);
static_assert(kDirectoriesStored < kMembersAnswerWithin);
// How long the members are asked again: longer than a commit waits when the leader of its partition fails.
constexpr Duration kSlowClientsAwaited = seconds(10);
// Meanwhile, the other members are awaited, a quota is set, and their caches expire.
constexpr Duration kDirectoriesPaused = 2 * kMembersAnswerWithin + seconds(1);
// A client that holds leases asks for recalls again within this time.
constexpr Duration kWatchesAgain = milliseconds(250);

Error not_leased(const char* why) { return Error(Code::unsupported, std::string("no write lease is granted: ") + why); }

Task<Result<bool>> has_versions(Tree& tree, const ChangeTarget& directory, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Versioning state,
                      co_await versioning_at(tree.ancestors(), directory, Ancestors::Source::cache, timeout));
  co_return state != Versioning::off;
}

// Validates the batch, and clamps its times to a range around `now`.
Status check_batch(op::ChangeEntries& batch, FileTime now) {
  std::size_t weight = batch.entries.size() + batch.changes.size();
  for (const DirectoryRemoval& removal : batch.directories)
    weight += DirectoryRemoval::kOwnWeight + removal.files.size();
  if (weight > op::ChangeEntries::kMax) return Code::too_large;
  auto correct = [now](FileTime& time) {
    time = std::clamp(time, now - kClientClockOff.count(), now + kClientClockOff.count());
  };
  const Error twice(Code::invalid_argument, "a name is changed twice");
  std::set<std::string> given, changed;
  for (NameChange& change : batch.changes) {
    RETURN_IF_ERROR(check_name(change.name));
    if (!changed.insert(change.name).second) return twice;
    correct(change.at);
    if (change.to.empty()) continue;
    RETURN_IF_ERROR(check_name(change.to));
    if (change.to == kSnapshotsName) return Error(Code::invalid_path, "the name .snapshots is reserved");
    if (!changed.insert(change.to).second) return twice;
    given.insert(change.to);
  }
  for (const DirectoryRemoval& removal : batch.directories) {
    RETURN_IF_ERROR(check_name(removal.name));
    if (!changed.insert(removal.name).second) return twice;
  }
  for (NewEntry& entry : batch.entries) {
    RETURN_IF_ERROR(validate(entry));
    if (!given.insert(entry.name).second || (!entry.link.empty() && !given.insert(entry.link).second)) return twice;
    correct(entry.attributes.changed);
    correct(entry.attributes.born);
  }
  return Status();
}

// Commits the entries together with the records of their chunks.
Task<Result<LeasedDirectory::Added>> add_with_chunks(FileService& files, LeasedDirectory& directory,
                                                     LeasedDirectory::Addition& addition, DirectTerms terms,
                                                     Instant deadline) {
  DirectCommit chunks(files, addition.directory.caller, terms);
  for (NewEntry& entry : addition.entries)
    if (entry.chunk) CO_RETURN_IF_ERROR(chunks.add(entry.chunk->manifest, std::move(entry.chunk->receipts)));
  CO_RETURN_IF_ERROR(co_await chunks.begin(deadline));
  addition.chunks = &chunks;
  auto added = co_await directory.add(addition);
  addition.chunks = nullptr;
  if (!added.ok()) co_await chunks.fail(added.error(), deadline);
  co_return added;
}

// Forgets leases that have ended through other members, until it finds one that may not have.
Task<bool> has_leases_left(dht::Records& records, std::deque<net::LeasedFile>& leases, Duration timeout) {
  while (!leases.empty()) {
    const net::LeasedFile lease = leases.front();
    auto hold = co_await records.get(lock_hold_key(lease.file, lease.hold), timeout);
    if (!hold.ok() || *hold) co_return true;
    std::erase(leases, lease);
  }
  co_return false;
}

}  // namespace

Task<Result<net::NewEntryDefaults>> WriteLeaseService::defaults_for(const Caller& caller, Id directory,
                                                                    Duration timeout) {
  if (!has_space_()) co_return not_leased("space is scarce");
  net::NewEntryDefaults defaults;
  CO_ASSIGN_OR_RETURN(defaults.inline_max, co_await files_->inline_limits().max(directory, std::string(), timeout));
  CO_ASSIGN_OR_RETURN(const FilePolicy policy, co_await policy_in(files_->names().tree(), directory, timeout));
  defaults.chunk_max = entry_chunk_max(policy);
  defaults.uid = caller.uid;
  defaults.gid = caller.gid;
  defaults.salt = key_tag(caller.key);
  co_return defaults;
}

Task<Result<net::LeaseDirectoryResponse>> WriteLeaseService::handle(net::RequestContext context,
                                                                    net::LeaseDirectoryRequest request) {
  const Caller caller = files_->caller_of(context);
  const Duration timeout = time_left(env_, context);
  Namespace& names = files_->names();
  CO_ASSIGN_OR_RETURN(const Namespace::Base found,
                      co_await names.find_directory(caller, std::move(request.directory), Permission::write, timeout));
  if (!caller.may(Permission::read, found.path)) co_return caller.denied("read", found.path);
  if (!caller.may_all(Permission::read, found.path) || !caller.may_all(Permission::write, found.path))
    co_return not_leased("a bucket policy restricts the directory");
  if (is_among_versions(found.path)) co_return not_leased("the directory has versions of objects");
  const dht::Key rules_key = ChangeRules::key(names.tree().partition_keys().bin_near(found.id));
  CO_ASSIGN_OR_RETURN(const auto rules, co_await read_stored<ChangeRules>(names.tree().records(), rules_key, timeout));
  if (!rules.value.check_writable(found.path.to_string(), false).ok())
    co_return not_leased("a mirror writes the directory");
  if (rules.value.quotas) {
    const auto quotas = co_await names.tree().ancestors().quotas_in(found.id, Ancestors::Source::cache, timeout);
    if (!quotas.ok() || !quotas->empty()) co_return not_leased("a quota applies");
  }
  net::LeaseDirectoryResponse response;
  CO_ASSIGN_OR_RETURN(response.defaults, co_await defaults_for(caller, found.id, timeout));
  net::LeasedFile leased{.file = found.id, .hold = request.hold};
  WriteLease lease = lease_of(caller, request.session, request.hold);
  lease.exclusive = request.exclusive;
  CO_ASSIGN_OR_RETURN(const ClientPtr client, co_await admit(lease.session, caller.key, leased, timeout));
  client->directories = true;
  LeasedDirectory directory(names.tree(), found.id, lease, time_left(env_, context));
  if (request.exclusive) {
    const ChangeTarget inside{caller, found.path, found.id};
    CO_ASSIGN_OR_RETURN(directory.versioned, co_await has_versions(names.tree(), inside, timeout));
  }
  if (request.after.empty()) {
    const Status granted = co_await directory.grant();
    if (!granted.ok() && !granted.is(Code::outcome_unknown)) std::erase(client->leases, leased);
    CO_RETURN_IF_ERROR(granted);
    granted_.add(1);
  }
  // If this fails, the client returns the lease.
  CO_RETURN_IF_ERROR(co_await directory.list(std::move(request.after), response));
  if (env_.now() < directories_after_) co_return Error(Code::busy, "a quota is being set");
  client->answered = env_.now();
  response.handle = names.handle_under_lease(caller, found, request.hold);
  // The listing has read the settings of the directory after the grant.
  if (const auto& own = response.inode.settings; own && own->inline_max)
    response.defaults.inline_max = std::min(response.defaults.inline_max, *own->inline_max);
  co_return response;
}

Task<Result<AddedEntries>> WriteLeaseService::change_entries(Caller caller, std::string path, op::ChangeEntries request,
                                                             Change change) {
  const Instant deadline = env_.now() + change.timeout;
  auto left = [&] { return std::max<Duration>(deadline - env_.now(), milliseconds(1)); };
  LeasedDirectory::Addition addition;
  const Tree& tree = files_->names().tree();
  CO_ASSIGN_OR_RETURN(const FileTime date_min, co_await tree.date_min());
  CO_RETURN_IF_ERROR(check_batch(request, std::max(tree.wall_now(), date_min)));
  addition.entries = std::move(request.entries);
  addition.changes = std::move(request.changes);
  addition.directories = std::move(request.directories);
  const std::size_t changes = addition.changes.size() + addition.directories.size();
  for (const NewEntry& entry : addition.entries)
    if (files_->throttle()) files_->throttle()->clients().received.add(entry.content.size());
  addition.salt = key_tag(caller.key);
  addition.modified = request.modified;
  addition.change.operation = change.operation;
  addition.change.is_retry = change.is_retry;
  if (!addition.change.operation) co_return Error(Code::invalid_argument, "changing entries requires an operation id");
  Namespace& names = files_->names();
  CO_ASSIGN_OR_RETURN(const Resolved at,
                      co_await names.resolve(caller, path, Permission::write, FollowSymlinks::no, left()));
  if (!at.root()) co_return Error(Code::invalid_argument, "not the handle of a directory");
  if (!caller.may_all(Permission::write, at.path)) co_return caller.denied("write", at.path);
  addition.directory = at;
  if (changes > 0) {
    const std::optional<Lineage> unknown;
    // A key that may only write must not learn from the result which files there are.
    if (!caller.may(Permission::read, at.path)) co_return caller.denied("read", at.path);
    CO_ASSIGN_OR_RETURN(addition.trash, co_await names.tree().trash().target_for(at.directory.id, unknown, left()));
  }
  for (NewEntry& entry : addition.entries) {
    if (entry.type != FileType::symlink) continue;
    CO_RETURN_IF_ERROR(check_link_target(*caller.rights, as_text(entry.content)));
    narrow_link_rights(entry.attributes.xattrs, *caller.rights);
  }
  const WriteLease lease = lease_of(caller, request.session, request.hold);
  LeasedDirectory directory(names.tree(), at.directory.id, lease, left());
  if (changes > 0 || std::ranges::any_of(addition.entries, std::identity(), &NewEntry::replaces)) {
    CO_ASSIGN_OR_RETURN(directory.versioned, co_await has_versions(names.tree(), at, left()));
  }
  CO_ASSIGN_OR_RETURN(const LeasedDirectory::Added added,
                      co_await add_with_chunks(*files_, directory, addition, request.terms, deadline));
  AddedEntries response{.go_on = added.held && !added.recalled && !added.limited && has_space_(), .lost = added.lost};
  // The metadata may have too few replicas for contents by now, or a directory above a lower limit.
  if (std::ranges::any_of(addition.entries, [](const NewEntry& entry) {
        return entry.type == FileType::regular && !entry.content.empty();
      })) {
    auto inline_max = co_await files_->inline_limits().max(at.directory.id, std::string(), left());
    auto fits = [&inline_max](const NewEntry& entry) {
      return entry.type != FileType::regular || entry.content.size() <= *inline_max;
    };
    response.go_on = response.go_on && inline_max.ok() && std::ranges::all_of(addition.entries, fits);
  }
  for (std::size_t i = 0; i < added.entries.size(); ++i) {
    AddedEntry& entry = response.entries.emplace_back();
    entry.id = added.entries[i].id;
    entry.version = added.entries[i].version;
    if (entry.id.is_zero() || addition.entries[i].type != FileType::directory) continue;
    Namespace::Base made{entry.id, at.path, at.expires};
    made.path.names.push_back(addition.entries[i].name);
    entry.handle = names.handle_under_lease(caller, made, request.hold);
  }
  buffered_.add(added.entries.size() + changes);
  co_return response;
}

Task<Result<net::RecallDirectoriesResponse>> WriteLeaseService::handle(net::RequestContext,
                                                                       net::RecallDirectoriesRequest request) {
  net::RecallDirectoriesResponse response;
  co_await recall_own_directories(request.pause, response.storing);
  co_return response;
}

Task<bool> WriteLeaseService::recall_directories(Instant deadline, bool pause) {
  const Instant until = env_.now() + std::min(kSlowClientsAwaited, (deadline - env_.now()) / 2);
  net::RecallDirectoriesRequest request{.pause = pause};
  bool storing = false;
  std::size_t silent = 0;
  auto take = [&storing](net::RecallDirectoriesResponse response) { storing = storing || response.storing; };
  do {
    storing = false;
    TaskGroup own(env_.loop());
    own.spawn(recall_own_directories(pause, storing));
    silent = co_await ask_members<net::RecallDirectories>(env_, membership_, request, deadline, take);
    co_await join_or_cancel(own);
    if (own.cancelled()) co_return false;
  } while (storing && env_.now() + kDirectoriesStored < until);
  if (storing) env_.log().warn("sessions", "a snapshot or a new quota lacks files that a mount has not stored in time");
  co_return !storing && silent == 0;
}

// A recall without a file concerns all directories. The client returns it like a lease.
Task<void> WriteLeaseService::recall_own_directories(bool pause, bool& storing) {
  if (pause) directories_after_ = env_.now() + kDirectoriesPaused;
  auto listens = [this](const LeaseClient& client) {
    return client.watching > 0 || env_.now() < client.answered + kWatchesAgain;
  };
  net::LeasedFile all;
  std::vector<ClientPtr> asked, holders;
  for (const auto& [session, client] : clients_) {
    if (client->directories) holders.push_back(client);
    if (!client->directories || !listens(*client) || client->recalled.size() >= WriteLease::kOfSessionMax) continue;
    if (asked.empty()) all.hold = env_.random().id();
    asked.push_back(client);
    client->awaited.insert(all.hold);
    client->recalled.push_back(all);
    client->changed.notify_all();
  }
  auto is_awaited = [&](const ClientPtr& client) {
    const bool told = !std::ranges::contains(client->recalled, all);
    return client->awaited.contains(all.hold) && (told || listens(*client));
  };
  const Instant until = env_.now() + kDirectoriesStored;
  Status slept;
  while (slept.ok() && env_.now() < until && std::ranges::any_of(asked, is_awaited))
    slept = co_await sleep_for(env_, kDirectoriesPoll);
  storing = storing || std::ranges::any_of(asked, is_awaited);
  for (const ClientPtr& client : asked) {
    client->awaited.erase(all.hold);
    std::erase(client->recalled, all);
  }
  // A client that has lost contact with this member stores its entries through others, and returns its leases there.
  for (const ClientPtr& client : holders) {
    bool left = !storing && !listens(*client);
    while (left && slept.ok()) {
      left = co_await has_leases_left(records_, client->leases, kMembersAnswerWithin - kDirectoriesStored);
      if (!left || env_.now() + kSilentLeasesPoll >= until) break;
      slept = co_await sleep_for(env_, kSilentLeasesPoll);
    }
    storing = storing || left;
  }
}

}  // namespace vnetfs::node
