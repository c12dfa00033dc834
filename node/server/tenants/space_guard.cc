#include "node/server/tenants/space_guard.h"

#include <map>

#include "base/deadline.h"
#include "base/event.h"
#include "base/units.h"
#include "node/model/access/access_changes.h"
#include "node/model/access/tenant_names.h"
#include "node/server/namespace/quota_checks.h"
#include "node/server/quotas/quota_account.h"
#include "node/server/service/file_service.h"
#include "node/server/tenants/edited_files.h"

namespace vnetfs::node {

namespace {

// The allowance has room to replace a small file, or else is a part of the quota; and a fixed part.
constexpr std::uint64_t kReplacedFileMax = 16 * kMiB, kAllowanceOneIn = 10, kAllowanceFixed = 16 * kMiB;
// By SpaceUse, in twentieths of the allowance. A store whose chunks have fitted can be committed. Nodes may exceed each
// limit by one twentieth, which must leave room for renames and removals. Only sessions can use up the last margin,
// since reading and unlocking depend on it.
constexpr std::uint64_t kSpaceMargins[] = {0, 1, 3, 5, 6, 9};
static_assert(std::size(kSpaceMargins) == static_cast<std::size_t>(SpaceUse::large_removal));
// Abandoned shards are not erased early, so they may take only one in so many parts of the limit.
constexpr std::uint64_t kStripesOneIn = 8;
constexpr std::size_t kUnrecordedChunksMax = 65'536;
constexpr Duration kTenantQuotaTimeout = seconds(1), kRecountAfter = milliseconds(200), kAdmittedWithin = seconds(3);
// After a failure, the garbage collector takes over within 30 s. Some scans follow until the chunks are erased.
constexpr Duration kGarbageAwaited = seconds(60), kShortageEndsAfter = seconds(20);
// For a write that comes again after a pause. It ends before the usual timeout of a request.
constexpr Duration kGarbageAwaitedAgain = seconds(25);
// Less growth does not show that garbage has made room: records have margins, and each refused store adds some.
constexpr std::uint64_t kGrowthOfProgress = 16 * kKiB;
// Until then, chunks may count both as recorded and as unrecorded.
constexpr Duration kReviewAwaited = seconds(1);
constexpr std::uint32_t kShortageRetryMs = 500;
constexpr Duration kRefusalReportedEvery = std::chrono::minutes(10);
// Shorter waits for garbage are normal.
constexpr Duration kFullAfter = seconds(30), kFullCountedEvery = seconds(10);
// A store that has failed gives its room back, but the next one would fail, too.
constexpr Duration kFailedWriteRemembered = std::chrono::minutes(10);
// For the pause after a count (QuotaAccount::kPausePerRecord): 2 ms for each member, and more while writes must wait.
constexpr std::uint64_t kWorkPerMember = 500, kWorkInShortage = 12'500;
// Events stay for ever, so a user's changes of access may take only a part of the allowance in each period.
constexpr std::uint64_t kUserEventsOneIn = 64, kUserEventsMin = 128 * kKiB;
constexpr Duration kUserEventsPeriod = std::chrono::hours(30 * 24);
// Even a full tenant must be able to replace a stolen password, or to narrow rights.
constexpr std::uint64_t kEmergencyEventsMax = 64 * kKiB;
constexpr Duration kEmergencyPeriod = std::chrono::hours(24);
// A chunk is repacked if less of it is used: near the limit, and at it. The rest then fits into the allowance.
constexpr double kRepackedBelow = 0.75, kRepackedAtLimitBelow = 0.94;
constexpr std::uint64_t kRepackedAtOnceMax = 256 * kMiB;
// After a walk, the next one waits for this time, and for a multiple of what was spent in vain.
constexpr Duration kRepackPauseMin = seconds(5);
constexpr int kRepackPauseFactor = 4;

struct PeriodBudget {
  bool take(std::uint64_t bytes, std::uint64_t max, Duration period, Instant now) {
    if (until <= now) *this = {.until = now + period};
    if (used + bytes > max) return false;
    used += bytes;
    return true;
  }
  Instant until = Instant::min();
  std::uint64_t used = 0;
};

Task<Result<Id>> directory_of_tenant(Tree& tree, std::string tenant) {
  CO_ASSIGN_OR_RETURN(const Path root, Path::parse(tenant_root(tenant)));
  Id directory = kRootDirectory;
  for (const std::string& name : root.names) {
    CO_ASSIGN_OR_RETURN(const std::optional<Entry> entry, co_await tree.entry(directory, name, kTenantQuotaTimeout));
    if (!entry) co_return Code::not_found;
    directory = entry->id;
  }
  co_return directory;
}

Task<Result<std::uint64_t>> quota_of_tenant(Tree& tree, std::string tenant) {
  const auto directory = co_await directory_of_tenant(tree, std::move(tenant));
  if (directory.is(Code::not_found)) co_return kUnlimited;
  if (!directory.ok()) co_return directory.error();
  co_return co_await quota_bytes_in(tree, *directory, kTenantQuotaTimeout);
}

// Writes have not fitted for some time.
struct Shortage {
  Instant since = Instant::min(), until = Instant::min();
  std::uint64_t bytes = 0;  // of the first one; it ends when as much fits
  bool unrelieved = false;  // no count has found room for it, also after `until`
};

}  // namespace

std::uint64_t footprint_allowance(std::uint64_t quota) {
  return std::max(std::min(quota, kReplacedFileMax), quota / kAllowanceOneIn) + kAllowanceFixed;
}

struct SpaceGuard::Account {
  Account(Loop& loop, const KeyIdentity& client) : name(client.tenant), tag(*tenant_tag(client)), counted(loop) {}
  bool is_limited() const { return quota < kUnlimited / 4; }
  std::uint64_t allowance() const { return footprint_allowance(quota); }
  std::uint64_t limit() const { return quota + allowance(); }
  // A tenant whose quota was lowered is far beyond the limit, and must be able to clean up.
  std::uint64_t limit_for(SpaceUse use) const {
    const std::uint64_t base = use >= SpaceUse::history ? std::max(limit(), least.value_or(0)) : limit();
    return base + allowance() / QuotaAccount::kUncountedOneIn * kSpaceMargins[static_cast<int>(use)];
  }
  bool is_near_limit() const { return state.usage().bytes > limit() - allowance() / 2; }
  std::uint64_t room_for(SpaceUse use) const { return limit_for(use) - std::min(limit_for(use), state.usage().bytes); }
  // Only a single chunk may take the margins for cleaning up.
  FileService::RepackLimits repack_limits() const {
    const std::uint64_t one_chunk = std::min<std::uint64_t>(kChunkSizeDefault, room_for(SpaceUse::removal));
    const bool at_limit = room_for(SpaceUse::chunk) < allowance() / 4;
    return {std::clamp(room_for(SpaceUse::records), one_chunk, kRepackedAtOnceMax),
            at_limit ? kRepackedAtLimitBelow : kRepackedBelow};
  }
  bool lacks_room(Instant now) const {
    if (!is_limited()) return false;
    return state.usage().bytes + refused_bytes > limit() || (is_near_limit() && now < failed + kFailedWriteRemembered);
  }

