#include "node/server/service/file_service.h"

#include <algorithm>

#include "base/deadline.h"
#include "node/model/access/key_use.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/protocol/kill_points.h"
#include "node/server/namespace/quota_checks.h"
#include "node/server/namespace/snapshots.h"
#include "node/server/service/file_task.h"
#include "node/server/service/handlers.h"
#include "node/server/service/shared_upload.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kEditedNodesMax = 16 * kMiB;
// Rewriting a large file takes long, so one party must not occupy all places.
constexpr std::size_t kRewritesOfParty = 2, kRewritesMax = 2 * kRewritesOfParty;
constexpr std::size_t kFoldingMax = 16;

template <class Work>
Task<Status> result_of(std::shared_ptr<Work> work) {
  if (!work) co_return Error(Code::busy, "too many files are being reorganized");
  co_return co_await work->wait(std::chrono::minutes(10));
}

// The label of a client's access key, for messages; its user or its id if it has none.
std::string key_name(const net::PeerInfo& client) {
  const auto* rights = dynamic_cast<const Rights*>(client.rights.get());
  if (rights && !rights->label().empty()) return rights->label();
  return rights && !rights->identity().user.empty() ? rights->identity().user : without_use(client.credential);
}
}  // namespace

Duration time_left(Env& env, const net::RequestContext& context) {
  return std::max<Duration>((context.deadline - env.now()) * 9 / 10, milliseconds(1));
}

FileService::FileService(Env& env, Namespace& names, ChunkRecords& chunks, chunker::NodeSource& nodes,
                         const ReceiptSealer& sealer, FileServiceOptions options)
    : env_(env),
      names_(names),
      chunks_(chunks),
      nodes_(nodes),
      options_(std::move(options)),
      inline_limits_(names.tree(), [this](const Id& key, std::size_t copies) { return is_durable(key, copies); }),
      copies_(env, chunks, sealer, options_),
      edited_nodes_(nodes, kEditedNodesMax),
      file_mutexes_(env.loop()),
      edit_memory_(options_.edit_bytes_max),
      direct_commits_(env.loop(), 1),
      rewrites_of_party_(env.loop(), kRewritesOfParty),
      rewrites_(env.loop(), kRewritesMax),
      folding_(env.loop(), kFoldingMax),
      edit_reads_(env.loop()),
      follow_ups_(env.loop(), options_.follow_ups_max),
      group_(env.loop()) {
  names_.set_inline_limits(&inline_limits_);
  names_.tree().contents = {.released = [this](const dht::Key& release) { follow(release); },
                            .refer = std::bind_front(&FileService::refer_for_version, this),
                            .committed = [this](const UploadKey& upload) { follow(upload); },
                            .fold =
                                [this](const ChangeTarget& at, const Id& file) {
                                  if (const auto task = fold(at.directory.id, at.name, file, at.caller.payer()))
                                    task->hurry();
                                },
                            .has_disks = [this](const std::string& name) { return chunks_.has_disks(name); },
                            .has_tier = [this](const std::string& name) { return chunks_.has_tier(name); }};
  const Consolidate own_upload = [this](const Id& directory, const std::string& name, const Id& file) {
    return result_of(consolidate(directory, name, file, LoopClient()));
  };
  chunks_.end_loans = std::bind_front(end_loans, std::ref(names_.tree()), own_upload);
  chunks_.fence_near = [&keys = names_.tree().partition_keys()](const Id& near) -> std::optional<dht::Key> {
    if (keys.bins().empty()) return std::nullopt;
    return key_of(keys.bin_near(near), RecordKind::receipt_fence);
  };
  for (unsigned i = 0; i < options_.follow_up_workers; ++i) group_.spawn(work());
}

void FileService::serve(net::Dispatcher& dispatcher) {
  serve_changes(dispatcher, *this);
  serve_lookups(dispatcher, *this);
  serve_uploads(dispatcher, *this);
  serve_file_parts(dispatcher, *this);
}

Task<void> FileService::stop() {
  names_.tree().contents = {};
  follow_ups_.close();
  co_await group_.stop();
}

