#include "node/server/service/file_service.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "base/deadline.h"
#include "base/hash.h"
#include "node/model/protocol/kill_points.h"
#include "node/server/namespace/other_name_check.h"
#include "node/server/namespace/snapshots.h"
#include "node/server/service/manifest_check.h"
#include "node/server/service/shared_directory.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kChunksAtOnce = 32;
constexpr Duration kPolicyKept = seconds(5);
constexpr int kSealTries = 20;
constexpr Duration kSealPause = milliseconds(200);
// Every member knows of an eviction after this time.
constexpr Duration kKnownWithin = seconds(10);
constexpr Duration kFilePollPeriod = milliseconds(20);
constexpr Duration kRepeatPause = milliseconds(1);
constexpr std::size_t kEditedNodesMax = 16 * kMiB;
constexpr std::size_t kCompactedAtOnce = 2;

// The caller's access key as recorded in chunk records; zero for members.
Id stored_by(const Caller& caller) {
  if (caller.key.empty()) return Id();
  return sha256(as_bytes(caller.key));
}

// Has the holders verify all unverified copies, so that different access keys can share the chunk.
Task<Status> prove_all(ChunkRecords& chunks, const FileServiceOptions& options, StoredCopies& stored,
                       Duration timeout) {
  std::vector<NodeId> proven;
  std::vector<Receipt> receipts;
  for (Receipt& receipt : stored.receipts) {
    if (!receipt.checked) {
      auto compared = co_await options.prove(receipt.node, stored.chunk, timeout);
      if (compared.is(Code::cancelled)) co_return Code::cancelled;
      if (!compared.ok()) continue;
      receipt = std::move(*compared);
    }
    proven.push_back(receipt.node);
    receipts.push_back(std::move(receipt));
  }
  stored.receipts = std::move(receipts);
  CO_ASSIGN_OR_RETURN(std::optional<ChunkRecord> record, co_await chunks.get(stored.chunk, timeout));
  if (!record || record->checked || record->stored_by == stored.stored_by) co_return Status();
  for (const Holder& holder : record->holders) {
    if (std::ranges::find(proven, holder.node) != proven.end()) continue;
    auto compared = co_await options.prove(holder.node, stored.chunk, timeout);
    if (compared.is(Code::cancelled)) co_return Code::cancelled;
    if (compared.ok()) proven.push_back(holder.node);
  }
  co_return co_await chunks.mark_checked(stored.chunk, std::move(proven), timeout);
}

Task<Status> add_checked(ChunkRecords& chunks, const FileServiceOptions& options, StoredCopies stored, UploadKey upload,
                         std::size_t copies_min, Duration timeout) {
  Status added = co_await chunks.add_copies(stored, upload, copies_min, timeout);
  if (!added.is(Code::permission_denied) || !options.prove) co_return added;
  CO_RETURN_IF_ERROR(co_await prove_all(chunks, options, stored, timeout));
  co_return co_await chunks.add_copies(std::move(stored), upload, copies_min, timeout);
}

// Size and form are taken from a receipt, since the client's own statement is not trusted.
Status take_facts(StoredCopies& stored) {
  if (stored.code.coded()) return Error(Code::unsupported, "erasure-coded chunks are not supported yet");
  auto counts = [&stored](const Receipt& receipt) { return receipt.durable && receipt.chunk == stored.chunk; };
  auto first = std::ranges::find_if(stored.receipts, counts);
  if (first == stored.receipts.end())
    return Error(Code::too_few_nodes, "no durable copy of chunk " + stored.chunk.short_hex() + " was reported");
  stored.stored_size = first->length;
  stored.form = first->form;
  return Status();
}

}  // namespace

FileService::FileService(Env& env, Namespace& names, ChunkRecords& chunks, chunker::NodeSource& nodes,
                         const ReceiptSealer& sealer, FileServiceOptions options)
    : env_(env),
      names_(names),
      chunks_(chunks),
      nodes_(nodes),
      sealer_(sealer),
      options_(std::move(options)),
      edited_nodes_(nodes, kEditedNodesMax),
      file_mutexes_(env.loop()),
      edit_memory_(options_.edit_bytes_max),
      compacting_(env.loop(), kCompactedAtOnce),
      follow_ups_(env.loop(), options_.follow_ups_max),
      group_(env.loop()) {
  names_.tree().on_release([this](const dht::Key& key) { follow(key); });
  for (unsigned i = 0; i < options_.follow_up_workers; ++i) group_.spawn(work());
}

