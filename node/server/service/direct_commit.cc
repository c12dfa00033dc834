// The member's part of direct uploads (docs/design/direct-uploads.md): one batch writes the entry of a file, the record
// of its only chunk, and the reference.
#include "base/hash.h"
#include "dht/partition/key_space.h"
#include "node/server/namespace/tier_rules.h"
#include "node/server/namespace/tree_transaction.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

namespace {

constexpr Duration kAbandonTimeout = seconds(2);

std::uint64_t policy_hash(const OpenedUpload& rules) {
  ByteVector bytes;
  Encoder encoder(bytes);
  encoder(rules.required, rules.policy);
  return xxh3(bytes);
}

bool is_final(const Error& error) {
  return !code_info(error.code()).retry_may_help && !error.is(Code::outcome_unknown) && !error.is(Code::cancelled);
}

}  // namespace

// One commit, over all its attempts. Refusals come from an attempt, so that a repeated request finds its earlier
// result.
class FileService::DirectCommit {
 public:
  DirectCommit(FileService& service, DirectTerms terms, StoredCopies stored)
      : service_(service), terms_(terms), stored_(std::move(stored)) {}

  Task<Status> plan(TreeTransaction& tx, NamespacePlan& plan, Inode& file) {
    Tree& tree = tx.tree();
    const ChangeTarget& at = *plan.targets().front();
    CO_ASSIGN_OR_RETURN(const OpenedUpload rules, co_await service_.upload_rules(at, 0, tx.left()));
    if (policy_hash(rules) != terms_.policy)
      co_return Error(Code::forgotten, "the policy has changed; send the chunk again");
    PathSource* paths = tree.options().paths;
    CopyRecorder::Direct direct{
        .upload = {tree.upload_partition_key(at.directory.id, at.name), tree.env().random().id()},
        .committed = record_of(rules, at.caller),
        .fence = terms_.fence,
        .seems_new = tx.retries() == 0 && !(paths && paths->seems_to_exist(chunk_key(stored_.chunk)))};
    direct.committed.inode = file.id;
    CO_ASSIGN_OR_RETURN(direct.committed.storage_class,
                        co_await permitted_class_of(tree, file, plan.tenant(file.tenant), tx.left()));
    CO_ASSIGN_OR_RETURN(plan.chunk_footprint, co_await service_.copies_.plan_copies(plan, stored_, direct, tx.left()));
    file.uploads.assign(1, direct.upload.id);
    co_return Status();
  }

  // If this fails, an inventory finds the copies.
  Task<void> abandon(const Caller& caller, Duration timeout) {
    const CopyRecorder::Direct direct{.committed = record_of({.tenant = caller.tenant()}, caller),
                                      .fence = terms_.fence};
    (void)(co_await service_.copies_.abandon(stored_, direct, std::min(timeout, kAbandonTimeout))).ok();
  }

 private:
  FileService& service_;
  const DirectTerms terms_;
  const StoredCopies stored_;
};

Task<Result<OpenedUpload>> FileService::open_direct(Caller caller, std::string path, UploadKind kind,
                                                    Duration timeout) {
  auto resolving = kind == UploadKind::direct_object
                       ? names_.resolve_name(std::move(caller), std::move(path), timeout, ImplyDirectories::yes)
                       : names_.resolve_file(std::move(caller), std::move(path), FollowSymlinks::yes, timeout);
  CO_ASSIGN_OR_RETURN(const Resolved at, co_await std::move(resolving));
  if (at.root() || at.wants_directory) co_return Code::is_directory;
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
  const std::optional<ChunkId> chunk = only_chunk_of(request.manifest);
  if (!chunk || request.direct->receipts.size() > kHoldersMax)
    co_return Error(Code::invalid_argument, "a direct upload consists of the copies of one chunk");
  const Instant deadline = env_.now() + change.timeout;
  std::vector<StoredCopies> copies(1);
  copies.front() = {.chunk = *chunk, .receipts = std::move(request.direct->receipts)};
  CO_RETURN_IF_ERROR(co_await copies_.check_seals(copies));
  CO_ASSIGN_OR_RETURN(const auto turn,
                      co_await direct_commits_.acquire(std::string(as_text(chunk->bytes)) + caller.key));
  change.timeout = deadline - env_.now();
  if (change.timeout <= Duration(0)) co_return Error(Code::busy, "too many concurrent changes of the same chunk");
  DirectCommit commit(*this, request.direct->terms, std::move(copies.front()));
  NewContent content = NewContent::in_chunks(std::move(request.manifest), std::nullopt);
  content.plan_chunks = std::bind_front(&DirectCommit::plan, &commit);
  auto stored = co_await commit_content(caller, std::move(path), std::move(content), std::move(request.attributes),
                                        std::move(change));
  if (!stored.ok() && is_final(stored.error())) co_await commit.abandon(caller, (deadline - env_.now()) / 2);
  co_return stored;
}

}  // namespace vnetfs::node
