#include "node/gateway/objects/object_writer.h"

#include <algorithm>

#include "node/model/schema/content_attributes.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kStorePipeline = 16 * kMiB;
// Only filled if the disks are slower than the client. Each half costs a hard disk three flushes.
constexpr std::size_t kStoreWindow = 64 * kMiB;
// For decoding and hashing the body of a request.
constexpr std::size_t kBodyBuffers = 832 * kKiB;
// What a slow client has sent does not stay in memory until it has sent more.
constexpr Duration kGatewayBatchLasts = seconds(1);
// Inside a cluster, sending a smaller chunk in vain takes no longer than asking first.
constexpr std::size_t kGatewayProbeFrom = 512 * kKiB;
// Each upload holds a chunk, and so does each node that is receiving it.
constexpr std::uint32_t kChunkSizeInCrowd = 1 * kMiB;

}  // namespace

node::StoreOptions object_options(node::ClientParts& client, std::optional<std::uint64_t> size) {
  node::StoreOptions options;
  options.attributes.modified = client.env.clock().wall_now().time_since_epoch().count();
  options.change = client.names.change(client.timeout);
  options.change.interface = node::Interface::versions;
  options.record_timeout = client.timeout;
  if (size) options.expected_bytes = *size;
  options.batch_lasts = kGatewayBatchLasts;
  options.pipeline_bytes = kStorePipeline;
  options.window_bytes = kStoreWindow;
  // An object of one chunk can only share that within its partition, which is rare.
  options.send.probe_from = options.expected_bytes <= kChunkSizeDefault ? SIZE_MAX : kGatewayProbeFrom;
  return options;
}

ObjectWriter::ObjectWriter(node::ClientParts& client, RequestMemory memory, std::function<ContentLabels()> labels)
    : client_(client), files_(client.files), memory_(memory, client), labels_(std::move(labels)) {
  memory_.add_overhead(kBodyBuffers);
}

ContentLabels ObjectWriter::labels() const {
  ContentLabels labels = labels_();
  if (!encrypted_) return labels;
  labels.etag = cipher_->etag(part_, labels.etag);
  labels.encryption = encrypted_->layout().text();
  return labels;
}

void ObjectWriter::label(node::Attributes& attributes, const chunker::Etag& content) const {
  set_labels(attributes, content, labels());
  if (cipher_) cipher_->conceal_checksums(attributes, client_.env.random());
}

Task<Result<node::Inode>> ObjectWriter::store(std::string path, node::ByteSource& content, node::StoreOptions options) {
  options.memory = &memory_;
  node::Storer storer(client_.env, *this, client_.holders);
  // Encryption adds a little.
  if (cipher_ && options.expected_bytes < kChunkSizeMax) options.expected_bytes += options.expected_bytes / kKiB + kKiB;
  node::ByteSource& stored = cipher_ ? encrypted_.emplace(*cipher_, part_, content, client_.env.random()) : content;
  co_return co_await storer.store(std::move(path), stored, std::move(options));
}

Task<Result<node::Inode>> ObjectWriter::join(std::string path, std::vector<node::SourceRange> ranges,
                                             node::StoreOptions options) {
  options.memory = &memory_;
  read_from_files();
  node::Storer storer(client_.env, *this, client_.holders);
  co_return co_await storer.join(std::move(path), std::move(ranges), std::move(options));
}

Task<Result<node::Inode>> ObjectWriter::write(std::string path, std::uint64_t offset, node::ByteSource& content,
                                              node::StoreOptions options) {
  options.memory = &memory_;
  node::Storer storer(client_.env, *this, client_.holders);
  co_return co_await storer.write(std::move(path), offset, content, std::move(options));
}

Task<Result<node::OpenedFile>> ObjectWriter::open(std::string path, Duration timeout) {
  return files_.open(std::move(path), timeout);
}

Task<Result<node::OpenedFile>> ObjectWriter::open_again(std::string path, ChunkId refused, Duration timeout) {
  return files_.open_again(std::move(path), refused, timeout);
}

Task<Result<node::Inode>> ObjectWriter::commit_to_target(node::Change change, node::Attributes& attributes, Send send) {
  target_->begin_commit();
  while (true) {
    CO_RETURN_IF_ERROR(co_await target_->prepare(change, attributes));
    auto stored = co_await send(target_->path(), change);
    if (stored.ok()) {
      target_->finish(*stored);
      co_return stored;
    }
    CO_RETURN_IF_ERROR(co_await target_->recover(stored.error()));
  }
}

Task<Result<node::Inode>> ObjectWriter::commit_with(std::string path, node::Change change, node::Attributes& attributes,
                                                    Send send) {
  if (target_) return commit_to_target(std::move(change), attributes, std::move(send));
  return commit_to_path(std::move(path), std::move(change), attributes, std::move(send));
}

