#include "node/client/remote/client_session.h"

#include <algorithm>

namespace vnetfs::node {

namespace {

constexpr Duration kRenewalTimeout = seconds(2), kRenewAgain = milliseconds(300);
// Without a successful renewal, the session is considered lost after this time. Usually a member has ended it earlier;
// but if the whole cluster was away, it continues. A client that waits out outages leaves the decision to the cluster.
constexpr Duration kGivenUp = std::chrono::minutes(1);
// A waiting lock request is repeated with this period.
constexpr Duration kWaitRound = seconds(5);
constexpr Duration kLockTimeout = seconds(3);
constexpr Duration kAskAgain = milliseconds(100);
constexpr std::size_t kMembersTried = 3;

// Sends the requests for a file's locks to the same member, which can then wake waiting clients at once.
class FileMember final : public NodeSelector {
 public:
  FileMember(Session& members, const Id& file) : members_(members), file_(file) {}
  net::Target next() override {
    const std::vector<NodeId> nodes = members_.ring().owners(file_, kMembersTried);
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      const NodeId& node = nodes[(failures_ + i) % nodes.size()];
      if (!members_.dead(node)) return members_.target(node);
    }
    return members_.any_member();
  }
  void failed(const net::Target& target, const Error& error) override {
    ++failures_;
    members_.failed(target, error);
  }

 private:
  Session& members_;
  const Id file_;
  std::size_t failures_ = 0;
};

Duration given_up_after(const RemoteMetadataClient& files) {
  return files.waits_out_outages() ? kUntilAvailable : kGivenUp;
}

Error session_lost() {
  return Error(Code::expired, "the client session was lost, because the cluster could not be reached");
}

}  // namespace

ClientSession::ClientSession(Env& env, Session& members, RemoteMetadataClient& files, ClientDescription client)
    : env_(env),
      members_(members),
      files_(files),
      client_(std::move(client)),
      one_renewal_(env.loop(), 1),
      attempts_(env),
      tasks_(env.loop()) {}

Task<void> ClientSession::stop() {
  co_await tasks_.stop();
  if (!secret_) co_return;
  net::EndSessionRequest request{.session = *secret_};
  secret_.reset();
  // If this fails, the session ends soon by itself.
  (void)(co_await files_.call<net::EndSession>(std::move(request), true, kRenewalTimeout)).ok();
}

bool ClientSession::valid() const { return secret_.has_value() && env_.now() - renewed_ < kSessionTrusted; }

void ClientSession::lose() {
  secret_.reset();
  attempts_.forget();
  if (on_lost_) on_lost_();
}

// Opens the session if there is none.
Task<Status> ClientSession::renew(Duration timeout) {
  const Instant begun = env_.now();
  const bool opens = !secret_;
  if (opens) {
    renewals_ = 0;
    opened_ = env_.clock().wall_now().time_since_epoch().count();
  }
  net::RenewSessionRequest request{.session = secret_.value_or(env_.random().id()),
                                   .renewals = renewals_,
                                   .program = client_.program,
                                   .host = client_.host,
                                   .mount_point = client_.mount_point,
                                   .process = client_.process,
                                   .opened_ns = opened_};
  const Id secret = request.session;
  auto renewed = co_await files_.call<net::RenewSession>(std::move(request), true, timeout);
  if (renewed.ok()) {
    secret_ = secret;
    renewed_ = begun;
    ++renewals_;
    co_return Status();
  }
  const bool given_up = secret_ && env_.now() - renewed_ >= given_up_after(files_);
  if (!opens && (renewed.is(Code::expired) || given_up)) lose();
  co_return renewed.error();
}

Task<void> ClientSession::keep_renewed() {
  Duration pause = kSessionRenewed;
  while (true) {
    Status slept = co_await sleep_for(env_, pause);
    if (!slept.ok()) co_return;
    pause = kSessionRenewed;
    auto permit = co_await one_renewal_.acquire(1);
    if (!permit.ok()) co_return;
    if (!secret_ || env_.now() - renewed_ < kSessionRenewed / 2) continue;
    Status renewed = co_await renew(kRenewalTimeout);
    if (!renewed.ok()) pause = kRenewAgain;
  }
}

