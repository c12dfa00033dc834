// Gives the chunks of a file the policy of its directory. The references change in place, so writers are not disturbed.
// What was moved into or out of the tree of a tenant counts for its new place afterwards.
#include <algorithm>

#include "node/server/namespace/tier_rules.h"
#include "node/server/service/file_task.h"

namespace vnetfs::node {

namespace {

// How often a file is visited whose manifest is replaced meanwhile.
constexpr int kPolicyWalksMax = 8;

// The chunk is readable.
bool is_converted(const ChunkRecord& record, const ChunkRecords& chunks, const FileServiceOptions& options) {
  auto due = [&options](const Drop& drop) { return !options.holders || !options.holders->dead(drop.node); };
  if (std::ranges::any_of(record.drops, due)) return false;
  if (record.stored_size >= kTieredBytesMin && chunks.has_tier(record.storage_class))
    return !record.on_nodes() && record.object->tier == record.storage_class;
  if (record.object) return false;
  const chunker::CodePolicy code = record.wanted_code();
  if (code.coded()) return record.holders.empty() && record.stripe && record.stripe->layout.code == code;
  return !record.stripe && record.holders.size() >= options.required_for(record.replicas).disks;
}

Task<Status> apply_to_chunk(ChunkRecords& chunks, const FileServiceOptions& options, ChunkId chunk, const Inode& file,
                            Protection wanted, PolicyProgress& progress, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const auto record,
                      co_await chunks.change_references(chunk, file.uploads, wanted, file.tenant, timeout));
  // A change of the file has released it.
  if (!record) co_return Status();
  ++progress.chunks;
  if (!record->readable()) {
    ++progress.lost;
  } else if ((record->code != wanted.code && record->stored_size >= kCodedBytesMin) ||
             record->storage_class != wanted.classes.at(record->age_s(chunks.wall_now()))) {
    ++progress.shared;
  } else if (!is_converted(*record, chunks, options)) {
    ++progress.converting;
  }
  co_return Status();
}

// How a chunk is stored depends on the other files that have the same content.
PolicyProgress as_told_to(const Caller& caller, const PolicyProgress& progress) {
  if (caller.may(Permission::read, Path())) return progress;
  return {.chunks = progress.chunks, .converting = progress.chunks};
}

// A handle, or the id of a directory, does not tell where the file is now, and another name may be in the old place.
TenantTag tenant_of_place(const Resolved& at, const Inode& file) {
  const bool may_have_stayed = file.tenant && file.type != FileType::directory && file.links > 1;
  return at.file || at.above.empty() || may_have_stayed ? file.tenant : tenant_tag_at(at.path);
}

}  // namespace

Task<Status> FileService::adapt_to_file(FilePolicy& policy, const Inode& file, TenantTag tenant,
                                        Duration timeout) const {
  const bool locked = file.lock && (file.lock->legal_hold || file.lock->retention.mode != RetentionMode::none);
  if (locked && options_.replicas && options_.replicas() > 1)
    policy.replicas = std::max<std::uint8_t>(policy.replicas, 2);
  CO_ASSIGN_OR_RETURN(const std::string own, co_await permitted_class_of(names_.tree(), file, tenant, timeout));
  if (chunks_.has_class(own)) policy.classes = ClassPolicy::always(own);
  co_return Status();
}

Task<Result<PolicyProgress>> FileService::apply_policy(Caller caller, std::string path, Duration timeout,
                                                       std::string storage_class,
                                                       std::optional<std::uint64_t> if_version) {
  const bool offered = chunks_.has_class(storage_class) && check_tier(names_.tree(), caller, storage_class).ok();
  if (!storage_class.empty() && !offered)
    co_return Error(Code::invalid_argument, "the cluster has no such disk class or tier");
  CO_ASSIGN_OR_RETURN(const Resolved at,
                      co_await names_.resolve_file(caller, std::move(path), FollowSymlinks::no, timeout));
  if (!caller.may(Permission::write, at.path)) co_return caller.denied("write", at.path);
  Tree& tree = names_.tree();
  CO_ASSIGN_OR_RETURN(const FilePolicy policy, co_await policy_in(tree, at.directory.id, timeout));
  PolicyProgress progress;
  Inode file;
  bool complete = false;
  for (int walks = 0; walks < kPolicyWalksMax; ++walks) {
    CO_ASSIGN_OR_RETURN(Inode now, co_await tree.lookup(at.directory.id, at.name, timeout, std::nullopt, at.file));
    if (at.file && now.id != *at.file) co_return Error(Code::not_found, "the file was moved, removed or replaced");
    if (if_version && now.version != *if_version) co_return Code::precondition_failed;
    if (const TenantTag payer = tenant_of_place(at, now); std::exchange(now.tenant, payer) != payer)
      CO_RETURN_IF_ERROR(co_await tree.charge(at.directory, at.name, payer, timeout));
    if (!now.manifest) co_return PolicyProgress();
    // The references that a part borrows will be those of its object, which may have another policy.
    if (now.borrowed) {
      const std::shared_ptr<FileTask> work = consolidate(at.directory.id, at.name, now.id, caller.payer());
      if (!work) co_return Error(Code::busy, "too many files are being reorganized");
      CO_RETURN_IF_ERROR(co_await work->wait(timeout));
      continue;
    }
    // An upload that was committed during the first walk may be older than the policy. Later ones hardly are.
    if (now.uploads == file.uploads || (complete && walks > 1)) co_return as_told_to(caller, progress);
    file = std::move(now);
    progress = PolicyProgress();
    const TenantTag tenant = caller.belongs_to_tenant() ? caller.tenant() : file.tenant;
    FilePolicy own = policy;
    CO_RETURN_IF_ERROR(co_await adapt_to_file(own, file, tenant, timeout));
    Protection wanted = own.protection();
    if (!storage_class.empty()) wanted.classes = ClassPolicy::always(storage_class);
    ManifestWalk walk(env_, nodes_, [&](ChunkId chunk) {
      return apply_to_chunk(chunks_, options_, chunk, file, wanted, progress, timeout);
    });
    CO_RETURN_IF_ERROR(co_await walk.run(*file.manifest));
    progress.lost += walk.missing();
    complete = walk.missing() == 0;
  }
  co_return Error(Code::busy, "the file is being changed all the time");
}

}  // namespace vnetfs::node