Task<Result<node::Inode>> ObjectWriter::commit_to_path(std::string path, node::Change change,
                                                       node::Attributes& attributes, Send send) {
  const node::Precondition wanted = change.only_if;
  for (ConflictLoop loop(client_.env, ConflictLoop::kBrief);;) {
    if (find_preserved_) {
      CO_ASSIGN_OR_RETURN(const PreservedAttributes kept, co_await find_preserved_());
      if (wanted.absent && kept.version) co_return Code::exists;
      if (wanted.version && wanted.version != kept.version) co_return Code::precondition_failed;
      change.only_if.version = kept.version;
      change.only_if.absent = !kept.version;
      for (const node::Xattr& xattr : kept.xattrs) set_attribute(attributes.xattrs, xattr);
    }
    auto stored = co_await send(path, change);
    const bool changed = stored.is(Code::precondition_failed) || stored.is(Code::exists);
    const bool removed = stored.is(Code::not_found) && change.only_if.version;
    if (removed && wanted.version) co_return Code::precondition_failed;
    if (!removed && !(changed && find_preserved_)) co_return stored;
    Status again = co_await loop.next();
    if (!again.ok()) co_return stored;
  }
}

Task<Result<node::Inode>> ObjectWriter::store_small(std::string path, ByteVector content, node::Attributes attributes,
                                                    node::Change change) {
  // The node hashes the content anyway. Only attributes that describe it need the result here.
  const bool described = std::ranges::any_of(attributes.xattrs, node::describes_content);
  label(attributes, described ? chunker::etag_of_inline(content) : chunker::Etag());
  Send send = [this, &content, &attributes](const std::string& to, const node::Change& conditions) {
    return files_.store_small(to, content, attributes, conditions);
  };
  co_return co_await commit_with(std::move(path), std::move(change), attributes, std::move(send));
}

void ObjectWriter::adapt_to_crowd(node::FilePolicy& policy) const {
  if (memory_.crowded() && policy.chunks.cut == chunker::CutPolicy())
    policy.chunks.cut = chunker::CutPolicy::fixed(kChunkSizeInCrowd);
}

Task<Result<node::OpenedUpload>> ObjectWriter::open_direct(std::string path, node::UploadKind kind, bool fresh,
                                                           Duration timeout) {
  if (target_) path = target_->path();
  if (target_) kind = node::UploadKind::direct_object;
  CO_ASSIGN_OR_RETURN(node::OpenedUpload opened, co_await files_.open_direct(std::move(path), kind, fresh, timeout));
  adapt_to_crowd(opened.policy);
  co_return opened;
}

Task<Result<node::OpenedUpload>> ObjectWriter::open_upload(std::string path, std::uint8_t replicas, Duration timeout) {
  while (true) {
    if (target_) path = target_->path();
    auto opening = parts_in_.empty() ? files_.open_upload(path, replicas, timeout)
                                     : client_.files.open_shared(path, parts_in_, timeout);
    auto opened = co_await std::move(opening);
    if (opened.ok()) adapt_to_crowd(opened->policy);
    if (opened.ok() || !target_) co_return opened;
    CO_RETURN_IF_ERROR(co_await target_->recover(opened.error()));
  }
}

Task<Result<node::Inode>> ObjectWriter::commit(std::string path, node::CommitRequest request, node::Change change) {
  label(request.attributes, request.manifest.file_etag());
  Send send = [this, &request](const std::string& to, const node::Change& conditions) {
    return files_.commit(to, request, conditions);
  };
  co_return co_await commit_with(path, std::move(change), request.attributes, std::move(send));
}

Task<Status> ObjectWriter::renew_upload(node::UploadKey upload, Duration timeout) {
  return files_.renew_upload(std::move(upload), timeout);
}

Task<Status> ObjectWriter::add_copies(node::UploadKey upload, std::vector<node::StoredCopies> copies,
                                      Duration timeout) {
  return files_.add_copies(std::move(upload), std::move(copies), timeout);
}

Task<Status> ObjectWriter::refer(node::UploadKey upload, std::vector<ChunkId> chunks, Duration timeout) {
  return files_.refer(std::move(upload), std::move(chunks), timeout);
}

Task<Result<node::Inode>> ObjectWriter::edit(std::string path, node::EditRequest request, node::Change change) {
  request.create.reset();
  change.interface = node::Interface::versions;
  return files_.edit(std::move(path), std::move(request), std::move(change));
}

Task<Status> ObjectWriter::abort_upload(node::UploadKey upload, Duration timeout) {
  return files_.abort_upload(std::move(upload), timeout);
}

Task<Result<std::vector<std::optional<node::ChunkRecord>>>> ObjectWriter::find_chunks(std::vector<ChunkId> chunks,
                                                                                      Duration timeout) {
  return files_.find_chunks(std::move(chunks), timeout);
}

}  // namespace vnetfs::gateway