Task<Status> ClientSession::secure(Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  while (!valid()) {
    CO_ASSIGN_OR_RETURN(const Permit permit, co_await one_renewal_.acquire(1));
    if (valid()) break;
    const Duration left = deadline - env_.now();
    if (left <= Duration(0)) co_return Code::timed_out;
    Status renewed = co_await renew(left);
    // A new session is opened in place of one that has ended.
    if (!renewed.ok() && !renewed.is(Code::expired)) co_return renewed;
  }
  if (!renewing_) tasks_.spawn(keep_renewed());
  renewing_ = true;
  co_return Status();
}

Task<Result<Id>> ClientSession::session(Duration timeout) {
  CO_RETURN_IF_ERROR(co_await secure(timeout));
  if (!secret_) co_return session_lost();
  co_return *secret_;
}

Task<Result<std::string>> ClientSession::pin_open(Id file, std::string path, Duration timeout) {
  net::PinOpenFileRequest request{.path = std::move(path), .file = file};
  CO_ASSIGN_OR_RETURN(request.session, co_await session(timeout));
  CO_ASSIGN_OR_RETURN(auto response,
                      co_await attempts_.call<net::PinOpenFile>(files_, file, std::move(request), timeout));
  co_return std::move(response.handle);
}

Task<Status> ClientSession::release_open(Id file, Duration timeout) {
  if (!secret_) co_return Status();
  // Without a path, the request releases the file.
  co_return co_await without_response(pin_open(file, std::string(), timeout));
}

Task<Result<LockAnswer>> ClientSession::ask(NodeSelector& member, Id file, net::LockFileRequest request,
                                            Duration timeout) {
  RemoteMetadataClient through(env_, members_.peers(), member);
  auto sent = request.test ? through.call<net::LockFile>(std::move(request), true, timeout)
                           : attempts_.call<net::LockFile>(through, file, std::move(request), timeout);
  CO_ASSIGN_OR_RETURN(net::LockFileResponse response, co_await std::move(sent));
  LockAnswer answer;
  answer.outcome = response.outcome;
  answer.handle = std::move(response.handle);
  answer.blocked_by = response.blocked_by;
  co_return answer;
}

Task<Status> ClientSession::ask(NodeSelector& member, net::UnlockFileRequest request, Duration timeout) {
  RemoteMetadataClient through(env_, members_.peers(), member);
  co_return co_await without_response(attempts_.call<net::UnlockFile>(through, request.file, request, timeout));
}

Task<Result<LockAnswer>> ClientSession::lock(Id file, std::string handle, AdvisoryLock wanted, Ticket ticket) {
  // Until the request is sent, a caller that interrupts it need not wait for an answer.
  if (ticket != 0) waiting_.try_emplace(ticket);
  auto interrupted = [this, ticket] { return ticket != 0 && waiting_[ticket].interrupted; };
  const Instant reached_by = env_.now() + given_up_after(files_);
  auto opened = co_await session(kLockTimeout);
  while (!opened.ok() && may_succeed(opened.error()) && !interrupted() && env_.now() < reached_by) {
    Status slept = co_await sleep_for(env_, kAskAgain);
    if (!slept.ok()) break;
    opened = co_await session(kLockTimeout);
  }
  if (interrupted() || !opened.ok()) {
    LockAnswer withdrawn;
    withdrawn.outcome = net::LockOutcome::withdrawn;
    const bool gives_up = interrupted();
    waiting_.erase(ticket);
    if (gives_up) co_return withdrawn;
    co_return opened.error();
  }
  net::LockFileRequest request{.session = *opened,
                               .handle = std::move(handle),
                               .lock = wanted,
                               .ticket = ticket,
                               .wait_ms = static_cast<std::uint32_t>(to_ms(kWaitRound))};
  const Id secret = request.session;
  const Duration timeout = milliseconds(request.wait_ms) + kLockTimeout;
  net::UnlockFileRequest withdrawal{.session = secret, .file = file, .lock = wanted, .ticket = ticket};
  if (ticket != 0) waiting_[ticket].withdrawal = withdrawal;
  FileMember member(members_, file);
  Result<LockAnswer> answer = session_lost();
  const Instant until = env_.now() + kGivenUp;
  while (secret_ == secret) {
    answer = co_await ask(member, file, request, timeout);
    // Without an answer, the lock may have been granted.
    if (!answer.ok() && !answer.is(Code::cancelled) && may_succeed(answer.error())) {
      Status slept = co_await sleep_for(env_, kAskAgain);
      if (slept.ok()) continue;
    }
    if (answer.ok() && answer->outcome == net::LockOutcome::undecided && env_.now() < until) continue;
    if (!answer.ok() || ticket == 0 || answer->outcome != net::LockOutcome::blocked) break;
    if (!waiting_[ticket].interrupted) continue;
    Status withdrawn = co_await ask(member, withdrawal, kLockTimeout);
    if (!withdrawn.ok() && !withdrawn.is(Code::cancelled)) continue;
    answer->outcome = net::LockOutcome::withdrawn;
    break;
  }
  waiting_.erase(ticket);
  // Others may have ended the session if it could not be renewed in the meantime.
  const bool doubtful = answer.ok() && answer->granted() && !valid();
  if (doubtful) CO_RETURN_IF_ERROR(co_await secure(given_up_after(files_)));
  if (secret_ != secret) co_return session_lost();
  co_return answer;
}