bool FileService::is_durable(const Id& partition_key, std::size_t copies) const {
  const Redundancy required = options_.required_for(static_cast<std::uint8_t>(copies));
  return !options_.durable_at || options_.durable_at(partition_key).meets(required);
}

Caller FileService::caller_of(const net::RequestContext& context) const {
  if (context.peer->role == net::Role::member) return Caller::root();
  Caller caller{.name = key_name(*context.peer),
                .key = without_use(context.peer->credential),
                .rights = std::dynamic_pointer_cast<const Rights>(context.peer->rights)};
  if (!caller.rights) caller.rights = std::make_shared<Rights>(std::vector<AccessRule>());
  caller.uid = caller.rights->identity().uid;
  caller.gid = caller.rights->identity().gid;
  // A node can only be drained if enough others remain for all copies.
  if (!caller.rights->administer() && options_.replicas) caller.replicas_max = options_.replicas();
  return caller;
}

void FileService::follow(FollowUp work) { (void)follow_ups_.try_push(std::move(work)); }

// What fails is done later by the garbage collector.
Task<void> FileService::work() {
  while (true) {
    auto next = co_await follow_ups_.pop();
    if (!next.ok()) co_return;
    (void)(co_await with_timeout<void>(env_, options_.follow_up_timeout, complete(std::move(*next)))).ok();
  }
}

Task<Status> FileService::complete(FollowUp work) {
  if (auto* release = std::get_if<dht::Key>(&work))
    return chunks_.process_release(std::move(*release), edited_nodes_, options_.follow_up_timeout);
  kill_point(env_, kill_points::kConfirming);
  return chunks_.confirm(std::get<UploadKey>(work), edited_nodes_, options_.follow_up_timeout);
}

Task<Result<OpenedFile>> FileService::open(Caller caller, std::string path, FollowSymlinks follow_link, bool content,
                                           Duration timeout) {
  if (may_be_snapshot(path))
    return open_snapshot_path(std::move(caller), std::move(path), follow_link, content, timeout);
  return open_in(names_, std::move(caller), std::move(path), follow_link, content, timeout);
}

Task<Status> FileService::add_edits_for(const Caller& caller, Tree& tree, const Inode& file, ByteVector& content,
                                        Duration timeout) {
  if (!file.edits) co_return Status();
  // They are in memory as patches, and encoded.
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await edit_reads_.reserve(caller, 2 * file.edits->bytes));
  co_return co_await add_edits(tree.records(), file, content, timeout);
}