  const std::string name;
  const std::uint64_t tag;
  std::int64_t created_ns = 0;
  std::uint64_t quota = kUnlimited;
  Instant quota_read = Instant::min(), reported_until = Instant::min();
  CountedFootprint footprint;
  std::optional<std::uint64_t> least;  // of the counts under this quota, also those before this node has begun
  QuotaAccount state;
  Shortage shortage;
  std::uint64_t refused_bytes = 0;  // of the last refusal
  Instant failed = Instant::min();  // the last `no_space`
  std::map<std::string, PeriodBudget> user_events;
  PeriodBudget admin_emergency, user_emergency;
  Instant repack_from = Instant::min();  // the maximum while that is under way
  bool is_first_counter = false;
  bool counting = false, watched = false;
  Event counted;
};

struct SpaceGuard::Admitted {
  Admitted(AccountPtr of, std::uint64_t bytes) : account(std::move(of)), added{bytes, 0} {
    account->state.begin_change(added);
  }
  Admitted(const Admitted&) = delete;
  ~Admitted() {
    if (at_end) at_end();
    account->state.end_change(added);
  }
  const AccountPtr account;
  const TreeUsage added;
  std::function<void()> at_end;
};

SpaceGuard::SpaceGuard(FileService& files, FootprintCounter& counter, std::function<void(std::string)> report,
                       net::ReportProblems report_problems)
    : env_(files.env()),
      files_(files),
      tree_(files.names().tree()),
      counter_(counter),
      report_(std::move(report)),
      report_problems_(std::move(report_problems)),
      full_count_(
          env_.metrics().gauge("vortex_tenants_full", "Tenants whose writes this node refuses for lack of space")),
      accounts_(2 * kAccountsMax),
      counts_(env_.loop()) {
  counter_.least_count = [this](const net::CountFootprintRequest& request) -> std::optional<std::uint64_t> {
    const AccountPtr* account = accounts_.find(request.tenant);
    if (account == nullptr) return std::nullopt;
    // The quota may change back before this node reads it again.
    if ((*account)->quota != request.quota) (*account)->least.reset();
    const AccountPtr known = *account;
    if (request.need != net::SpaceNeed::none && known->least && known->repack_from <= env_.now()) {
      known->repack_from = Instant::max();
      counts_.spawn(repack(known));
    }
    return known->least;
  };
}

Task<void> SpaceGuard::stop() {
  counter_.least_count = nullptr;
  return counts_.stop();
}

void SpaceGuard::introduce(const KeyIdentity& client) {
  AccountPtr& account = accounts_[*tenant_tag(client)];
  if (!account) account = std::make_shared<Account>(env_.loop(), client);
  account->created_ns = client.tenant_created_ns;
}

void SpaceGuard::ask_for_count(const AccountPtr& account) {
  if (!counts_.cancelled() && !std::exchange(account->counting, true)) counts_.spawn(count(account));
}

// It always waits first, so it does not end before ask_for_count() returns.
Task<void> SpaceGuard::count(AccountPtr account) {
  QuotaAccount& state = account->state;
  (void)(co_await sleep_for(env_, std::max(state.pause_until() - env_.now(), Duration(1)))).ok();
  bool known = true;  // earlier figures replace those that cannot be read
  if (account->quota_read + kSettingsKnownFor / 2 <= env_.now() && !counts_.cancelled()) {
    const auto quota = co_await quota_of_tenant(tree_, account->name);
    const bool changed = quota.ok() && std::exchange(account->quota, *quota) != *quota;
    if (changed) account->least.reset();
    if (changed && !account->is_limited()) {
      // The other members forget their least counts, too.
      const net::CountFootprintRequest last{.tenant = account->tag, .quota = account->quota};
      co_await counter_.count(last, account->footprint);
    }
    known = quota.ok() || account->quota_read != Instant::min();
    if (known) account->quota_read = env_.now();
  }
  if (account->is_limited() && !counts_.cancelled()) {
    const bool waits = env_.now() < account->shortage.until;
    net::CountFootprintRequest request{.tenant = account->tag, .quota = account->quota};
    if (account->is_near_limit()) request.need = net::SpaceNeed::soon;
    if (waits) request.need = net::SpaceNeed::now;
    state.begin_count();
    co_await counter_.count(request, account->footprint);
    const std::uint64_t work = kWorkPerMember * counter_.members() + (waits ? kWorkInShortage : 0);
    account->is_first_counter = account->footprint.first_counter == counter_.self();
    known = account->footprint.covers(tree_.partition_keys().bins().size());
    // Other nodes may admit the writes for which garbage makes room. Waiting is useful as long as that goes on.
    const std::uint64_t before = state.usage().bytes, after = account->footprint.bytes();
    const bool grown = after >= before + std::min(account->shortage.bytes, kGrowthOfProgress);
    if (waits && (grown || after + account->shortage.bytes <= before)) account->shortage.since = env_.now();
    // Otherwise each further node would take what the others have admitted for the result of a lowered quota.
    if (!account->least) account->least = account->footprint.least;
    if (known) account->least = std::min(account->least.value_or(after), after);
    if (known) state.end_count({.usage = {account->footprint.bytes(), 0}, .work = work}, env_.now());
  }
  if (!known && !counts_.cancelled()) (void)(co_await sleep_for(env_, kRecountAfter)).ok();
  account->counting = false;
  account->counted.notify_all();
}

Task<Status> SpaceGuard::await_count(AccountPtr account, Instant deadline) {
  ask_for_count(account);
  Status woken = Code::timed_out;
  if (account->counting && env_.now() < deadline)
    woken = co_await with_deadline<void>(env_, deadline, account->counted.notified());
  if (!woken.is(Code::timed_out)) co_return woken;
  co_return Error(Code::busy, Reason::tenant_overuse, "the space of the tenant could not be counted in time");
}

// Without a quota, only the first write of a tenant waits.
Task<Result<SpaceGuard::AccountPtr>> SpaceGuard::limited_account(TenantTag tenant) {
  const AccountPtr* known = tenant ? accounts_.find(*tenant) : nullptr;
  if (known == nullptr) co_return AccountPtr();
  const AccountPtr account = *known;
  const Instant deadline = env_.now() + kAdmittedWithin;
  while (account->quota_read == Instant::min()) CO_RETURN_IF_ERROR(co_await await_count(account, deadline));
  if (account->is_limited()) co_return account;
  if (account->quota_read + QuotaAccount::kCountValid <= env_.now()) ask_for_count(account);
  co_return AccountPtr();
}

Task<std::optional<std::uint64_t>> SpaceGuard::scarce_room(std::string tenant, bool recent) {
  KeyIdentity client;
  client.tenant = std::move(tenant);
  if (!accounts_.contains(*tenant_tag(client))) introduce(client);
  const AccountPtr account = accounts_[*tenant_tag(client)];
  if (!recent || account->quota_read + QuotaAccount::kCountValid <= env_.now()) {
    const Status counted = co_await await_count(account, env_.now() + kTenantQuotaTimeout);
    if (!counted.ok()) co_return std::nullopt;
  }
  if (!account->is_limited() || !account->is_near_limit()) co_return std::nullopt;
  co_return account->room_for(SpaceUse::chunk);
}

Task<void> SpaceGuard::watch(AccountPtr account) {
  const Instant begun = env_.now();
  while (account->watched) {
    Status counted = co_await sleep_for(env_, kFullCountedEvery);
    if (counted.ok()) counted = co_await await_count(account, env_.now() + kAdmittedWithin);
    if (counted.is(Code::cancelled)) co_return;
    account->watched = account->lacks_room(env_.now());
    Shortage& shortage = account->shortage;
    if (!account->watched || account->room_for(SpaceUse::chunk) >= shortage.bytes) shortage.unrelieved = false;
    report_full(account->name, account->watched && env_.now() >= begun + kFullAfter);
  }
}

Task<Status> SpaceGuard::await_room_to_repack(AccountPtr account) {
  for (const Instant until = env_.now() + kGarbageAwaited; env_.now() < until;) {
    // A count that is under way may miss what was just written.
    if (account->counting) CO_RETURN_IF_ERROR(co_await await_count(account, env_.now() + kAdmittedWithin));
    CO_RETURN_IF_ERROR(co_await await_count(account, env_.now() + kAdmittedWithin));
    if (!account->is_limited() || !account->is_first_counter || !account->is_near_limit()) break;
    if (account->repack_limits().bytes >= kChunkSizeDefault) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, seconds(1)));
  }
  co_return Code::stale;
}