Task<void> FileService::stop() {
  names_.tree().on_release({});
  follow_ups_.close();
  co_await group_.stop();
}

Result<Caller> FileService::caller_of(const net::RequestContext& context) const {
  if (options_.caller_of) return options_.caller_of(context);
  return Error(Code::permission_denied, "no authorization is configured");
}

void FileService::follow(FollowUp work) { (void)follow_ups_.try_push(std::move(work)); }

// What fails is done later by the garbage collector.
Task<void> FileService::work() {
  while (true) {
    auto next = co_await follow_ups_.pop();
    if (!next.ok()) co_return;
    (void)(co_await with_timeout<bool>(env_, options_.follow_up_timeout, complete(std::move(*next)))).ok();
  }
}

Task<Result<bool>> FileService::complete(FollowUp work) {
  Status done;
  if (auto* upload = std::get_if<UploadKey>(&work)) {
    kill_point(env_, kill_points::kConfirming);
    done = co_await chunks_.confirm(*upload, edited_nodes_, options_.follow_up_timeout);
  } else {
    dht::Key key = std::get<dht::Key>(work);
    done = co_await chunks_.process_release(std::move(key), edited_nodes_, options_.follow_up_timeout);
  }
  if (!done.ok()) co_return done.error();
  co_return true;
}

Task<Result<OpenedFile>> FileService::open(Caller caller, std::string path, FollowSymlinks follow_link, bool content,
                                           Duration timeout) {
  if (may_be_snapshot(path))
    return open_snapshot_path(std::move(caller), std::move(path), follow_link, content, timeout);
  return open_in(names_, std::move(caller), std::move(path), follow_link, content, timeout);
}

Task<Result<OpenedFile>> FileService::open_in(Namespace& names, Caller caller, std::string path,
                                              FollowSymlinks follow_link, bool content, Duration timeout) {
  OpenedFile file;
  while (true) {
    if (content) {
      auto small = co_await names.read_small(caller, path, timeout);
      if (small.ok()) {
        file.inode = std::move(small->inode);
        file.content = std::move(small->bytes);
        if (file.inode.patched && &names == &names_) co_await compact_if_abandoned(caller, path, file, timeout);
        co_return file;
      }
      bool other = small.is(Code::stale) || small.is(Code::is_directory);
      if (!other) co_return small.error();
    }
    CO_ASSIGN_OR_RETURN(file.inode, co_await names.stat(caller, path, follow_link, timeout));
    // The file has become a small one meanwhile: read it again.
    if (!content || !file.inode.uses_content_record()) co_return file;
  }
}

Task<Result<FileService::Found>> FileService::look_up(Caller caller, std::string path, FollowSymlinks follow_link,
                                                      bool content, Duration timeout) {
  Found found;
  if (may_be_snapshot(path)) {
    CO_ASSIGN_OR_RETURN(ReadAt at, co_await read_at(caller, path, timeout));
    if (at.names != &names_ || at.list_of) {
      // Handles refer to present files.
      CO_ASSIGN_OR_RETURN(found.file, co_await open(std::move(caller), std::move(path), follow_link, content, timeout));
      co_return found;
    }
  }
  CO_ASSIGN_OR_RETURN(Namespace::Found named, co_await names_.look_up(caller, std::move(path), follow_link, timeout));
  found.file.inode = std::move(named.inode);
  found.handle = std::move(named.handle);
  if (!content || found.handle.empty() || !found.file.inode.uses_content_record()) co_return found;
  CO_ASSIGN_OR_RETURN(found.file, co_await open(std::move(caller), found.handle, FollowSymlinks::no, true, timeout));
  co_return found;
}

Task<Result<Inode>> FileService::store_small(Caller caller, std::string path, ByteVector content, Attributes attributes,
                                             Change change) {
  NewContent small = NewContent::of(std::move(content));
  return store_until_done(std::move(caller), std::move(path), std::move(small), std::move(attributes),
                          std::move(change));
}

Task<Result<Inode>> FileService::replace_small(Caller caller, std::string path, ByteVector content,
                                               AttributeChange attributes, Change change) {
  NewContent small = NewContent::of(std::move(content));
  small.attributes = std::move(attributes);
  return store_until_done(std::move(caller), std::move(path), std::move(small), Attributes(), std::move(change));
}

