// Changing the content of files. The member applies a change to the content that it finds, and commits the result on
// condition that this content is still there. If it is not, the change is applied again, without sending data again.
#include <algorithm>

#include "base/backoff.h"
#include "node/client/transfer/file_reader.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/content_attributes.h"
#include "node/model/schema/footprint.h"
#include "node/server/service/file_edit.h"
#include "node/server/service/file_task.h"

namespace vnetfs::node {

namespace {

constexpr Duration kBackoffMax = milliseconds(35);
// Other requests may commit changes up to this size.
constexpr std::size_t kStepBytesMax = 64 * kKiB;
// How many small changes are committed together.
constexpr std::size_t kStepsMax = 64;
constexpr std::size_t kStepsBytesMax = 512 * kKiB;
// Each range may become an entry of the write log, and readers refuse a log that is far beyond its limit.
constexpr std::size_t kStepsRangesMax = kEditRangesMax;

// The ETag after a change: it depends on the content before.
chunker::Etag etag_after(const chunker::Etag& before, const std::vector<FileRange>& ranges, const ByteVector& bytes,
                         std::uint64_t size) {
  ByteVector changed = encode(before);
  Encoder encoder(changed);
  encoder(ranges, bytes, size);
  return chunker::etag_of_inline(changed);
}

void write_into(Patches& patches, const std::vector<FileRange>& ranges, ByteView bytes) {
  for (const FileRange& range : ranges) {
    patches.write(range.offset, bytes.first(range.length));
    bytes = bytes.subspan(range.length);
  }
}

// The offsets of the ranges in a file of this size, and its size after they were written.
std::uint64_t place_ranges(std::vector<FileRange>& ranges, bool append, std::uint64_t size) {
  if (append) ranges.front().offset = size;
  for (const FileRange& range : ranges) size = std::max(size, range.offset + range.length);
  return size;
}

Status check_editable(const Precondition& only_if, const Inode& inode) {
  const bool replaced = only_if.inode && *only_if.inode != inode.id;
  if (replaced || inode.type == FileType::regular) return check(only_if, inode);
  if (inode.type == FileType::directory) return Code::is_directory;
  return Error(Code::invalid_argument, "not a regular file");
}

}  // namespace

FileService::Edit::Edit(FileService& service, Caller caller, std::string path, EditRequest request, Change change)
    : service_(service),
      env_(service.env_),
      tree_(service.names_.tree()),
      files_(service, caller, true),
      caller_(std::move(caller)),
      path_(std::move(path)),
      request_(std::move(request)),
      change_(std::move(change)),
      deadline_(env_.now() + change_.timeout),
      memory_(service.edit_memory_, caller_.share(), caller_.rights && caller_.rights->administrator()) {
  const bool little = !request_.manifest && !request_.bytes.empty() && request_.bytes.size() <= kStepBytesMax;
  const bool simple = !request_.size && request_.holes.empty() && !change_.only_if.any() && !change_.lease &&
                      change_.interface == Interface::files;
  // A repeated request may have been executed already.
  if (!little || !simple || !change_.operation || change_.is_retry) return;
  small_ = std::make_shared<SmallEdit>(
      SmallEdit{request_.ranges, request_.append, request_.size_min, request_.bytes, *change_.operation});
}

class FileService::Edit::Offer {
 public:
  Offer(FileService& service, NameInDirectory name, std::shared_ptr<SmallEdit> edit)
      : service_(service), name_(std::move(name)), edit_(std::move(edit)) {
    if (edit_) service_.small_edits_[name_].push_back(edit_);
  }
  Offer(const Offer&) = delete;
  Offer& operator=(const Offer&) = delete;
  ~Offer() {
    if (!edit_) return;
    auto offered = service_.small_edits_.find(name_);
    std::erase(offered->second, edit_);
    if (offered->second.empty()) service_.small_edits_.erase(offered);
  }