Task<Status> SpaceGuard::repack_files(AccountPtr account, Instant& last_success) {
  CO_ASSIGN_OR_RETURN(const Id top, co_await directory_of_tenant(tree_, account->name));
  const LoopClient payer{net::share_of_tenant(account->name), "/repacking"};
  const LoopCharge charge(env_.loop(), payer);
  EditedFiles edited(tree_, top);
  std::optional<EditedFiles::File> file;
  for (bool moved = true;;) {
    if (moved) {
      const Status room = co_await await_room_to_repack(account);
      last_success = env_.now();
      CO_RETURN_IF_ERROR(room);
    }
    if (!file || !moved) {
      CO_ASSIGN_OR_RETURN(file, co_await edited.next());
    }
    if (!file) co_return Status();
    const auto repacked =
        co_await files_.repack(file->directory, file->name, file->id, account->repack_limits(), payer);
    if (repacked.is(Code::cancelled)) co_return repacked.error();
    moved = repacked.ok() && *repacked;
  }
}

// After a failure, the next count that asks for space begins it again.
Task<void> SpaceGuard::repack(AccountPtr account) {
  Instant last_success = env_.now();
  (void)(co_await repack_files(account, last_success)).ok();
  account->repack_from = env_.now() + kRepackPauseMin + kRepackPauseFactor * (env_.now() - last_success);
}

