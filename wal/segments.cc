#include "wal/segments.h"

#include <algorithm>
#include <charconv>
#include <cstdio>

#include "base/log.h"

namespace vnetfs::wal {

namespace {
constexpr std::string_view kSuffix = ".wal";
// A new segment is complete when this fraction of the current one is used. It advances after a pause, too.
constexpr std::size_t kFilledByShare = 2;
constexpr Duration kFillingPauseMax = milliseconds(10);
// Spares beyond the minimum take at most this fraction of the free space.
constexpr std::uint64_t kSparesShare = 32;

Task<bool> task_cancelled() {
  auto state = co_await asio::this_coro::cancellation_state;
  co_return state.cancelled() != asio::cancellation_type::none;
}
}  // namespace

std::string slot_name(std::uint64_t number) {
  char digits[32];
  std::snprintf(digits, sizeof digits, "%06llu", static_cast<unsigned long long>(number));
  return std::string(digits).append(kSuffix);
}

std::optional<std::uint64_t> slot_number(std::string_view name) {
  if (!name.ends_with(kSuffix)) return std::nullopt;
  name.remove_suffix(kSuffix.size());
  std::uint64_t number = 0;
  auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (error != std::errc() || end != name.data() + name.size() || name.size() < 6) return std::nullopt;
  return number;
}

Segments::Segments(Env& env, std::string directory, const Options& options)
    : env_(env), directory_(std::move(directory)), options_(options), demand_(env.loop()) {}

void Segments::adopt_live(SegmentId id, Slot slot) {
  CHECK(live_.empty() || live_.back().id + 1 == id);
  live_.push_back({.id = id, .slot = std::move(slot)});
}

void Segments::adopt_spare(Slot slot) {
  auto& list = slot.bytes == options_.segment_bytes ? spares_ : obsolete_;
  list.push_back(std::move(slot));
}

Segments::Live& Segments::at(SegmentId id) {
  CHECK(id >= oldest() && id <= current());
  return live_[id - oldest()];
}

Slot& Segments::slot(SegmentId id) {
  if (id <= current()) return at(id).slot;
  CHECK(id == current() + 1 && has_spare());
  return spares_.front();
}

void Segments::open_next() {
  adopt_live(current() + 1, std::move(spares_.front()));
  spares_.pop_front();
  releasing_spares_ = false;
  request_spare();
}

Task<Status> Segments::update_marker(SegmentId segment) {
  if (marker_ == nullptr) co_return Status();
  Status updated = co_await marker_->set(segment);
  // Not fatal: only the loss of this segment could go unnoticed.
  if (updated.is(Code::no_space)) co_return Status();
  co_return updated;
}

void Segments::release(SegmentId segment) {
  Live& live = at(segment);
  CHECK(live.owners > 0);
  --live.owners;
}

bool Segments::retire(std::uint64_t recorded_by) {
  bool any = false;
  while (live_.size() > 1 && live_.front().owners == 0) {
    retired_.push_back({.slot = std::move(live_.front().slot), .recorded_by = recorded_by});
    live_.pop_front();
    any = true;
  }
  return any;
}

void Segments::group_durable(std::uint64_t number, Lsn end) {
  durable_ = number;
  written_ = end.offset();
  if (paused_at_ && !filling_is_ahead(*paused_at_)) demand_.wake();
  reuse_retired();
}

void Segments::unpin() {
  CHECK(pins_ > 0);
  --pins_;
  reuse_retired();
}

void Segments::reuse_retired() {
  if (pins_ > 0) return;
  bool any = false;
  while (!retired_.empty() && retired_.front().recorded_by <= durable_) {
    // A missing segment has no file.
    if (retired_.front().slot.file != nullptr) adopt_spare(std::move(retired_.front().slot));
    retired_.pop_front();
    any = true;
  }
  if (!any) return;
  failure_.reset();
  demand_.wake();
  if (changed_) changed_();
}

void Segments::request_spare() {
  spare_requested_ = true;
  demand_.wake();
}

void Segments::release_spares() {
  releasing_spares_ = true;
  if (spares_.size() > spares_kept()) demand_.wake();
}

Task<void> Segments::keep_spares(std::function<void()> changed) {
  changed_ = std::move(changed);
  while (true) {
    if (spares_.size() > options_.spares_min) co_await update_spares_affordable();
    if (co_await task_cancelled()) co_return;
    if (!obsolete_.empty() || spares_.size() > spares_kept()) {
      co_await remove_one();
    } else if (spare_requested_ && needs_spare()) {
      spare_requested_ = false;
      auto slot = co_await prepare_spare();
      failure_.reset();
      if (slot.ok()) {
        spares_.push_back(std::move(slot).value());
        spare_requested_ = true;
      } else {
        failure_ = slot.error();
      }
      changed_();
    } else {
      bool woken = co_await demand_.wait();
      if (!woken) co_return;
    }
  }
}

Task<void> Segments::update_spares_affordable() {
  const auto space = co_await env_.disk().space(directory_);
  if (!space.ok()) co_return;
  const std::uint64_t affordable = space->available / kSparesShare / options_.segment_bytes;
  spares_affordable_ = std::clamp<std::uint64_t>(affordable, options_.spares_min, options_.spares_max);
}

Task<void> Segments::remove_one() {
  auto& list = obsolete_.empty() ? spares_ : obsolete_;
  std::string path = directory_ + "/" + list.back().name;
  list.pop_back();
  auto removed = co_await env_.disk().remove(path);
  if (!removed.ok() && !removed.is(Code::cancelled))
    env_.log().warn("wal", "cannot delete a spare segment", Field("path", path), Field("error", removed.error()));
}

Task<Result<Slot>> Segments::prepare_spare() {
  if (options_.disk_reserve) {
    CO_ASSIGN_OR_RETURN(DiskSpace space, co_await env_.disk().space(directory_));
    if (space.available < options_.segment_bytes + options_.disk_reserve())
      co_return Error(Code::no_space,
                      "wal: the remaining disk space is reserved for checkpoints and for deleting data");
  }
  co_return co_await prepare();
}

Task<Result<Slot>> Segments::prepare() {
  Slot slot{.name = slot_name(next_slot_++), .bytes = options_.segment_bytes};
  std::string path = directory_ + "/" + slot.name;
  std::string unfinished = path + std::string(kUnfinishedSuffix);
  auto made = co_await fill(unfinished, slot);
  if (made.ok()) made = co_await env_.disk().rename(unfinished, path);
  if (made.ok()) made = co_await env_.disk().sync_directory(directory_);
  if (made.ok()) co_return slot;
  slot.file.reset();
  // The file has one of the two names. If it cannot be deleted, the next start deletes or reuses it.
  auto removed = co_await env_.disk().remove(unfinished);
  if (!removed.ok()) removed = co_await env_.disk().remove(path);
  co_return std::move(made).error().with_context("wal: creating a segment");
}

Task<Status> Segments::fill(std::string path, Slot& slot) {
  OpenOptions how;
  how.create = true;
  how.truncate = true;
  how.direct = options_.direct;
  CO_ASSIGN_OR_RETURN(slot.file, co_await env_.disk().open(path, how));
  CO_RETURN_IF_ERROR(co_await slot.file->allocate(0, options_.segment_bytes));
  Buffer zeros = Buffer::allocate(std::min(kPrepareStep, options_.segment_bytes));
  std::memset(zeros.writable().data(), 0, zeros.size());
  for (std::size_t at = 0; at < options_.segment_bytes; at += zeros.size()) {
    CO_RETURN_IF_ERROR(co_await pause_filling(at));
    ByteView piece = zeros.view().first(std::min(zeros.size(), options_.segment_bytes - at));
    CO_RETURN_IF_ERROR(co_await slot.file->write_at(at, std::span(&piece, 1)));
  }
  co_return co_await slot.file->sync();
}

// A request during the filling means that the log is waiting for this segment.
bool Segments::filling_is_ahead(std::size_t filled) const {
  return !spare_requested_ && filled > written_ * kFilledByShare;
}

Task<Status> Segments::pause_filling(std::size_t filled) {
  if (filling_is_ahead(filled)) {
    paused_at_ = filled;
    const TimerId timer = env_.clock().call_at(env_.now() + kFillingPauseMax, [this] { demand_.wake(); });
    co_await demand_.wait();
    env_.clock().cancel(timer);
    paused_at_.reset();
  }
  if (co_await task_cancelled()) co_return Code::cancelled;
  co_return Status();
}

}  // namespace vnetfs::wal