 private:
  FileService& service_;
  const NameInDirectory name_;
  const std::shared_ptr<SmallEdit> edit_;
};

Task<Result<Inode>> FileService::Edit::run() {
  Backoff backoff(env_, deadline_, milliseconds(1), kBackoffMax);
  while (true) {
    auto stored = co_await attempt();
    release_memory();
    precedence_.note_failed_attempt();  // if another one follows
    const auto awaited = std::exchange(awaited_, std::nullopt);
    if (!stored.ok() && awaited) {
      if (!*awaited) co_return Error(Code::busy, "the chunks of many files are being reorganized; try again");
      Status done = co_await (*awaited)->wait(left());
      if (!done.ok() && !done.is(Code::not_found)) co_return done.error();
      continue;
    }
    if (!stored.ok()) co_return stored.error();
    if (*stored) {
      if ((*stored)->manifest && env_.buggify("edit: repack the file"))
        (void)service_.begin_repacking(target_.directory.id, target_.name, (*stored)->id, {.bytes = kChunkSizeDefault},
                                       caller_.payer());
      caller_.hide_content(target_.path, **stored);
      co_return std::move(**stored);
    }
    if (backoff.expired()) co_return Error(Code::busy, "too many concurrent changes of the same file");
    CO_RETURN_IF_ERROR(co_await backoff.pause());
  }
}

Task<void> FileService::Edit::stop(bool committed) {
  if (precedence_.is_claimed()) co_await precedence_.release();
  co_await stop_series(committed);
  if (!run_) co_return;
  co_await run_->stop();
  if (!committed && !request_.upload) (void)(co_await files_.abort_upload(run_->opened().upload, kAbortTimeout)).ok();
}

Task<FileService::Edit::Attempt> FileService::Edit::attempt() {
  CO_ASSIGN_OR_RETURN(Resolved at, co_await service_.names_.resolve_file(caller_, path_, FollowSymlinks::yes, left()));
  target_ = at;
  if (small_) {
    small_->file = at.file;
    small_->lock_hold = at.lock_hold;
    small_->target = at;
  }
  const Offer offer(service_, NameInDirectory(target_.directory.id, target_.name), small_);
  FileMutexes::User user(service_.file_mutexes_, NameInDirectory(target_.directory.id, target_.name));
  std::optional<Permit> permit = user.mutex().try_acquire(1);
  if (!permit) {
    CO_ASSIGN_OR_RETURN(permit, co_await user.mutex().acquire(1));
    at.slot.reset();  // the file has changed since the path was resolved
  }
  if (small_ && small_->result) {
    if (!small_->result->ok()) co_return small_->result->error();
    co_return **small_->result;
  }
  // An earlier request may have been executed although its response was lost.
  std::optional<Inode> before;
  if (change_.is_retry) {
    CO_ASSIGN_OR_RETURN(before, co_await tree_.result_of(target_.directory.id, target_.name, change_));
  }
  if (before) co_return before;
  auto stored = co_await attempt_at(std::move(at));
  if (stored.ok() || !change_.is_retry) co_return stored;
  auto executed = co_await tree_.result_of(target_.directory.id, target_.name, change_);
  if (!executed.ok()) co_return Code::outcome_unknown;
  if (*executed) co_return executed;
  co_return stored;
}

bool FileService::Edit::fits_edit_records(const Inode& file) const {
  const bool shrinks = std::max(request_.size.value_or(file.size), request_.size_min) < file.size;
  return file.manifest && small_max_ > 0 && !request_.bytes.empty() && request_.holes.empty() && !shrinks;
}

Task<Result<std::optional<OpenedFile>>> FileService::Edit::read(Resolved at) {
  const FoundDirectory& directory = target_.directory;
  CO_ASSIGN_OR_RETURN(small_max_, co_await service_.inline_limits().max(directory.id, target_.name, left()));
  if (at.slot && at.slot->entry.inode && at.slot->entry.inode->small()) {
    auto small = co_await tree_.read_small(directory, target_.name, left(), std::exchange(at.slot, std::nullopt));
    if (small.ok() && !small->inode.edits) co_return OpenedFile{std::move(small->inode), std::move(small->bytes)};
  }
  while (true) {
    auto inode = co_await tree_.lookup(directory, target_.name, left(), std::exchange(at.slot, std::nullopt), at.file);
    if (inode.is(Code::not_found)) co_return std::nullopt;
    if (!inode.ok()) co_return inode.error();
    if (!inode->uses_content_record() || fits_edit_records(*inode)) co_return OpenedFile{.inode = std::move(*inode)};
    auto small = co_await tree_.read_small(directory, target_.name, left(), std::nullopt, at.file);
    Status done = small.ok() ? Status() : Status(small.error());
    if (done.ok()) done = co_await service_.add_edits_for(caller_, tree_, small->inode, small->bytes, left());
    if (done.ok()) co_return OpenedFile{std::move(small->inode), std::move(small->bytes)};
    // It has no content record any more, or was folded or removed: look again.
    if (!done.is(Code::stale) && !done.is(Code::not_found)) co_return done.error();
  }
}

Task<FileService::Edit::Attempt> FileService::Edit::attempt_at(Resolved at) {
  Change now = change_;
  now.in_place = true;
  at.restrict(now);
  const Precondition only_if = now.only_if;
  CO_ASSIGN_OR_RETURN(std::optional<OpenedFile> file, co_await read(std::move(at)));
  Attributes attributes;
  now.timeout = left();
  now.only_if = Precondition();
  now.only_if.lock_hold = only_if.lock_hold;
  if (file) {
    const Inode& inode = file->inode;
    // A link was created since the path was resolved. A handle would lead to it again.
    if (inode.type == FileType::symlink && !only_if.inode) co_return std::nullopt;
    CO_RETURN_IF_ERROR(check_editable(only_if, inode));
    if (request_.size != 0u) CO_RETURN_IF_ERROR(check_plaintext(inode));
    now.only_if.version = inode.version;
    now.only_if.etag = inode.etag;
    now.only_if.inode = inode.id;
  } else {
    if (!request_.create || only_if.version || only_if.etag || only_if.inode) co_return Code::not_found;
    now.only_if.absent = true;
    attributes = *request_.create;
    caller_.own(attributes);
    file.emplace();
    file->content.emplace();
  }
  const std::uint64_t version = file->inode.version;
  std::optional<chunker::Etag> replaces;
  if (file->inode.manifest) replaces = file->inode.manifest->etag;
  const Id id = file->inode.id;
  auto content = co_await apply(std::move(*file));
  if (content.is(Code::not_found) || content.is(Code::stale)) {
    // The content was replaced, and its chunks are gone already. If it was not, they are missing.
    if (unreadable_ == version) co_return Error(Code::damaged, "chunks of the file are missing");
    unreadable_ = version;
    co_return std::nullopt;
  }
  if (!content.ok()) co_return content.error();
  content->replaces = replaces;
  content->precedence = &precedence_;
  if (!steps_.empty()) {
    steps_.back().etag = content->etag;
    content->steps = steps_;
    now.operation.reset();
  }
  if (steps_.empty() && request_.modified != 0) attributes.modified = request_.modified;
  kill_point(env_, kill_points::kCommitting);
  auto stored = co_await tree_.put(target_, *content, std::move(attributes), std::move(now));
  co_return conclude(id, *content, std::move(stored));
}

FileService::Edit::Attempt FileService::Edit::conclude(const Id& file, const NewContent& content,
                                                       Result<Inode> stored) {
  // A quota may allow this change, but not the others.
  if ((stored.is(Code::stale) || stored.is(Code::no_space)) && !steps_.empty()) {
    alone_ = true;
    return std::nullopt;
  }
  if (stored.is(Code::outcome_unknown)) {
    if (small_) small_->result.emplace(stored.error());
    for (const auto& other : others_) other->result.emplace(stored.error());
  }
  // Keeping the file as a version may need that.
  const auto folding = service_.folds_.find(file);
  if (stored.is(Code::busy) && folding != service_.folds_.end() && folding->second->urgent())
    awaited_ = folding->second;
  // The file was changed, or its directory was renamed.
  for (const Code again : {Code::precondition_failed, Code::not_found, Code::exists, Code::stale})
    if (stored.is(again)) return std::nullopt;
  if (!stored.ok()) return stored.error();
  kill_point(env_, kill_points::kCommitted);
  if (content.upload) service_.follow(*content.upload);
  FileTask::begin_due(service_, target_.directory.id, target_.name, *stored, content.patches, caller_.payer());
  if (!steps_.empty()) stored = end_steps(*stored);
  // It must not be committed again by another request.
  if (small_) small_->result.emplace(stored);
  return std::move(*stored);
}

Task<Result<NewContent>> FileService::Edit::apply(OpenedFile file) {
  const std::uint64_t old_size = file.inode.size;
  const std::uint64_t size = std::max(request_.size.value_or(old_size), request_.size_min);
  others_.clear();
  steps_.clear();
  ranges_ = request_.ranges;
  const std::uint64_t end = place_ranges(ranges_, request_.append, size);
  if (end > chunker::kFileSizeMax) co_return Error(Code::too_large, "the file would exceed the maximum file size");
  // A file in chunks becomes a small one only when it is truncated.
  const bool small = end <= small_max_ && !request_.manifest && (!file.inode.manifest || end < old_size);
  if (small) co_return co_await apply_small(std::move(file), size, end);
  const bool in_records = fits_edit_records(file.inode);
  if (in_records && !kEditsMax.reached_by(file.inode)) co_return apply_in_records(std::move(file.inode), end);
  if (!service_.options_.holders) co_return Error(Code::unsupported, "this member cannot change files in place");
  if (in_records) {
    awaited_ = service_.fold(target_.directory.id, target_.name, file.inode.id, caller_.payer());
    co_return Error(Code::busy, "the file has too many recent changes");
  }
  Patches patches;
  if (file.inode.patched) {
    CO_ASSIGN_OR_RETURN(patches, Patches::decode(*file.content));
  }
  awaited_ =
      FileTask::begin_awaited(service_, target_.directory.id, target_.name, file.inode, patches.log, caller_.payer());
  if (awaited_) co_return Error(Code::busy, "the chunks of the file must be reorganized");
  if (goes_to_log(file.inode, patches)) co_return co_await apply_in_log(std::move(file), std::move(patches), size, end);
  co_return co_await apply_in_chunks(std::move(file), std::move(patches), size);
}

// The manifest stays as it is.
NewContent FileService::Edit::apply_in_records(Inode file, std::uint64_t end) {
  Patches change;
  write_into(change, ranges_, request_.bytes);
  if (small_ && !alone_) end = take_others(file, change, end);
  // At random, so that no release of earlier edits names their numbers.
  const std::uint64_t first = env_.random().next() / 2;
  NewContent content{.size = end,
                     .etag = steps_.empty() ? etag_after(file.etag, ranges_, request_.bytes, end) : steps_.back().etag,
                     .manifest = std::move(file.manifest),
                     .edits = file.edits.value_or(EditRecords{.first = first, .end = first, .base = file.etag}),
                     .keeps_uploads = true};
  content.new_edits = make_edit_records(change, file.etag, *content.edits);
  return content;
}

std::uint64_t FileService::Edit::take_others(const Inode& inode, Patches& patches, std::uint64_t end) {
  steps_.push_back({&target_, small_->operation, end, etag_after(inode.etag, ranges_, request_.bytes, end)});
  std::size_t bytes = 0, range_count = 0;
  for (const std::shared_ptr<SmallEdit>& other :
       service_.small_edits_.at(NameInDirectory(target_.directory.id, target_.name))) {
    // Found in the same way: the commit requires that the path still leads there.
    const FoundDirectory& found = other->target.directory;
    const bool same_path = found.parent == target_.directory.parent && found.name == target_.directory.name;
    const bool same_file = same_path && other->file == small_->file && other->lock_hold == small_->lock_hold;
    if (other == small_ || other->result || !same_file) continue;
    std::vector<FileRange> ranges = other->ranges;
    const std::uint64_t size = place_ranges(ranges, other->append, std::max(end, other->size_min));
    bytes += other->bytes.size();
    range_count += ranges.size();
    const bool full = steps_.size() == kStepsMax || bytes > kStepsBytesMax || range_count > kStepsRangesMax;
    if (size > chunker::kFileSizeMax || full) break;
    write_into(patches, ranges, other->bytes);
    end = size;
    steps_.push_back(
        {&other->target, other->operation, size, etag_after(steps_.back().etag, ranges, other->bytes, size)});
    others_.push_back(other);
  }
  if (others_.empty()) steps_.clear();
  return end;
}

Inode FileService::Edit::end_steps(const Inode& stored) {
  std::vector<Inode> results;
  std::uint64_t version = stored.version - steps_.size();
  for (const ChangeStep& step : steps_) {
    Inode& result = results.emplace_back(stored);
    result.version = ++version;
    result.size = step.size;
    result.etag = step.etag;
  }
  for (std::size_t i = 0; i < others_.size(); ++i) others_[i]->result.emplace(std::move(results[i + 1]));
  return results.front();
}

Task<Result<NewContent>> FileService::Edit::apply_small(OpenedFile file, std::uint64_t size, std::uint64_t end) {
  ByteVector bytes;
  if (!file.inode.manifest && file.content) bytes = std::move(*file.content);
  if (file.inode.manifest && size > 0) {
    if (!service_.options_.holders) co_return Error(Code::unsupported, "this member cannot change files in place");
    FileReader reader(env_, files_, *service_.options_.holders, std::move(file));
    CO_ASSIGN_OR_RETURN(Buffer kept, co_await reader.read(0, size));
    bytes = to_vector(kept.view());
  }
  bytes.resize(size);
  for (const FileRange& hole : request_.holes)
    for (std::uint64_t at = hole.offset; at < end_of_hole(hole, size); ++at) bytes[at] = 0;
  bytes.resize(end);
  ByteView rest(request_.bytes);
  for (const FileRange& range : ranges_) {
    std::copy_n(rest.begin(), range.length, bytes.begin() + static_cast<std::ptrdiff_t>(range.offset));
    rest = rest.subspan(range.length);
  }
  co_return NewContent::of(std::move(bytes));
}

Task<Result<Inode>> FileService::edit(Caller caller, std::string path, EditRequest request, Change change) {
  CO_RETURN_IF_ERROR(validate(request));
  // Consecutive appends make one version.
  if (request.append) change.interface = Interface::files;
  // This member may store chunks before the commit can refuse the change. The reservation is not kept, since the steps
  // of the change make their own.
  if (caller.belongs_to_tenant() && (request.upload || !request.bytes.empty())) {
    const auto space = co_await chunks_.tenant_space->reserve(caller.tenant(), kRecordFootprint + request.bytes.size());
    // A change that was executed must not be reported as refused.
    if (space.is(Code::no_space) && change.is_retry) co_return Error(Code::busy, std::string(space.error().message()));
    if (!space.ok()) co_return space.error();
  }
  Edit edit(*this, std::move(caller), std::move(path), std::move(request), std::move(change));
  auto stored = co_await edit.run();
  co_await edit.stop(stored.ok() || stored.is(Code::outcome_unknown));
  co_return stored;
}

}  // namespace vnetfs::node