Task<Result<OpenedFile>> FileService::open_in(Namespace& names, Caller caller, std::string path,
                                              FollowSymlinks follow_link, bool content, Duration timeout) {
  OpenedFile file;
  while (true) {
    if (content) {
      auto small = co_await names.read_small(caller, path, timeout);
      if (small.ok()) {
        Status added;
        if (small->inode.edits)
          added = co_await add_edits_for(caller, names.tree(), small->inode, small->bytes, timeout);
        if (added.is(Code::stale)) continue;
        CO_RETURN_IF_ERROR(added);
        file.inode = std::move(small->inode);
        file.content = std::move(small->bytes);
        if (file.inode.patched && &names == &names_) co_await maintain_for_reader(caller, path, file, false, timeout);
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
  return names_.put(std::move(caller), std::move(path), NewContent::of(std::move(content)), std::move(attributes),
                    std::move(change));
}

Task<Result<OpenedUpload>> FileService::upload_rules(const ChangeTarget& at, std::uint8_t replicas, Duration timeout) {
  const Caller& caller = at.caller;
  OpenedUpload opened;
  CO_ASSIGN_OR_RETURN(opened.policy, co_await policy_in(names_.tree(), at.directory.id, timeout));
  const std::size_t nodes = options_.active().disks;
  if (nodes == 0) co_return Error(Code::too_few_nodes, "no node accepts data");
  if (replicas > 0) {
    CO_RETURN_IF_ERROR(caller.check_replicas(replicas));
    opened.policy.replicas = replicas;
    opened.policy.chunks.code = chunker::CodePolicy();
    opened.policy.replicas_min = std::min(opened.policy.replicas_min, replicas);
    CO_RETURN_IF_ERROR(validate(opened.policy));
    if (replicas > nodes)
      co_return Error(Code::too_few_nodes, std::to_string(replicas) + " copies require as many nodes, but only " +
                                               std::to_string(nodes) + " accept data");
  }
  opened.required = options_.required_for(opened.policy.replicas_min);
  opened.tenant = caller.belongs_to_tenant() ? caller.tenant() : tenant_tag_at(at.path);
  co_return opened;
}

Upload FileService::record_of(const OpenedUpload& opened, const Caller& caller) {
  return {.wanted = opened.policy.protection(),
          .required = opened.required,
          .stored_by = caller.key_hash(),
          .tenant = opened.tenant,
          .by_other = !caller.belongs_to_tenant()};
}

Task<Result<OpenedUpload>> FileService::open_upload(Caller caller, std::string path, std::uint8_t replicas,
                                                    Duration timeout, std::string parts_in) {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await names_.resolve_file(caller, std::move(path), FollowSymlinks::yes, timeout));
  CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await upload_rules(at, replicas, timeout));
  if (caller.belongs_to_tenant()) {
    CO_ASSIGN_OR_RETURN(opened.bytes_max, co_await quota_bytes_in(names_.tree(), at.directory.id, timeout));
  }
  const Upload record = record_of(opened, caller);
  std::optional<UploadKey> upload;
  if (!parts_in.empty()) {
    const auto parts = co_await names_.find_directory(caller, std::move(parts_in), Permission::create, timeout);
    if (parts.ok() && !uploads_directory_above(parts->path.to_string()).empty()) {
      const SharedUse use = parts->id == at.directory.id ? SharedUse::part : SharedUse::object;
      CO_ASSIGN_OR_RETURN(upload, co_await share_upload(names_.tree(), chunks_, parts->id, record, use, timeout));
    }
  }
  if (!upload) {
    const Id partition_key = names_.tree().upload_partition_key(at.directory.id, at.name);
    CO_ASSIGN_OR_RETURN(upload, co_await chunks_.open_upload(partition_key, record, timeout));
  }
  opened.upload = *upload;
  kill_point(env_, kill_points::kUploadOpened);
  co_return opened;
}

Task<Result<Inode>> FileService::commit(Caller caller, std::string path, CommitRequest request, Change change) {
  if (request.direct)
    co_return co_await commit_direct(std::move(caller), std::move(path), std::move(request), std::move(change));
  Status checked = co_await check_manifest(caller, request.manifest, request.upload, change.timeout);
  if (checked.is(Code::permission_denied) && change.is_retry) {
    // The file may have been stored by this change, and replaced since: then the references are gone.
    CO_ASSIGN_OR_RETURN(Resolved at, co_await names_.resolve_file(caller, path, FollowSymlinks::yes, change.timeout));
    CO_ASSIGN_OR_RETURN(std::optional<Inode> stored,
                        co_await names_.tree().result_of(at.directory.id, at.name, change));
    if (stored) co_return std::move(*stored);
  }
  CO_RETURN_IF_ERROR(std::move(checked));
  NewContent content = NewContent::in_chunks(std::move(request.manifest), request.upload);
  co_return co_await commit_content(std::move(caller), std::move(path), std::move(content),
                                    std::move(request.attributes), std::move(change));
}

Task<Result<Inode>> FileService::commit_content(Caller caller, std::string path, NewContent content,
                                                Attributes attributes, Change change) {
  const std::optional<UploadKey> upload = content.upload;
  kill_point(env_, kill_points::kCommitting);
  CO_ASSIGN_OR_RETURN(Inode inode, co_await names_.put(std::move(caller), std::move(path), std::move(content),
                                                       std::move(attributes), std::move(change)));
  kill_point(env_, kill_points::kCommitted);
  if (upload && !inode.borrowed) follow(*upload);
  co_return inode;
}

Task<Result<net::LocateFileResponse>> FileService::locate(Caller caller, std::string path, Duration timeout) {
  net::LocateFileResponse located;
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