// All nodes report one warning with the same text, so tenants cannot displace other problems from a status report.
void SpaceGuard::report_full(const std::string& tenant, bool full) {
  full_.erase(tenant);
  if (full) full_.insert(tenant);
  full_count_.set(full_.size());
  if (full_.empty()) return report_problems_({});
  const std::string& first = *full_.begin();
  report_problems_({net::Problem{"a tenant has used up its space, so its writes fail",
                                 "let " + first + " run 'vortex trash empty " + tenant_root(first) +
                                     "', or raise its quota; 'vortex events' names all such tenants"}});
}

Error SpaceGuard::refusal(Account& account, std::uint64_t bytes, SpaceUse use) {
  const Instant now = env_.now();
  Shortage& shortage = account.shortage;
  if (shortage.until <= now) {
    // Otherwise a client that pauses, or takes turns with the nodes, would be told to wait for ever.
    const Instant earliest = now - (kGarbageAwaited - kGarbageAwaitedAgain);
    const Instant since = shortage.unrelieved ? std::max(shortage.since, earliest) : now;
    shortage = {.since = since, .bytes = bytes, .unrelieved = true};
  }
  shortage.until = now + kShortageEndsAfter;
  account.refused_bytes = bytes;
  const std::string why =
      "the tenant " + account.name + " occupies the " + format_size(account.limit()) +
      " that its quota and its allowance permit for files, metadata, ledger, trash and unfinished stores; " +
      "empty its trash, wait, or raise its quota";
  if (account.reported_until <= now && now >= shortage.since + kReviewAwaited) {
    account.reported_until = now + kRefusalReportedEvery;
    report_(why);
  }
  // Like the limits of a key. After `busy`, the client would have to cancel its attempt, which needs space, too.
  if (use == SpaceUse::session) return Error(Code::too_large, Reason::tenant_overuse, why);
  if (now < shortage.since + kGarbageAwaited)
    return Error(Code::busy, Reason::tenant_overuse, why).with_retry_after(kShortageRetryMs);
  account.failed = now;
  return Error(Code::no_space, Reason::tenant_overuse, why);
}

