// Copying files by reference.
#include "base/backoff.h"
#include "node/client/transfer/storer.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/patches.h"
#include "node/model/schema/posix_acl.h"
#include "node/server/namespace/snapshots.h"
#include "node/server/service/file_service.h"
#include "node/server/service/local_metadata_client.h"
#include "node/server/service/log_append.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kAtomicCopyTries = 4;

Attributes attributes_of_copy(const Caller& caller, const Inode& source, bool archive) {
  Attributes attributes = source.attributes;
  attributes.xattrs = valid_xattrs(source);
  if (archive) return attributes;
  attributes.modified = attributes.accessed = 0;
  attributes.label.reset();
  if (caller.uid != 0) {
    // A user's copy is a new file of that user.
    attributes.born = 0;
    std::erase_if(attributes.xattrs, [](const Xattr& xattr) { return is_acl_name(xattr.name); });
  }
  return attributes;
}

// Patches that do not fit the content record of the copy go to its write log. `record`: that of the source, with its
// edits.
Task<Status> add_patches_to_copy(FileService& service, CachedNodes& nodes, const OpenedUpload& upload, ByteView record,
                                 NewContent& content) {
  CO_ASSIGN_OR_RETURN(Patches patches, Patches::decode(record));
  // The log goes another way from here on. A compaction of the target must not take it for its own.
  if (patches.log) patches.log->id = service.env().random().next();
  content.patches = patches.encode();
  if (content.patches.size() <= kPatchesMax) co_return Status();
  if (!service.holders()) co_return Error(Code::unsupported, "this member cannot store chunks");
  LocalMetadataClient files(service, Caller::root(), true);
  UploadRun run(service.env(), files, *service.holders(), upload, StoreOptions());
  LogAppend append(service.env(), nodes, run, *content.manifest, patches);
  auto logged = co_await append.finish();
  co_await run.stop();
  CO_RETURN_IF_ERROR(logged);
  content.manifest = std::move(logged->manifest);
  content.patches = std::move(logged->patches);
  co_return Status();
}

}  // namespace

// References a chunk of a file that is being copied. Renews the upload from time to time, so that the garbage collector
// does not abort it.
Task<Status> FileService::refer_to_copied(ChunkId chunk, const OpenedUpload& upload, Instant& renewed,
                                          Duration timeout) {
  CO_RETURN_IF_ERROR(co_await chunks_.renew_if_due(upload.upload, renewed, timeout));
  // Only an upload that a tenant has opened itself has a maximum.
  const TenantTag limited = upload.bytes_max ? upload.tenant : TenantTag();
  CO_ASSIGN_OR_RETURN(const auto space, co_await chunks_.tenant_space->reserve(limited, kRecordFootprint));
  co_return co_await chunks_.add_reference(chunk, upload.upload, upload.policy.protection(), Id(), timeout,
                                           upload.tenant);
}

Task<Result<FileService::CopySource>> FileService::read_to_copy(const Caller& caller, std::string path,
                                                                Duration timeout) {
  CO_ASSIGN_OR_RETURN(ReadAt place, co_await read_at(caller, std::move(path), timeout));
  if (place.list_of) co_return Code::is_directory;
  CO_ASSIGN_OR_RETURN(Resolved at, co_await place.names->resolve(caller, std::move(place.path), Permission::read,
                                                                 FollowSymlinks::yes, timeout));
  if (at.root()) co_return Code::is_directory;
  Tree& tree = place.names->tree();
  CopySource source;
  const LeaseReader reader;
  auto small = co_await tree.read_small(at.directory, at.name, timeout, std::move(at.slot), std::nullopt, reader);
  if (small.ok()) {
    source.inode = std::move(small->inode);
    source.content = std::move(small->bytes);
    CO_RETURN_IF_ERROR(co_await add_edits_for(caller, tree, source.inode, source.content, timeout));
  } else {
    if (!small.is(Code::stale)) co_return small.error();
    CO_ASSIGN_OR_RETURN(source.inode, co_await tree.lookup(at.directory, at.name, timeout));
  }
  const bool other = at.file && source.inode.id != *at.file;
  if (other) co_return Error(Code::not_found, "the file was moved, removed or replaced");
  if (source.inode.type == FileType::directory) co_return Code::is_directory;
  if (at.wants_directory) co_return Code::not_directory;
  if (source.inode.type != FileType::regular) co_return Error(Code::invalid_argument, "not a regular file");
  // It has been given a content record since.
  if (!small.ok() && source.inode.uses_content_record()) co_return Code::stale;
  if (!place.snapshot)
    source.copied = CopiedFile{at.directory.id, std::move(at.name), source.inode.id, source.inode.version};
  co_return source;
}

