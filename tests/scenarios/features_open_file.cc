#include "tests/scenarios/features_open_file.h"

#include "node/model/schema/quota.h"

namespace vnetfs::sim::features {

namespace {

constexpr Duration kNoticedWithin = seconds(3);
// Each write that is not synced doubles their number.
constexpr std::size_t kPossibleContentsMax = 16;
constexpr unsigned kSyncTries = 10;

struct Edit {
  enum Kind { append, overwrite, truncate } kind = append;
  std::size_t offset = 0;
  std::string bytes;

  std::string applied_to(std::string content) const {
    if (kind == append) return content + bytes;
    content.resize(kind == truncate ? offset : std::max(content.size(), offset + bytes.size()));
    return kind == truncate ? content : content.replace(offset, bytes.size(), bytes);
  }
};

// For a descriptor, `stale` is a definite answer.
Status with_definite_stale(Status result) {
  return result.is(Code::stale) ? Error(Code::expired, result.error().to_string()) : result;
}

}  // namespace

std::string FileProgram::describe(const std::string& action) const {
  return actor_.name() + " " + action + " file " + std::to_string(number_) + ", opened as " + path_;
}

Task<Status> FileProgram::open(std::string path, bool keep) {
  Model& model = checker_.model();
  if (const File* file = model.file_at(path)) {
    if (file->open || file->contents.size() != 1) co_return Status();
    Expected unchanged;
    unchanged.after.push_back(model);
    CO_RETURN_IF_ERROR(
        co_await checker_.change(actor_.name() + " opens " + path, unchanged, actor_.open(path, descriptor_)));
  } else {
    const Expected created = model.store(actor_.caller(), path, {std::string()});
    CO_RETURN_IF_ERROR(
        co_await checker_.change(actor_.name() + " creates " + path, created, actor_.create(path, descriptor_)));
  }
  if (!is_open()) co_return Status();
  path_ = std::move(path);
  number_ = model.names.at(path_);
  modelled().open = true;
  opened_ = modelled();
  content_ = *opened_.contents.begin();
  kept_ = false;
  if (!keep) co_return Status();
  const Status kept = co_await actor_.mount().files().pins().pin(*descriptor_);
  kept_ = kept.ok();
  CO_RETURN_IF_ERROR(checker_.note(describe("keeps"), kept));
  co_return Status();
}

Task<Status> FileProgram::catch_up() {
  if (modelled().buffered) co_return Status();
  // The mount may have seen another content before this one has returned.
  const bool replaced = std::exchange(opened_.replaced, modelled().replaced) != modelled().replaced;
  if (!replaced && modelled().contents.contains(content_)) co_return Status();
  content_ = *modelled().contents.begin();
  co_return co_await sleep_for(env_, kNoticedWithin);
}

Task<Status> FileProgram::write(Dice& dice, std::string bytes) {
  if (!is_open() || modelled().contents.size() > kPossibleContentsMax) co_return Status();
  // Another client has copied an uncertain content into the file.
  if (!modelled().buffered && modelled().contents.size() > 1) co_return Status();
  CO_RETURN_IF_ERROR(co_await catch_up());
  Edit edit;
  edit.kind = content_.empty() ? Edit::append : static_cast<Edit::Kind>(dice.below(3));
  edit.offset = edit.kind == Edit::append ? content_.size() : dice.below(content_.size());
  // Half of the overwrites keep the size.
  edit.bytes = edit.kind == Edit::overwrite && dice.one_in(2) ? bytes.substr(0, content_.size() - edit.offset) : bytes;
  // A quota can drop some writes, while later ones are stored.
  for (const std::string& before : std::set(modelled().contents)) modelled().contents.insert(edit.applied_to(before));
  if (!std::exchange(modelled().buffered, true)) first_write_ = checker_.requests();
  content_ = edit.applied_to(content_);
  node::OpenFiles::WritePosition position;
  position.offset = edit.offset;
  position.append = edit.kind == Edit::append;
  SimulatedMount& mount = actor_.mount();
  Task<Status> request = edit.kind == Edit::truncate
                             ? mount.truncate(*descriptor_, edit.offset)
                             : mount.write(*descriptor_, position, to_vector(as_bytes(edit.bytes)));
  const Status written = with_definite_stale(co_await std::move(request));
  const std::string what = describe(edit.kind == Edit::truncate ? "truncates" : position.append ? "extends" : "writes");
  CO_RETURN_IF_ERROR(checker_.note(what, written));
  if (!written.ok()) co_return co_await close_after(what, written.error());
  co_return Status();
}

Task<Status> FileProgram::read() {
  if (!is_open() || (!modelled().buffered && modelled().contents.size() > 1)) co_return Status();
  CO_RETURN_IF_ERROR(co_await catch_up());
  const std::string what = describe("reads");
  const auto bytes = co_await actor_.mount().read(*descriptor_);
  const Status result = bytes.ok() ? Status() : with_definite_stale(bytes.error());
  CO_RETURN_IF_ERROR(checker_.note(what, result));
  if (!result.ok()) co_return co_await close_after(what, result.error());
  if (as_text(*bytes) == content_) co_return Status();
  // Only if writes were dropped, which fsync() must report.
  if (modelled().buffered && modelled().contents.contains(std::string(as_text(*bytes)))) {
    CO_RETURN_IF_ERROR(co_await sync());
    if (!is_open()) co_return Status();
  }
  co_return violation(what + ": these are not the bytes that were written last");
}

Task<Status> FileProgram::sync() {
  if (!is_open()) co_return Status();
  const std::string what = describe("syncs");
  Status synced;
  bool known = false;
  for (unsigned tries = 0; tries < kSyncTries && !known; ++tries) {
    synced = with_definite_stale(co_await actor_.mount().files().sync(*descriptor_));
    CO_ASSIGN_OR_RETURN(known, checker_.note(what, synced));
  }
  if (!synced.ok()) co_return co_await close_after(what, synced.error());
  if (!modelled().buffered) co_return Status();
  modelled().contents = {content_};
  modelled().buffered = false;
  co_return Status();
}

Task<Status> FileProgram::close() {
  CO_RETURN_IF_ERROR(co_await sync());
  if (is_open()) release();
  co_return Status();
}

void FileProgram::release() {
  descriptor_.reset();
  modelled().open = modelled().buffered = false;
}

Task<Status> FileProgram::close_after(std::string what, Error error) {
  const bool lost_name = !kept_ && modelled().names_lost != opened_.names_lost;
  const bool out_of_reach = actor_.caller().key != Key::admin && modelled().moved_away != opened_.moved_away;
  const bool unanswered = code_info(error.code()).retry_may_help || error.is(Code::outcome_unknown);
  if (node::is_quota_exceeded(error)) {
    const std::size_t largest = std::ranges::max(modelled().contents, {}, &std::string::size).size();
    CO_RETURN_IF_ERROR(checker_.check_quota_refusal(what, largest, first_write_));
  } else if (!lost_name && !out_of_reach && !unanswered) {
    co_return violation(what + ": " + error.to_string());
  }
  const bool may_store_later = modelled().buffered;
  release();
  if (may_store_later && unanswered) co_return co_await checker_.wait_for_late_effects();
  if (may_store_later) co_return co_await sleep_for(env_, kNoticedWithin);
  co_return Status();
}

}  // namespace vnetfs::sim::features