Task<Result<std::shared_ptr<SpaceGuard::Admitted>>> SpaceGuard::admit(AccountPtr account, std::uint64_t bytes,
                                                                      SpaceUse use) {
  const Instant deadline = env_.now() + kAdmittedWithin;
  const QuotaAccount& state = account->state;
  QuotaAccount::Request request{.added = {bytes, 0}, .arrived = state.counts_begun()};
  while (account->is_limited() && use != SpaceUse::large_removal) {
    request.limit.bytes = account->limit_for(use);
    // The shares that nodes admit between two counts are parts of the allowance, not of the whole limit.
    request.nodes = counter_.members() * request.limit.bytes / account->allowance() + 1;
    if (state.count_is_due(request, env_.now())) ask_for_count(account);
    const QuotaAccount::Verdict verdict = state.judge(request, env_.now());
    if (verdict == QuotaAccount::Verdict::allow) break;
    if (verdict == QuotaAccount::Verdict::refuse) {
      if (!counts_.cancelled() && !std::exchange(account->watched, true)) counts_.spawn(watch(account));
      co_return refusal(*account, bytes, use);
    }
    const Status counted = co_await await_count(account, deadline);
    // Open files must not depend on all partitions. The limits of each key still apply.
    if (counted.is(Code::busy) && use == SpaceUse::session) break;
    CO_RETURN_IF_ERROR(counted);
  }
  if (use <= SpaceUse::records && bytes >= account->shortage.bytes) account->shortage = Shortage();
  co_return std::make_shared<Admitted>(account, bytes);
}

Task<Result<TenantSpace::Reservation>> SpaceGuard::reserve(TenantTag tenant, std::uint64_t bytes, SpaceUse use) {
  if (!tenant || bytes == 0) co_return Reservation();
  CO_ASSIGN_OR_RETURN(const AccountPtr account, co_await limited_account(tenant));
  if (!account) co_return Reservation();
  CO_ASSIGN_OR_RETURN(Reservation admitted, co_await admit(account, bytes, use));
  co_return admitted;
}

