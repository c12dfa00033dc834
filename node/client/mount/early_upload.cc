#include "node/client/mount/early_upload.h"

#include "base/pending_result.h"

namespace vnetfs::node {

struct EarlyUpload::State {
  State(Env& environment, MetadataClient& metadata, const WriteBuffer& changes)
      : env(environment), files(metadata), bytes(environment.loop(), changes) {}

  static Task<void> run(std::shared_ptr<State> state, ChunkHolders& holders, Task<Result<std::string>> finding) {
    StoreOptions options;
    options.send.relays = true;
    auto path = co_await std::move(finding);
    if (!path.ok()) co_return state->manifest.set(path.error());
    const auto opened = co_await state->files.open_upload(std::move(*path), 0, options.record_timeout);
    if (!opened.ok()) co_return state->manifest.set(opened.error());
    state->upload = opened->upload;
    UploadRun upload(state->env, state->files, holders, *opened, options);
    TaskGroup sending(state->env.loop());
    sending.spawn(state->send(upload));
    (void)(co_await state->released.wait()).ok();
    co_await sending.stop();
    co_await upload.stop();
    if (!state->needed) (void)(co_await state->files.abort_upload(opened->upload, kAbortTimeout)).ok();
  }

  Task<void> send(UploadRun& run) {
    auto sent = co_await run.add_all(StreamPrefix(), bytes, bytes.offset());
    manifest.set(std::move(sent));
  }

  Env& env;
  MetadataClient& files;
  WrittenRange bytes;
  std::optional<UploadKey> upload;
  PendingResult<chunker::Manifest> manifest{env.loop()};
  PendingResult<> released{env.loop()};
  bool needed = false;
};

EarlyUpload::EarlyUpload(Env& env, TaskGroup& group, MetadataClient& files, ChunkHolders& holders,
                         Task<Result<std::string>> path, const WriteBuffer& changes)
    : state_(std::make_shared<State>(env, files, changes)) {
  group.spawn(State::run(state_, holders, std::move(path)));
}

EarlyUpload::~EarlyUpload() {
  state_->bytes.abandon();
  state_->released.set(Status());
}

WrittenRange& EarlyUpload::bytes() const { return state_->bytes; }

Task<std::optional<Result<Inode>>> EarlyUpload::commit(std::string path, StoreOptions options) {
  CHECK(bytes().finished());
  const bool ended_before = state_->manifest.is_set();
  auto manifest = co_await state_->manifest.wait();
  if (!manifest.ok() && (ended_before || !state_->upload)) co_return std::nullopt;
  if (!manifest.ok()) co_return Result<Inode>(manifest.error());
  EditRequest edit;
  edit.ranges.push_back({bytes().offset(), manifest->size});
  edit.upload = *state_->upload;
  edit.manifest = std::move(*manifest);
  edit.modified = options.written;
  state_->needed = true;
  auto edited = co_await state_->files.edit(std::move(path), std::move(edit), options.change);
  state_->needed = edited.ok() || edited.is(Code::outcome_unknown);
  co_return edited;
}

}  // namespace vnetfs::node
