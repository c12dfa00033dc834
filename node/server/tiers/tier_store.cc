#include "node/server/tiers/tier_store.h"

#include "base/deadline.h"
#include "base/loop_scheduler.h"
#include "base/metrics.h"
#include "base/progress_timer.h"
#include "chunker/unpack.h"

namespace vnetfs::node {

namespace {
constexpr Duration kProbeDelayMax = seconds(45);
constexpr std::string_view kMarkerText = "This is a tier of a VortexNetFS cluster. Do not change or remove anything.\n";
}  // namespace

TierStore::TierStore(Env& env, Tier tier, const BackendPlugins& plugins)
    : env_(env),
      tier_(std::move(tier)),
      format_(SecretKey(tier_.key)),
      backend_(open_backend(env, tier_.url, tier_.access, plugins)),
      in_flight_(env.loop(), kBytesInFlight) {
  if (!backend_.ok()) probed_ = failed(backend_.error());
}

Error TierStore::failed(const Error& error, Code code) {
  if (error.is(Code::cancelled)) return error;
  confirmed_at_.reset();
  const Labels labels{{"tier", tier_.name}, {"kind", code == Code::damaged ? "damaged" : "failed"}};
  env_.metrics().counter("vortex_tier_errors_total", "Requests to tiers that failed, or found damage", labels).add();
  return Error(code, "tier " + tier_.name + ": " + std::string(error.message()));
}

Task<Result<Permit>> TierStore::enter(const char* operation, std::size_t bytes) {
  if (hangs_) co_return probed_.error();
  auto permit = co_await in_flight_.acquire(std::max(bytes, kBytesInFlight / kRequestsInFlight));
  if (!backend_.ok() || hangs_) co_return probed_.error();
  const Labels labels{{"tier", tier_.name}, {"operation", operation}};
  env_.metrics().counter("vortex_tier_requests_total", "Requests for objects in tiers", labels).add();
  env_.metrics().counter("vortex_tier_transferred_bytes_total", "Bytes of these requests", labels).add(bytes);
  co_return permit;
}

Task<Status> TierStore::probe() {
  if (!backend_.ok()) co_return probed_;
  // A call to a file server that hangs cannot be cancelled.
  auto overdue = [this] {
    hangs_ = true;
    probed_ = failed(Error(Code::timed_out, tier_.url + " does not respond"));
  };
  // It can be slow because transfers fill the link, and its failure would end those.
  const MovingDeadline deadline = [this, begun = env_.now()] {
    return std::clamp(last_progress(), begun, begun + kProbeDelayMax) + kProbeTimeout;
  };
  const ProgressTimer timer(env_, deadline, overdue);
  ++probes_;
  auto text = co_await with_moving_deadline(env_, deadline, (*backend_)->get(format_.marker(), 0, kMarkerText.size()));
  --probes_;
  if (text.is(Code::cancelled)) co_return Code::cancelled;
  if (text.is(Code::timed_out) && hangs_) co_return probed_;
  if (text.is(Code::not_found) || (text.ok() && as_text(text->view()) != kMarkerText))
    text = Error(Code::io_error, tier_.url + " does not contain " + format_.marker() +
                                     ": it is not mounted, was emptied, or is not the same on all machines");
  confirmed_at_ = env_.now();
  hangs_ = text.is(Code::timed_out);
  probed_ = text.ok() ? Status() : Status(failed(text.error()));
  if (!text.ok()) refusal_ = Status();
  co_return probed_;
}

Status TierStore::health() const {
  return probed_.ok() && env_.now() < refused_at_ + kRefusalKept ? refusal_ : probed_;
}

Task<Status> TierStore::change(Task<Status> request) {
  const std::function<Instant()> progress = std::bind_front(&TierStore::last_progress, this);
  const Status done = co_await with_stall_timeout<void>(env_, kRequestTimeout, progress, std::move(request));
  if (done.ok() || done.is(Code::cancelled)) co_return done;
  note_refusal(failed(done.error()));
  co_return refusal_;
}

Task<Status> TierStore::put_name(std::string name, Buffer bytes) {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await enter("put", bytes.size()));
  co_return co_await change((*backend_)->put(std::move(name), std::move(bytes)));
}

Task<Status> TierStore::erase_name(std::string name) {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await enter("erase", 0));
  co_return co_await change((*backend_)->erase(std::move(name)));
}

Task<Status> TierStore::put_marker() { return put_name(format_.marker(), Buffer::copy_of(as_bytes(kMarkerText))); }

Task<Status> TierStore::put(ChunkId chunk, TierObject object, Buffer stored) {
  CHECK(stored.size() == object.stored_size);
  const std::string name = format_.name(chunk, object);
  auto seal = [&] { return format_.seal(name, stored); };
  stored = co_await env_.pool().run(seal);
  co_return co_await put_name(name, std::move(stored));
}

Task<Result<Buffer>> TierStore::read(ChunkId chunk, TierObject object, std::size_t offset, std::size_t length) {
  const ObjectFormat::Range wanted{offset, length}, range = ObjectFormat::sealed_range(object, wanted);
  const std::string name = format_.name(chunk, object);
  const LoopCharge shared(env_.loop());
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await enter("get", range.length));
  const std::function<Instant()> progress = std::bind_front(&TierStore::last_progress, this);
  auto bytes =
      co_await with_stall_timeout(env_, kRequestTimeout, progress, (*backend_)->get(name, range.offset, range.length));
  auto open = [&] { return format_.open(chunk, object, wanted, *bytes); };
  if (bytes.ok()) bytes = co_await env_.pool().run(open);
  if (bytes.ok()) co_return bytes;
  if (!bytes.is(Code::not_found) && !bytes.is(Code::damaged)) co_return failed(bytes.error());
  CO_RETURN_IF_ERROR(co_await probe());
  co_return failed(std::move(bytes).error().with_context("chunk " + chunk.short_hex()), Code::damaged);
}

Task<Result<Buffer>> TierStore::read_all(ChunkId chunk, TierObject object) {
  CO_ASSIGN_OR_RETURN(Buffer stored, co_await read(chunk, object, 0, object.stored_size));
  auto check = [&] { return chunker::check_stored(chunk, {object.stored_size, object.compressed}, stored); };
  const Status checked = co_await env_.pool().run(check);
  if (!checked.ok()) co_return failed(checked.error(), Code::damaged);
  co_return stored;
}

Task<Result<TierStore::Page>> TierStore::list(std::optional<ChunkId> chunk, std::string token) {
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await enter("list", 0));
  const std::string prefix = chunk ? format_.prefix(*chunk) : std::string();
  const auto listed = co_await with_timeout(env_, kRequestTimeout, (*backend_)->list(prefix, token));
  if (!listed.ok()) co_return failed(listed.error());
  auto parse = [&] {
    Page page{.next = listed->next};
    for (const std::string& name : listed->names)
      if (auto found = format_.parse(name); found && name.starts_with(prefix))
        page.objects.emplace_back(std::move(*found)).second.tier = tier_.name;
    return page;
  };
  co_return co_await env_.pool().run(parse);
}

}  // namespace vnetfs::node