Task<Result<TenantSpace::Reservation>> SpaceGuard::reserve_access_change(TenantTag tenant, std::string user,
                                                                         std::uint64_t bytes) {
  if (bytes == 0) co_return Reservation();
  CO_ASSIGN_OR_RETURN(const AccountPtr account, co_await limited_account(tenant));
  if (!account) co_return Reservation();
  const auto admitted = co_await admit(account, bytes, SpaceUse::history);
  if (admitted.is(Code::cancelled)) co_return admitted.error();
  Reservation space;
  if (admitted.ok()) {
    space = *admitted;
  } else {
    CO_ASSIGN_OR_RETURN(space, co_await admit(account, bytes, SpaceUse::emergency));
  }
  const Instant now = env_.now();
  PeriodBudget& emergency = user.empty() ? account->admin_emergency : account->user_emergency;
  PeriodBudget left = emergency;
  if (!admitted.ok() && !left.take(bytes, kEmergencyEventsMax, kEmergencyPeriod, now)) co_return admitted.error();
  std::erase_if(account->user_events, [now](const auto& each) { return each.second.until <= now; });
  const std::uint64_t share = std::max(account->allowance() / (kUserEventsOneIn * counter_.members()), kUserEventsMin);
  if (!user.empty() && !account->user_events[user].take(bytes, share, kUserEventsPeriod, now))
    co_return Error(Code::too_large, user + " has changed keys, passwords or policies too often; ask an administrator");
  emergency = left;
  co_return space;
}

TenantSpace::Reservation SpaceGuard::chunk_admitted(TenantTag tenant, std::uint64_t bytes, Reservation space) {
  const AccountPtr* account = tenant ? accounts_.find(*tenant) : nullptr;
  if (account == nullptr || !on_chunk_admitted) return space;
  KeyIdentity sender;
  sender.tenant = (*account)->name;
  sender.tenant_created_ns = (*account)->created_ns;
  on_chunk_admitted(sender, bytes);
  return space;
}

Task<Result<TenantSpace::Reservation>> SpaceGuard::reserve_copy(TenantTag tenant, ChunkId chunk, std::uint64_t bytes) {
  CO_ASSIGN_OR_RETURN(const AccountPtr account, co_await limited_account(tenant));
  if (!account) co_return chunk_admitted(tenant, bytes, Reservation());
  const std::shared_ptr<UnrecordedChunks> unrecorded = counter_.unrecorded(*tenant);
  if (unrecorded->size() >= kUnrecordedChunksMax) {
    counter_.review_unrecorded(*tenant, true);
    co_return Error(Code::busy, Reason::tenant_overuse, "the tenant has sent too many chunks that belong to no file");
  }
  // A repeated store sends the same chunks, which take no further space.
  auto admitted = std::make_shared<Admitted>(account, 0);
  if (!unrecorded->has_copy(chunk)) {
    const std::uint64_t share = counter_.share_of_copy(UnrecordedChunks::charge_for(bytes));
    CO_ASSIGN_OR_RETURN(admitted, co_await admit(account, share, SpaceUse::chunk));
  }
  admitted->at_end = [unrecorded, chunk, bytes] { unrecorded->add(UnrecordedChunks::Kind::copy, chunk, bytes); };
  co_return chunk_admitted(tenant, bytes, std::move(admitted));
}

Task<Result<TenantSpace::Reservation>> SpaceGuard::reserve_stripe(TenantTag tenant, ChunkId chunk,
                                                                  std::uint64_t bytes) {
  const Error as_copies(Code::permission_denied, "near its limit, a tenant must store new chunks as copies");
  CO_ASSIGN_OR_RETURN(const AccountPtr account, co_await limited_account(tenant));
  if (!account) co_return chunk_admitted(tenant, bytes, Reservation());
  const auto admitted = co_await admit(account, bytes, SpaceUse::chunk);
  if (admitted.is(Code::cancelled)) co_return admitted.error();
  const std::shared_ptr<UnrecordedChunks> unrecorded = counter_.unrecorded(*tenant);
  const std::uint64_t bytes_max = account->limit() / (kStripesOneIn * counter_.members());
  if (!admitted.ok() || unrecorded->bytes(UnrecordedChunks::Kind::stripe) + bytes > bytes_max) co_return as_copies;
  unrecorded->add(UnrecordedChunks::Kind::stripe, chunk, bytes);
  co_return chunk_admitted(tenant, bytes, *admitted);
}

}  // namespace vnetfs::node