Task<Result<Inode>> FileService::store_until_done(Caller caller, std::string path, NewContent small,
                                                  Attributes attributes, Change change) {
  if (small.size > kInlineMax) co_return Code::too_large;
  caller.own(attributes);
  const Instant deadline = env_.now() + change.timeout;
  auto stored = co_await store_inline(caller, path, small, attributes, change);
  while (stored.is(Code::stale)) {
    CO_ASSIGN_OR_RETURN(bool again, co_await may_repeat(deadline, change));
    if (!again) co_return Error(Code::busy, "the directory is being renamed all the time");
    stored = co_await store_inline(caller, path, small, attributes, change);
  }
  kill_point(env_, kill_points::kSmallStored);
  co_return stored;
}

// The commit requires that the directory still has its path, as it does after any other resolution.
Task<Result<Inode>> FileService::store_small_in(SharedDirectory& directory, Caller caller, std::string path,
                                                ByteVector content, Attributes attributes, Change change) {
  const std::string name = path.substr(directory.path.size());
  const bool usual = check_name(name).ok() && name != kSnapshotsName && path.size() <= kPathMax;
  CO_ASSIGN_OR_RETURN(Permit turn, co_await directory.turn.acquire(1));
  // A name such as "." leads to another directory.
  if (usual && !std::exchange(directory.asked, true)) {
    auto at = co_await names_.resolve_file(caller, path, FollowSymlinks::no, change.timeout);
    if (at.ok() && !at->links && !FileHandles::begins(path)) {
      // This reads the policy once for all.
      (void)(co_await inline_max(at->directory.id, at->name, change.timeout)).ok();
      at->slot.reset();
      directory.first = std::move(*at);
    }
  }
  turn.release();
  std::optional<Resolved> at = usual ? directory.first : std::nullopt;
  if (at) at->name = at->path.names.back() = name;
  if (at && caller.may(Permission::write, at->path)) {
    caller.own(attributes);
    const NewContent small = NewContent::of(ByteView(content));
    const Attributes permitted = permitted_attributes(caller, at->path, attributes);
    auto stored = co_await store_inline_at(std::move(*at), small, permitted, change);
    if (!stored.is(Code::stale) && !Namespace::is_link(stored, change)) co_return stored;
  }
  co_return co_await store_small(std::move(caller), std::move(path), std::move(content), std::move(attributes),
                                 std::move(change));
}

Task<Result<bool>> FileService::may_repeat(Instant deadline, Change& change) {
  CO_RETURN_IF_ERROR(co_await sleep_for(env_, kRepeatPause));
  change.timeout = deadline - env_.now();
  co_return change.timeout > Duration(0);
}

Task<Result<Inode>> FileService::store_inline(const Caller& caller, std::string path, const NewContent& content,
                                              const Attributes& attributes, const Change& change) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names_.resolve_file(caller, path, FollowSymlinks::no, change.timeout));
  Change same_file = change;
  at.restrict(same_file);
  Attributes permitted = permitted_attributes(caller, at.path, attributes);
  auto stored = co_await store_inline_at(std::move(at), content, permitted, std::move(same_file));
  if (!Namespace::is_link(stored, change)) co_return stored;
  CO_ASSIGN_OR_RETURN(at, co_await names_.resolve_file(caller, std::move(path), FollowSymlinks::yes, change.timeout));
  permitted = permitted_attributes(caller, at.path, attributes);
  co_return co_await store_inline_at(std::move(at), content, permitted, change);
}

Task<Result<Inode>> FileService::store_inline_at(Resolved at, const NewContent& content, const Attributes& attributes,
                                                 Change change) {
  CO_ASSIGN_OR_RETURN(std::uint32_t small, co_await inline_max(at.directory.id, at.name, change.timeout));
  if (content.size > small) co_return Code::too_large;
  co_return co_await names_.tree().put(std::move(at.directory), at.name, content, attributes, std::move(change));
}

Task<Result<FilePolicy>> FileService::policy_in(Id directory, Duration timeout) {
  auto inode = co_await names_.tree().directory(directory, timeout);
  if (inode.is(Code::not_found)) inode = co_await names_.tree().directory(kRootDirectory, timeout);
  if (!inode.ok()) co_return inode.error();
  co_return inode->policy.value_or(FilePolicy());
}