// All chunks are referenced, or stored, before the commit, as in a store.
Task<Result<chunker::Manifest>> FileService::upload_copied(const OpenedUpload& upload, CopySource& source,
                                                           Duration timeout) {
  if (source.inode.manifest) {
    Instant renewed = env_.now();
    ManifestWalk walk(env_, nodes_, [&](ChunkId chunk) { return refer_to_copied(chunk, upload, renewed, timeout); });
    Status referred = co_await walk.run(*source.inode.manifest);
    if (referred.is(Code::not_found) || (referred.ok() && walk.missing() > 0))
      co_return Error(Code::stale, "the source was replaced during the copy");
    if (!referred.ok()) co_return referred.error();
    co_return *source.inode.manifest;
  }
  LocalMetadataClient files(*this, Caller::root());
  const StoreOptions options;
  UploadRun run(env_, files, *options_.holders, upload, options);
  MemorySource nothing((ByteView()));
  StreamPrefix all{.bytes = std::move(source.content)};
  auto manifest = co_await run.add_all(std::move(all), nothing, 0);
  co_await run.stop();
  co_return manifest;
}

Task<Result<Inode>> FileService::try_copy(const Caller& caller, std::string path, std::string to, const Change& change,
                                          bool archive, unsigned failed) {
  if (change.is_retry) {
    // A completed copy is not repeated: it may take long, and the source may have been removed.
    CO_ASSIGN_OR_RETURN(Resolved at, co_await names_.resolve_file(caller, to, FollowSymlinks::yes, change.timeout));
    CO_ASSIGN_OR_RETURN(bool done, co_await names_.tree().was_executed(at.directory.id, at.name, change));
    if (done) co_return co_await names_.stat(caller, std::move(to), FollowSymlinks::yes, change.timeout);
  }
  CO_ASSIGN_OR_RETURN(CopySource source, co_await read_to_copy(caller, std::move(path), change.timeout));
  // A database may never pause long enough.
  if (source.copied && source.inode.edits && failed >= kAtomicCopyTries) source.copied->version.reset();
  Attributes attributes = attributes_of_copy(caller, source.inode, archive);
  if (!source.inode.manifest) {
    NewContent small = NewContent::of(ByteView(source.content));
    small.copied = source.copied;
    auto stored = co_await names_.put(caller, to, std::move(small), attributes, change);
    // Files in the other directory are not kept inline, or its metadata do not have enough replicas (yet).
    const bool in_chunks = stored.is(Code::too_large) && options_.holders != nullptr;
    if (!in_chunks) co_return stored;
  }
  CO_ASSIGN_OR_RETURN(OpenedUpload upload, co_await open_upload(caller, to, 0, change.timeout));
  const TenantTag tenant = upload.tenant ? upload.tenant : source.inode.tenant;
  CO_RETURN_IF_ERROR(co_await adapt_to_file(upload.policy, source.inode, tenant, change.timeout));
  auto manifest = co_await upload_copied(upload, source, change.timeout);
  Status prepared = manifest.ok() ? Status() : Status(manifest.error());
  NewContent content;
  if (prepared.ok()) content = NewContent::in_chunks(std::move(*manifest), upload.upload);
  if (prepared.ok() && source.inode.patched) {
    content.size = source.inode.size;
    content.etag = source.inode.etag;
    prepared = co_await add_patches_to_copy(*this, edited_nodes_, upload, source.content, content);
  }
  Result<Inode> copied = Code::internal;
  if (prepared.ok()) {
    content.copied = std::move(source.copied);
    copied = co_await commit_content(caller, std::move(to), std::move(content), std::move(attributes), change);
    if (copied.ok() || copied.is(Code::outcome_unknown)) co_return copied;
  } else {
    copied = prepared.error();
  }
  (void)(co_await chunks_.abort_upload(upload.upload, change.timeout)).ok();
  co_return copied;
}

Task<Result<Inode>> FileService::copy(Caller caller, std::string path, std::string to, Change change, bool archive) {
  Backoff backoff(env_, env_.now() + change.timeout, milliseconds(1), milliseconds(1));
  for (unsigned failed = 0;; ++failed) {
    auto copied = co_await try_copy(caller, path, to, change, archive, failed);
    if (!copied.is(Code::stale)) co_return copied;
    // The source has changed since it was read, or a directory was renamed.
    CO_RETURN_IF_ERROR(co_await backoff.pause());
    change.timeout = backoff.left();
    if (backoff.expired()) co_return Error(Code::busy, "the file is being changed all the time");
  }
}

}  // namespace vnetfs::node
