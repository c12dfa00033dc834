#include "node/server/namespace/tree.h"

#include <algorithm>
#include <iterator>

#include "node/server/namespace/change_rules.h"
#include "node/server/namespace/change_steps.h"

namespace vnetfs::node {

namespace {

constexpr Duration kMaintenanceTimeout = seconds(60);
constexpr Duration kAttributesTimeout = seconds(1);
constexpr std::size_t kMaintainedMax = 64;

// The result of an operation that was executed before on this name. Its record has id, version, size and ETag; type and
// attributes are the present ones, if the file can be found.
Task<Inode> earlier_result(Tree& tree, Id directory, std::string name, OperationRecord operation, Duration timeout) {
  Inode inode;
  take_result(inode, operation);
  // A name was removed or moved.
  if (operation.version == 0) co_return inode;
  timeout = std::min(timeout / 3, kAttributesTimeout);
  Result<Inode> now = Code::not_found;
  if (name.empty()) {
    now = co_await tree.directory(directory, timeout);
  } else {
    now = co_await tree.lookup(directory, name, timeout);
  }
  const bool named = now.ok() && now->id == inode.id;
  if (!named && (now.ok() || now.is(Code::not_found)))
    now = co_await tree.lookup(directory, std::move(name), timeout, std::nullopt, operation.id);
  if (now.ok() && now->id == inode.id && now->version == inode.version) co_return std::move(*now);
  // The caller may have no access to where the file is now.
  if (!named) co_return inode;
  // A change of attributes records no content.
  if (inode.etag == chunker::Etag()) inode.size = now->size;
  inode.type = now->type;
  inode.links = now->links;
  inode.attributes = std::move(now->attributes);
  if (operation.label) inode.attributes.label = operation.label;
  inode.target = std::move(now->target);
  inode.device = now->device;
  inode.settings = now->settings;
  inode.salt = now->salt;
  inode.lock = now->lock;
  inode.locking = now->locking;
  co_return inode;
}

// `caller_waits`: after giving way, since it may hold what the other change needs.
Task<Result<Inode>> make_attempts(TreeTransaction& tx, const ChangeTarget& at, const Change& change,
                                  const AttemptFunction& attempt, bool caller_waits) {
  Tree& tree = tx.tree();
  while (true) {
    std::optional<OperationRecord> before;
    bool named = change.operation.has_value();
    if (named && (change.is_retry || tx.unknown)) {
      CO_ASSIGN_OR_RETURN(before, co_await tx.executed(at.directory.id, at.name, change));
    }
    if (!before) {
      CO_ASSIGN_OR_RETURN(tx.date_min, co_await tree.date_min());
      auto outcome = co_await attempt(tx);
      if (outcome.ok() && outcome->has_value()) co_return std::move(**outcome);
      // An error may be caused by an earlier attempt that succeeded: look for its record.
      bool doubtful = !outcome.ok() && named && (change.is_retry || tx.unknown);
      if (doubtful) {
        auto looked = co_await tx.executed(at.directory.id, at.name, change);
        if (looked.ok()) before = *looked;
        // An earlier attempt may also still be executed. If the directory was renamed, it cannot: it required that the
        // directory has its old place.
        const bool unsure = !looked.ok() || outcome.is(Code::busy) || outcome.is(Code::timed_out) || tx.directory_gone;
        if (!before && unsure) co_return Code::outcome_unknown;
      }
      if (!before && !outcome.ok()) co_return std::move(outcome).error();
    }
    if (before) co_return co_await earlier_result(tree, at.directory.id, at.name, *before, tx.left());
    if (tx.precedence->take_gave_way() && caller_waits) co_return Code::precondition_failed;
    tx.precedence->note_failed_attempt();
    CO_RETURN_IF_ERROR(co_await tx.back_off());
  }
}

}  // namespace

Task<Result<Inode>> run_with_retries(Tree& tree, const ChangeTarget& at, const Change& change,
                                     const AttemptFunction& attempt, Precedence* precedence) {
  Precedence own(tree.env(), tree.records());
  TreeTransaction tx(tree, change.timeout);
  tx.precedence = precedence != nullptr ? precedence : &own;
  if (change.contended) own.claim_at_once();
  Result<Inode> result = co_await make_attempts(tx, at, change, attempt, precedence != nullptr);
  const bool client_repeats = change.contended && result.is(Code::precondition_failed);
  if (own.is_claimed() && !client_repeats) co_await own.release();
  co_return result;
}

NewContent NewContent::in_chunks(chunker::Manifest manifest, std::optional<UploadKey> upload) {
  return {.size = manifest.size, .etag = manifest.file_etag(), .manifest = std::move(manifest), .upload = upload};
}

NewContent NewContent::of(ByteVector bytes) {
  return {.size = bytes.size(), .etag = chunker::etag_of_inline(bytes), .small = std::move(bytes)};
}

Tree::Tree(Env& env, dht::Records& records, TreeOptions options)
    : env_(env),
      records_(records),
      options_(options),
      parts_(env, records, options.parts),
      ancestors_(env, records, options_.settings),
      partition_keys_(options.trash.partitions),
      trash_(ancestors_, partition_keys_, options.trash),
      rules_(std::make_unique<KnownRules>(*this)),
      lock_refusals_(env.metrics().counter("vortex_object_lock_refusals_total",
                                           "Changes that were refused because of a retention or a legal hold")),
      group_(env.loop()) {}

Tree::~Tree() = default;

Task<void> Tree::stop() { co_await group_.stop(); }

FileTime Tree::wall_now() const { return env_.clock().wall_now().time_since_epoch().count(); }

Task<Result<ClusterTime>> Tree::cluster_time() const {
  if (options_.cluster_time) co_return co_await options_.cluster_time();
  co_return ClusterTime{wall_now(), wall_now()};
}

Task<Result<FileTime>> Tree::date_min() const {
  if (!options_.doubts_clock || !options_.doubts_clock()) co_return FileTime(0);
  CO_ASSIGN_OR_RETURN(const ClusterTime now, co_await cluster_time());
  co_return options_.doubts_clock() ? now.latest : 0;
}

// Based on the time, so that versions of a name grow even if the file is removed and created again, with 12 random bits
// to distinguish files that are created at the same time.
std::uint64_t Tree::first_version() {
  auto micros = static_cast<std::uint64_t>(std::max<FileTime>(wall_now(), 0) / 1000);
  return micros << 12 | (env_.random().next() & 0xfff);
}

std::uint64_t next_version(std::uint64_t version, FileTime now) {
  auto micros = static_cast<std::uint64_t>(std::max<FileTime>(now, 0) / 1000);
  return std::max(version + 1, micros << 12);
}

void take_result(Inode& inode, const OperationRecord& operation) {
  inode.id = operation.id;
  inode.version = operation.version;
  inode.size = operation.size;
  inode.etag = operation.etag;
  inode.attributes.label = operation.label;
}

Task<Result<std::optional<Inode>>> Tree::result_of(Id directory, std::string name, Change change) {
  std::optional<Inode> result;
  if (!change.operation) co_return result;
  TreeTransaction tx(*this, change.timeout);
  CO_ASSIGN_OR_RETURN(std::optional<OperationRecord> operation, co_await tx.executed(directory, name, change));
  if (operation) result = co_await earlier_result(*this, directory, std::move(name), *operation, tx.left());
  co_return result;
}

Task<Result<bool>> Tree::was_executed(Id directory, std::string name, Change change) {
  if (!change.operation) co_return false;
  TreeTransaction tx(*this, change.timeout);
  CO_ASSIGN_OR_RETURN(std::optional<OperationRecord> operation,
                      co_await tx.executed(directory, std::move(name), change));
  co_return operation.has_value();
}

Task<Status> Tree::create_root(Attributes attributes, FilePolicy policy, Duration timeout) {
  CO_RETURN_IF_ERROR(validate(policy));
  DirectoryHeader header{kRootDirectory, kRootDirectory, first_version(), std::move(attributes), policy.salt};
  header.settings = DirectorySettings::of(policy);
  const ChangeTarget root = ChangeTarget::of_member(kRootDirectory);
  NamespacePlan plan(root);
  plan.write_root(header);
  const Change change;
  TreeTransaction tx(*this, timeout);
  CO_RETURN_IF_ERROR(co_await tx.commit(plan, change));
  co_return Status();
}

void Tree::entry_made(const EntryLocation& location) {
  const bool check_size =
      location.old_partition_key.has_value() || env_.random().below(options_.parts.count_one_in) == 0;
  // Chance picks the parts that make a partition busy.
  const bool busy = options_.parts_if_busy &&
                    (std::size_t(2) << location.part.depth) <= options_.parts_if_busy(location.partition_key) &&
                    env_.random().below(options_.parts.busy_one_in) == 0;
  if (!(check_size || busy) || maintained_.size() >= kMaintainedMax || group_.cancelled()) return;
  const Id part = location.old_partition_key.value_or(location.partition_key);
  if (maintained_.insert(part).second) group_.spawn(maintain(part, location.directory, location.name, busy));
}

// Background maintenance of a directory part. After an error it is attempted again with later entries.
Task<void> Tree::maintain(Id part, Id directory, std::string name, bool busy) {
  Status done = co_await parts_.maintain(directory, name, kMaintenanceTimeout, busy);
  // A client with a write lease creates its entries in batches, which is faster than any split.
  if (done.is(Code::in_use) && !busy) {
    TreeTransaction tx(*this, kMaintenanceTimeout);
    auto loaded = co_await tx.load_header(directory);
    if (loaded.ok()) done = co_await tx.await_lease(directory, loaded->root.lease);
    if (done.ok()) (void)(co_await parts_.maintain(directory, name, kMaintenanceTimeout)).ok();
  }
  maintained_.erase(part);
}

}  // namespace vnetfs::node