Task<Result<std::uint32_t>> FileService::inline_max(Id directory, const std::string& name, Duration timeout) {
  const InlineMax* known = inline_max_.find(directory);
  if (!known || known->until <= env_.now()) {
    CO_ASSIGN_OR_RETURN(const FilePolicy policy, co_await policy_in(directory, timeout));
    InlineMax fresh;
    fresh.bytes = inline_max_of(policy);
    fresh.copies_min = policy.replicas_min;
    fresh.until = env_.now() + kPolicyKept;
    known = &inline_max_.put(directory, fresh);
  }
  // Small files must be as durable as the policy demands, but metadata may have fewer replicas than chunks.
  std::size_t needed = known->copies_min;
  if (options_.active_nodes) needed = std::min(needed, options_.active_nodes());
  const bool enough =
      !options_.durable_at || options_.durable_at(names_.tree().upload_partition_key(directory, name)) >= needed;
  co_return enough ? known->bytes : 0;
}

Task<Result<OpenedUpload>> FileService::open_upload(Caller caller, std::string path, std::uint8_t replicas,
                                                    Duration timeout) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names_.resolve_file(caller, std::move(path), FollowSymlinks::yes, timeout));
  OpenedUpload opened;
  CO_ASSIGN_OR_RETURN(opened.policy, co_await policy_in(at.directory.id, timeout));
  std::size_t nodes = opened.policy.replicas;
  if (options_.active_nodes) nodes = options_.active_nodes();
  if (nodes == 0) co_return Error(Code::too_few_nodes, "no node accepts data");
  if (replicas > 0) {
    CO_RETURN_IF_ERROR(caller.check_replicas(replicas));
    opened.policy.replicas = replicas;
    opened.policy.replicas_min = std::min(opened.policy.replicas_min, replicas);
    CO_RETURN_IF_ERROR(validate(opened.policy));
    if (replicas > nodes)
      co_return Error(Code::too_few_nodes, std::to_string(replicas) + " copies require as many nodes, but only " +
                                               std::to_string(nodes) + " accept data");
  }
  opened.copies_min = static_cast<std::uint8_t>(std::min<std::size_t>(opened.policy.replicas_min, nodes));
  Upload terms;
  terms.replicas = opened.policy.replicas;
  terms.copies_min = opened.copies_min;
  terms.stored_by = stored_by(caller);
  Id partition_key = names_.tree().upload_partition_key(at.directory.id, at.name);
  CO_ASSIGN_OR_RETURN(opened.upload, co_await chunks_.open_upload(partition_key, terms, timeout));
  kill_point(env_, kill_points::kUploadOpened);
  co_return opened;
}

bool FileService::counts(const NodeId& holder) const {
  auto leaving = leaving_.find(holder);
  if (leaving != leaving_.end() && env_.now() < leaving->second) return false;
  return !options_.member || options_.member(holder);
}

Task<Status> FileService::refuse_copies_on(NodeId node, Instant decided_by, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  std::erase_if(leaving_, [this](const auto& known) { return known.second <= env_.now(); });
  Instant& until = leaving_[node];
  until = std::max(until, decided_by + kKnownWithin);
  const std::uint64_t last = last_adding_;
  while (!adding_.empty() && *adding_.begin() <= last) {
    if (env_.now() >= deadline) co_return Error(Code::busy, "clients are still storing files there");
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kFilePollPeriod));
  }
  co_return Status();
}

Task<Status> FileService::add_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) {
  const Instant begun = env_.now();
  const std::uint64_t number = ++last_adding_;
  adding_.insert(number);
  Status recorded = co_await record_copies(upload, std::move(copies), timeout);
  adding_.erase(number);
  if (recorded.ok() && env_.now() - begun >= kAddingMax)
    co_return Error(Code::busy, "recording the copies took too long, try again");
  co_return recorded;
}

