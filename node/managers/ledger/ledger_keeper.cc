#include "node/managers/ledger/ledger_keeper.h"

#include "base/deadline.h"
#include "net/typed_handlers.h"
#include "node/managers/ledger/ledger_round.h"
#include "node/server/admin/ask_members.h"

namespace vnetfs::node {

namespace {
constexpr Duration kLedgerPeriod = seconds(1), kExtendTimeout = seconds(20);
// Then the outboxes are listed anew, so that a busy one does not hold up the others.
constexpr Duration kRoundsTime = seconds(4);
}  // namespace

LedgerKeeper::LedgerKeeper(Tree& tree, dht::Membership& membership, dht::groups::Host& host, KnownLeaders& leaders,
                           std::uint64_t backlog_bytes_max)
    : env_(tree.env()),
      records_(tree.records()),
      membership_(membership),
      leaders_(leaders),
      led_(host),
      backlog_(led_, tree, backlog_bytes_max),
      mutex_(env_.loop(), 1),
      entries_(
          env_.metrics().counter("vortex_ledger_entries_total", "Events that this node has appended to the ledger")),
      pending_bytes_(env_.metrics().gauge("vortex_ledger_pending_bytes",
                                          "Size of the events that wait for the ledger in the partitions led here")),
      stalled_(env_.metrics().gauge("vortex_ledger_stalled_seconds",
                                    "Time for which pending events have made no progress")) {}

void LedgerKeeper::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::ListOutboxes>([this](net::RequestContext, net::ListOutboxesRequest) { return backlog_.survey(); });
  dispatcher.on<net::ExtendLedger>([this](net::RequestContext context, net::ExtendLedgerRequest request) {
    return extend_here(request.at_once, context.deadline);
  });
}

net::LedgerReport LedgerKeeper::report() const {
  net::LedgerReport own = backlog_.report();
  if (!failure_.ok()) own.failure = failure_.error().message();
  return own;
}

// Two jobs, since the backlog must be limited while appending hangs.
void LedgerKeeper::start(JobScheduler& jobs) {
  jobs.start({.name = "ledger-backlog",
              .run_once = [this] { return watch(); },
              .delay = kLedgerPeriod,
              .woken_by = {RecordKind::pending_events, RecordKind::backlog_full}});
  extension_ = jobs.start({.name = "ledger-append", .run_once = [this] { return extend_in_background(); }});
}

Task<JobRun> LedgerKeeper::watch() {
  CO_ASSIGN_OR_RETURN(const auto found, co_await backlog_.survey());
  Status status = backlog_.surveyed();
  pending_ = !found.outboxes.empty();
  if (pending_) extension_.wake();
  if (!pending_) failure_ = Status();
  const net::LedgerReport own = backlog_.report();
  pending_bytes_.set(own.pending_bytes);
  stalled_.set(own.stalled_s);
  keep_job_error(status, co_await backlog_.limit());
  if (own.pending_bytes == 0 && own.partitions_full == 0) co_return JobRun(kWhenWoken, status);
  co_return JobRun(rounded_up(env_.now() + Duration(1), kLedgerPeriod), status);
}

Task<JobRun> LedgerKeeper::extend_in_background() {
  if (pending_) {
    const Status extended = co_await extend(false, kExtendTimeout);
    if (pending_ && !extended.ok()) failure_ = extended;
    CO_RETURN_IF_ERROR(extended);
  }
  co_return kWhenWoken;
}

// Any node can do it, and learns the leader in that way.
Task<Status> LedgerKeeper::extend(bool at_once, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  const auto leader = membership_.directory().find(leaders_.leader_of(ledger_home()).value_or(membership_.id()));
  if (leader && leader->id != membership_.id() && leader->health == dht::Health::alive) {
    const net::Target target(leader->id, leader->address);
    const net::ExtendLedgerRequest request{at_once};
    const auto reply =
        co_await net::call_until_accepted<net::ExtendLedger>(env_, membership_.peers(), target, request, timeout / 2);
    if (reply.ok()) co_return Status();
    if (reply.is(Code::cancelled)) co_return Code::cancelled;
  }
  co_return co_await with_deadline(env_, deadline, extend_here(at_once, deadline));
}

Task<Status> LedgerKeeper::extend_here(bool at_once, Instant deadline) {
  // Once in each period, however many members ask.
  if (!at_once && (env_.now() < rounded_up(extended_ + Duration(1), kLedgerPeriod) || !mutex_.try_acquire(1)))
    co_return Status();
  CO_ASSIGN_OR_RETURN(const Permit alone, co_await mutex_.acquire(1));
  extended_ = env_.now();
  CO_ASSIGN_OR_RETURN(net::ListOutboxesResponse all, co_await backlog_.survey());
  std::set<Id> distinct(all.outboxes.begin(), all.outboxes.end());
  auto take = [&](const net::ListOutboxesResponse& one) {
    distinct.insert(one.outboxes.begin(), one.outboxes.end());
    all.partitions += one.partitions;
  };
  const net::ListOutboxesRequest request;
  co_await ask_members<net::ListOutboxes>(env_, membership_, request, deadline, take);
  std::vector<Id> outboxes(distinct.begin(), distinct.end());
  do {
    LedgerRound round(env_, records_);
    const Status done = co_await round.run(outboxes);
    entries_.add(round.appended());
    CO_RETURN_IF_ERROR(done);
  } while (!outboxes.empty() && env_.now() < extended_ + kRoundsTime);
  if (at_once && !outboxes.empty()) co_return Error(Code::failed, "many events are pending");
  if (at_once && all.partitions < membership_.settings().partitions)
    co_return Error(Code::failed, "the leaders of some partitions do not respond");
  co_return Status();
}

}  // namespace vnetfs::node