void ClientSession::interrupt(Ticket ticket) {
  auto waiting = waiting_.find(ticket);
  if (waiting == waiting_.end() || waiting->second.interrupted) return;
  waiting->second.interrupted = true;
  const bool sent = waiting->second.withdrawal.ticket == ticket;
  if (sent) tasks_.spawn(end_waiting(ticket, waiting->second.withdrawal));
}

// Ends the current round of a waiting request, so that it need not be waited for. The request may not be registered
// yet.
Task<void> ClientSession::end_waiting(Ticket ticket, net::UnlockFileRequest withdrawal) {
  FileMember member(members_, withdrawal.file);
  Status slept;
  while (slept.ok() && waiting_.contains(ticket)) {
    (void)(co_await ask(member, withdrawal, kLockTimeout)).ok();
    slept = co_await sleep_for(env_, kAskAgain);
  }
}

Task<Result<std::optional<AdvisoryLock>>> ClientSession::test_lock(Id file, std::string handle, AdvisoryLock wanted,
                                                                   Duration timeout) {
  net::LockFileRequest request;
  CO_ASSIGN_OR_RETURN(request.session, co_await session(timeout));
  request.handle = std::move(handle);
  request.lock = wanted;
  request.test = true;
  request.wait_ms = static_cast<std::uint32_t>(to_ms(std::min<Duration>(kWaitRound, timeout / 2)));
  FileMember member(members_, file);
  // A client may keep its session, and not return its lease.
  const Instant until = env_.now() + kGivenUp;
  while (true) {
    CO_ASSIGN_OR_RETURN(LockAnswer answer, co_await ask(member, file, request, timeout));
    if (answer.outcome != net::LockOutcome::undecided || env_.now() >= until) co_return std::move(answer.blocked_by);
  }
}

Task<Status> ClientSession::unlock(Id file, AdvisoryLock range) {
  net::UnlockFileRequest request{.session = secret_.value_or(Id()), .file = file, .lock = range};
  FileMember member(members_, file);
  // Without the session, there are no locks.
  while (secret_ == request.session) {
    Status unlocked = co_await ask(member, request, kLockTimeout);
    if (unlocked.ok() || unlocked.is(Code::cancelled) || !may_succeed(unlocked.error())) co_return unlocked;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kAskAgain));
  }
  co_return Status();
}

Task<Result<net::LockFileResponse>> ClientSession::lease_locks(net::LeaseLocksRequest request) {
  FileMember member(members_, request.file);
  RemoteMetadataClient through(env_, members_.peers(), member);
  while (secret_ == request.session) {
    auto answer = co_await attempts_.call<net::LeaseLocks>(through, request.file, request, kLockTimeout);
    if (answer.ok() || answer.is(Code::cancelled) || !may_succeed(answer.error())) co_return answer;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kAskAgain));
  }
  co_return session_lost();
}

}  // namespace vnetfs::node
