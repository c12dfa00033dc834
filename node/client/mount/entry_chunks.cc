#include "node/client/mount/entry_chunks.h"

#include <map>

#include "base/bounded_tasks.h"
#include "base/pool.h"
#include "node/client/mount/buffered_entry.h"
#include "node/client/transfer/direct_upload.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kEntryChunksAtOnce = 32;
// The first attempt may have had old terms. If the second one fails, too, a chunk may have another stripe already.
constexpr unsigned kCodedAttempts = 2;

}  // namespace

// Sends the chunks once, under the same terms.
class EntryChunks::Attempt {
 public:
  Attempt(Env& env, ChunkHolders& holders, const OpenedUpload& upload, const SendOptions& options)
      : env_(env), upload_(upload), sender_(env, holders, options) {}

  Task<Status> stage(ByteView content, EntryChunk& into) {
    chunker::ChunkBuffer plain = chunker::ChunkBuffer::copy_of(content);
    auto packing = [this, &plain] { return pack_in_place(std::move(plain), std::nullopt, upload_); };
    const chunker::StoredChunk chunk = co_await env_.pool().run(packing);
    chunker::ManifestBuilder builder;
    builder.add(chunker::Extent::of(chunk));
    into.manifest = builder.finish();
    std::vector<EntryChunk*>& users = users_[chunk.id];
    users.push_back(&into);
    if (users.size() > 1) co_return Status();
    PendingChunk& pending = *pending_.emplace_back(std::make_unique<PendingChunk>());
    pending = {.chunk = chunk.id, .form = form_of(chunk.header), .stored = chunk.stored};
    co_return co_await sender_.stage(pending);
  }

  Task<Status> make_durable() {
    CO_RETURN_IF_ERROR(co_await sender_.make_durable(pending_));
    for (const auto& pending : pending_)
      for (EntryChunk* user : users_.at(pending->chunk)) user->receipts = pending->durable;
    co_return Status();
  }

 private:
  Env& env_;
  const OpenedUpload& upload_;
  ChunkSender sender_;
  std::vector<std::unique_ptr<PendingChunk>> pending_;
  std::map<ChunkId, std::vector<EntryChunk*>> users_;  // files with equal contents share a chunk
};

Task<Status> EntryChunks::send(op::ChangeEntries& request) {
  if (files_.empty() || sent_) co_return Status();
  const bool fresh = ++attempts_ > 1;
  MountClient::Request<OpenedUpload> open = [this, fresh](std::string path) {
    return client_.files().open_direct(std::move(path) + '/', UploadKind::direct_entries, fresh, client_.timeout());
  };
  CO_ASSIGN_OR_RETURN(const OpenedUpload upload, co_await client_.at(directory_, std::move(open)));
  // A new policy applies to later files. These here are acknowledged already.
  directory_.lease->defaults.chunk_max = entry_chunk_max(upload.policy);
  SendOptions options = SendOptions().for_upload(upload);
  if (attempts_ > kCodedAttempts) options.code = chunker::CodePolicy();
  // A program may be waiting in fsync() for a single file, which this saves two round trips.
  options.sync_each = files_.size() == 1;
  options.relays = !options.sync_each;
  Attempt attempt(env_, holders_, upload, options);
  BoundedTasks tasks(env_.loop(), kEntryChunksAtOnce);
  for (const File& file : files_)
    co_await tasks.start(attempt.stage(file.content, request.entries[file.entry].chunk.emplace()));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  CO_RETURN_IF_ERROR(co_await attempt.make_durable());
  request.terms = upload.direct->terms;
  sent_ = true;
  co_return Status();
}

void EntryChunks::note_failure(const Error& error) {
  // The refusal of a repeated request is reported as an unknown outcome.
  if (error.is(Code::forgotten) || error.is(Code::outcome_unknown)) sent_ = false;
}

}  // namespace vnetfs::node
