#include "node/client/mount/early_upload.h"

#include "base/pending_result.h"

namespace vnetfs::node {

struct EarlyUpload::State {
  State(Env& environment, MetadataClient& metadata) : env(environment), files(metadata) {}

  static Task<void> run(std::shared_ptr<State> state, ChunkHolders& holders, std::string path, Buffer bytes) {
    const StoreOptions options;
    const auto opened = co_await state->files.open_upload(std::move(path), 0, options.record_timeout);
    if (!opened.ok()) co_return state->manifest.set(opened.error());
    state->edit.upload = opened->upload;
    UploadRun upload(state->env, state->files, holders, *opened, options);
    TaskGroup sending(state->env.loop());
    sending.spawn(state->send(upload, std::move(bytes)));
    (void)(co_await state->released.wait()).ok();
    co_await sending.stop();
    co_await upload.stop();
    if (!state->needed) (void)(co_await state->files.abort_upload(opened->upload, kAbortTimeout)).ok();
  }

  Task<void> send(UploadRun& upload, Buffer bytes) {
    MemorySource source(bytes.view());
    auto sent = co_await upload.add_all(StreamPrefix(), source, edit.ranges.front().offset);
    manifest.set(std::move(sent));
  }

  Env& env;
  MetadataClient& files;
  EditRequest edit;
  PendingResult<chunker::Manifest> manifest{env.loop()};
  PendingResult<> released{env.loop()};
  bool needed = false;
};

EarlyUpload::EarlyUpload(Env& env, TaskGroup& group, MetadataClient& files, ChunkHolders& holders, std::string path,
                         std::uint64_t offset, Buffer bytes)
    : state_(std::make_shared<State>(env, files)) {
  state_->edit.ranges.push_back({offset, bytes.size()});
  group.spawn(State::run(state_, holders, std::move(path), std::move(bytes)));
}

EarlyUpload::~EarlyUpload() { state_->released.set(Status()); }

Task<std::optional<Result<Inode>>> EarlyUpload::commit(std::string path, StoreOptions options) {
  auto manifest = co_await state_->manifest.wait();
  if (!manifest.ok()) co_return std::nullopt;
  EditRequest edit = state_->edit;
  edit.manifest = std::move(*manifest);
  edit.modified = options.written;
  state_->needed = true;
  auto edited = co_await state_->files.edit(std::move(path), std::move(edit), options.change);
  state_->needed = edited.ok() || edited.is(Code::outcome_unknown);
  co_return edited;
}

}  // namespace vnetfs::node
