#include "node/server/service/direct_commit.h"

#include "base/bounded_tasks.h"
#include "base/hash.h"
#include "dht/partition/key_space.h"
#include "node/server/namespace/tier_rules.h"
#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

namespace {

constexpr Duration kAbandonTimeout = seconds(2);
constexpr std::size_t kAbandonedAtOnce = 32;

std::uint64_t policy_hash(const OpenedUpload& rules) {
  ByteVector bytes;
  Encoder encoder(bytes);
  encoder(rules.required, rules.policy);
  return xxh3(bytes);
}

bool is_final(const Error& error) {
  return !code_info(error.code()).retry_may_help && !error.is(Code::outcome_unknown) && !error.is(Code::cancelled);
}

Task<Result<Resolved>> resolve_direct(Namespace& names, Caller caller, std::string path, UploadKind kind,
                                      Duration timeout) {
  // This reads no name in the directory, which could recall the lease of the caller.
  if (kind == UploadKind::direct_entries) {
    CO_ASSIGN_OR_RETURN(Resolved at, co_await names.resolve(std::move(caller), std::move(path), Permission::write,
                                                            FollowSymlinks::no, timeout));
    if (!at.root()) co_return Error(Code::invalid_argument, "not the handle of a directory");
    co_return at;
  }
  auto resolving = kind == UploadKind::direct_object
                       ? names.resolve_name(std::move(caller), std::move(path), timeout, ImplyDirectories::yes)
                       : names.resolve_file(std::move(caller), std::move(path), FollowSymlinks::yes, timeout);
  CO_ASSIGN_OR_RETURN(Resolved at, co_await std::move(resolving));
  if (at.root() || at.wants_directory) co_return Code::is_directory;
  co_return at;
}

}  // namespace

Status DirectCommit::add(const chunker::Manifest& manifest, std::vector<Receipt> receipts) {
  const std::optional<ChunkId> chunk = only_chunk_of(manifest);
  if (!chunk || receipts.size() > kHoldersMax)
    return Error(Code::invalid_argument, "a direct upload consists of the copies of one chunk");
  if (places_.try_emplace(*chunk, copies_.size()).second)
    copies_.push_back({.chunk = *chunk, .receipts = std::move(receipts)});
  return Status();
}

Task<Status> DirectCommit::begin(Instant deadline) {
  CO_RETURN_IF_ERROR(co_await service_.copies_.check_seals(copies_));
  // In the order of the ids, so that two commits cannot wait for each other.
  for (const auto& place : places_) {
    CO_ASSIGN_OR_RETURN(
        auto turn, co_await service_.direct_commits_.acquire(std::string(as_text(place.first.bytes)) + caller_.key));
    turns_.push_back(std::move(turn));
  }
  if (!turns_.empty() && service_.env_.now() >= deadline)
    co_return Error(Code::busy, "too many concurrent changes of the same chunk");
  co_return Status();
}

Task<Status> DirectCommit::plan(TreeTransaction& tx, NamespacePlan& plan, Inode& file) {
  Tree& tree = tx.tree();
  const StoredCopies& stored = copies_[places_.at(only_chunk_of(file.manifest.value()).value())];
  const ChangeTarget& at = *plan.targets().front();
  CO_ASSIGN_OR_RETURN(const OpenedUpload rules, co_await service_.upload_rules(at, 0, tx.left()));
  if (policy_hash(rules) != terms_.policy)
    co_return Error(Code::forgotten, "the policy has changed; send the chunk again");
  PathSource* paths = tree.options().paths;
  CopyRecorder::Direct direct{
      .upload = {tree.upload_partition_key(at.directory.id, at.name), tree.env().random().id()},
      .committed = FileService::record_of(rules, at.caller),
      .fence = terms_.fence,
      .seems_new = tx.retries() == 0 && !(paths && paths->seems_to_exist(chunk_key(stored.chunk)))};
  direct.committed.inode = file.id;
  CO_ASSIGN_OR_RETURN(direct.committed.storage_class,
                      co_await permitted_class_of(tree, file, plan.tenant(file.tenant), tx.left()));
  CO_ASSIGN_OR_RETURN(const std::uint64_t growth,
                      co_await service_.copies_.plan_copies(plan, stored, direct, tx.left()));
  plan.chunk_footprint += growth;
  file.uploads.assign(1, direct.upload.id);
  co_return Status();
}

Task<void> DirectCommit::fail(Error error, Instant deadline) {
  if (!is_final(error)) co_return;
  Env& env = service_.env_;
  const CopyRecorder::Direct direct{.committed = FileService::record_of({.tenant = caller_.tenant()}, caller_),
                                    .fence = terms_.fence};
  const Duration timeout = std::min((deadline - env.now()) / 2, kAbandonTimeout);
  BoundedTasks tasks(env.loop(), kAbandonedAtOnce);
  for (const StoredCopies& stored : copies_) co_await tasks.start(service_.copies_.abandon(stored, direct, timeout));
  (void)(co_await tasks.join()).ok();
}

Task<Result<OpenedUpload>> FileService::open_direct(Caller caller, std::string path, UploadKind kind,
                                                    Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Resolved at,
                      co_await resolve_direct(names_, std::move(caller), std::move(path), kind, timeout));
  CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await upload_rules(at, 0, timeout));
  Tree& tree = names_.tree();
  const EntryLocation entry = tree.parts().locate(at.directory.id, at.name);
  DirectPlace& place = opened.direct.emplace();
  CO_ASSIGN_OR_RETURN(place.terms.fence, co_await chunks_.fence_version(entry.partition_key, timeout));
  place.terms.policy = policy_hash(opened);
  place.partitions = static_cast<std::uint32_t>(tree.partition_keys().bins().size());
  place.partition = dht::partition_of(entry.partition_key, place.partitions);
  if (!at.links && !at.file && at.below.empty()) place.part = entry.part;
  co_return opened;
}

Task<Result<Inode>> FileService::commit_direct(Caller caller, std::string path, CommitRequest request, Change change) {
  const Instant deadline = env_.now() + change.timeout;
  DirectCommit commit(*this, caller, request.direct->terms);
  CO_RETURN_IF_ERROR(commit.add(request.manifest, std::move(request.direct->receipts)));
  CO_RETURN_IF_ERROR(co_await commit.begin(deadline));
  change.timeout = deadline - env_.now();
  NewContent content = NewContent::in_chunks(std::move(request.manifest), std::nullopt);
  content.plan_chunks = std::bind_front(&DirectCommit::plan, &commit);
  auto stored = co_await commit_content(caller, std::move(path), std::move(content), std::move(request.attributes),
                                        std::move(change));
  if (!stored.ok()) co_await commit.fail(stored.error(), deadline);
  co_return stored;
}

}  // namespace vnetfs::node