Task<Status> FileService::record_copies(UploadKey upload, std::vector<StoredCopies> copies, Duration timeout) {
  auto sealed = [this](const Receipt& receipt) { return sealer_.sealed(receipt); };
  auto all_sealed = [&sealed](const StoredCopies& stored) { return std::ranges::all_of(stored.receipts, sealed); };
  // After a change of the cluster secret, a holder may use the new one before this node knows it.
  for (int tries = 0; !std::ranges::all_of(copies, all_sealed); ++tries) {
    if (tries == kSealTries) co_return Error(Code::invalid_argument, "a receipt has an invalid signature");
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kSealPause));
  }
  for (StoredCopies& stored : copies) {
    std::erase_if(stored.receipts, [this](const Receipt& receipt) { return !counts(receipt.node); });
    CO_RETURN_IF_ERROR(take_facts(stored));
  }
  CO_ASSIGN_OR_RETURN(Upload terms, co_await chunks_.open_upload_record(upload, timeout));
  kill_point(env_, kill_points::kAddingCopies);
  BoundedTasks tasks(env_.loop(), kChunksAtOnce);
  for (StoredCopies& stored : copies) {
    stored.stored_by = terms.stored_by;
    stored.replicas = terms.replicas;
    co_await tasks.start(add_checked(chunks_, options_, std::move(stored), upload, terms.copies_min, timeout));
  }
  const Status status = co_await tasks.join();
  kill_point(env_, kill_points::kCopiesAdded);
  co_return status;
}

Task<Status> FileService::refer(UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Upload terms, co_await chunks_.open_upload_record(upload, timeout));
  BoundedTasks tasks(env_.loop(), kChunksAtOnce);
  for (const ChunkId& chunk : chunks)
    co_await tasks.start(chunks_.add_reference(chunk, upload, terms.replicas, terms.stored_by, timeout));
  co_return co_await tasks.join();
}

Task<Status> FileService::check_manifest(const Caller& caller, chunker::Manifest manifest, UploadKey upload,
                                         Duration timeout) {
  const Path everything;
  if (caller.may(Permission::read, everything)) co_return Status();
  co_return co_await check_stored(env_, chunks_, edited_nodes_, std::move(manifest), upload, timeout);
}

Task<Result<std::optional<Inode>>> FileService::executed(const Caller& caller, std::string path, const Change& change) {
  if (!change.is_retry) co_return std::nullopt;
  CO_ASSIGN_OR_RETURN(Resolved at,
                      co_await names_.resolve_file(caller, std::move(path), FollowSymlinks::yes, change.timeout));
  co_return co_await names_.tree().result_of(at.directory.id, at.name, change);
}

Task<Result<Inode>> FileService::commit(Caller caller, std::string path, CommitOrder order, Change change) {
  Status checked = co_await check_manifest(caller, order.manifest, order.upload, change.timeout);
  if (checked.is(Code::permission_denied)) {
    // The file may have been stored by this change, and replaced since: then the references are gone.
    CO_ASSIGN_OR_RETURN(std::optional<Inode> stored, co_await executed(caller, std::move(path), change));
    if (stored) co_return std::move(*stored);
  }
  CO_RETURN_IF_ERROR(std::move(checked));
  NewContent content;
  content.size = order.manifest.size;
  content.etag = order.manifest.etag;
  content.manifest = std::move(order.manifest);
  content.upload = order.upload;
  content.keeps_uploads = order.keeps_uploads;
  co_return co_await commit_content(std::move(caller), std::move(path), std::move(content), std::move(order.attributes),
                                    std::move(change));
}

Task<Result<Inode>> FileService::commit_content(Caller caller, std::string path, NewContent content,
                                                Attributes attributes, Change change) {
  const UploadKey upload = *content.upload;
  kill_point(env_, kill_points::kCommitting);
  CO_ASSIGN_OR_RETURN(Inode inode, co_await names_.put(std::move(caller), std::move(path), std::move(content),
                                                       std::move(attributes), std::move(change)));
  kill_point(env_, kill_points::kCommitted);
  follow(upload);
  co_return inode;
}

Task<Result<FileService::Located>> FileService::locate(Caller caller, std::string path, Duration timeout) {
  Located located;
  CO_ASSIGN_OR_RETURN(ReadAt place, co_await read_at(caller, std::move(path), timeout));
  if (place.list_of) co_return Error(Code::is_directory, "the list of snapshots is not stored anywhere");
  path = std::move(place.path);
  CO_ASSIGN_OR_RETURN(located.inode, co_await place.names->stat(caller, path, FollowSymlinks::yes, timeout));
  located.partition_key = located.inode.id;
  if (located.inode.type == FileType::directory) co_return located;
  CO_ASSIGN_OR_RETURN(Resolved at, co_await place.names->resolve(std::move(caller), std::move(path), Permission::read,
                                                                 FollowSymlinks::yes, timeout));
  located.partition_key = names_.tree().upload_partition_key(at.directory.id, at.name);
  co_return located;
}

}  // namespace vnetfs::node
