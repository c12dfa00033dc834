// Message handlers for client sessions, open files and locks.
#include <algorithm>

#include "node/model/protocol/lock_rules.h"
#include "node/model/protocol/session_messages.h"
#include "node/model/schema/attempt.h"
#include "node/server/service/handlers.h"
#include "node/server/sessions/session_service.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kListedMax = 200;  // of the largest sessions, these fit a response
static_assert(kListedMax * (4 * SessionRecord::kTextMax + 128) < kFrameBodyMax);
constexpr Duration kWaitMax = seconds(10);

Task<Status> serve(SessionService& service, Caller caller, net::RenewSessionRequest request, Duration timeout) {
  for (const std::string* text : {&request.program, &request.host, &request.mount_point})
    if (text->size() > SessionRecord::kTextMax) co_return Code::too_large;
  SessionRecord record{.access_key = caller.key,
                       .key_name = caller.name.substr(0, SessionRecord::kTextMax),
                       .program = std::move(request.program),
                       .host = std::move(request.host),
                       .mount_point = std::move(request.mount_point),
                       .process = request.process,
                       .opened = request.opened_ns,
                       .renewals = request.renewals,
                       .tenant = caller.tenant()};
  const Id session = session_id(caller.key, request.session);
  co_return co_await service.renew(session, std::move(record), timeout);
}

Task<Status> serve(SessionService& service, Caller caller, net::EndSessionRequest request, Duration timeout) {
  const Id session = session_id(caller.key, request.session);
  co_return co_await service.registry().end(session, timeout);
}

Task<Result<net::ListSessionsResponse>> serve(SessionService& service, Caller caller, net::ListSessionsRequest request,
                                              Duration timeout) {
  const bool all = caller.rights->administer();
  CO_ASSIGN_OR_RETURN(auto found, co_await service.registry().list(request.after, kListedMax, timeout));
  net::ListSessionsResponse response;
  if (found.size() == kListedMax) response.next = found.back().id;
  for (SessionRegistry::Listed& session : found) {
    if (!all && session.record.access_key != caller.key) continue;
    response.sessions.push_back({.id = session.id,
                                 .key = std::move(session.record.key_name),
                                 .program = std::move(session.record.program),
                                 .host = std::move(session.record.host),
                                 .mount_point = std::move(session.record.mount_point),
                                 .process = session.record.process,
                                 .opened_ns = session.record.opened});
  }
  co_return response;
}

Task<Result<net::PinOpenFileResponse>> serve(SessionService& service, Caller caller, net::PinOpenFileRequest request,
                                             Duration timeout) {
  const Id session = session_id(caller.key, request.session);
  const Id attempt = attempt_id(session, request.attempt);
  net::PinOpenFileResponse response;
  if (request.path.empty()) {
    CO_RETURN_IF_ERROR(co_await service.release_open(request.file, session, timeout, attempt));
    co_return response;
  }
  CO_RETURN_IF_ERROR(co_await service.registry().require(session, timeout));
  CO_ASSIGN_OR_RETURN(response.handle, co_await service.pin_open(std::move(caller), session, std::move(request.path),
                                                                 request.file, timeout, attempt));
  co_return response;
}

Task<Result<net::LockFileResponse>> serve(SessionService& service, Caller caller, net::LockFileRequest request,
                                          Duration timeout) {
  SessionService::LockRequest wanted{.session = session_id(caller.key, request.session),
                                     .handle = std::move(request.handle),
                                     .lock = request.lock,
                                     .test = request.test,
                                     .ticket = request.ticket,
                                     .wait = std::min<Duration>(milliseconds(request.wait_ms), kWaitMax)};
  wanted.attempt = attempt_id(wanted.session, request.attempt);
  const Id session = wanted.session;
  if (!wanted.test) CO_RETURN_IF_ERROR(co_await service.registry().require(session, timeout));
  CO_ASSIGN_OR_RETURN(LockAnswer locked, co_await service.lock(std::move(caller), std::move(wanted), timeout));
  net::LockFileResponse response{.outcome = locked.outcome, .handle = std::move(locked.handle)};
  if (locked.blocked_by) {
    // Other clients' sessions are not disclosed.
    if (locked.blocked_by->session != session) locked.blocked_by->session = Id();
    locked.blocked_by->hold = Id();
    locked.blocked_by->lease.reset();
    response.blocked_by = *locked.blocked_by;
  }
  co_return response;
}

Task<Status> serve(SessionService& service, Caller caller, net::UnlockFileRequest request, Duration timeout) {
  AdvisoryLock range = request.lock;
  range.session = session_id(caller.key, request.session);
  CO_RETURN_IF_ERROR(complete(range));
  const Id attempt = attempt_id(range.session, request.attempt);
  if (request.ticket != 0)
    co_return co_await service.locks().withdraw(request.file, range.session, request.ticket, timeout, attempt);
  co_return co_await service.locks().unlock(request.file, range, timeout, attempt);
}

Task<Result<net::LockFileResponse>> serve(SessionService& service, Caller caller, net::LeaseLocksRequest request,
                                          Duration timeout) {
  const WriteLease lease{session_id(caller.key, request.session), request.hold, request.member};
  const Id attempt = attempt_id(lease.session, request.attempt);
  net::LockFileResponse response;
  if (request.locks.size() > net::LeaseLocksRequest::kLocksMax) co_return Code::too_large;
  if (request.handle.empty()) {
    CO_RETURN_IF_ERROR(
        co_await service.locks().return_lease(request.file, lease, std::move(request.locks), timeout, attempt));
    co_return response;
  }
  Namespace& names = service.files().names();
  CO_RETURN_IF_ERROR(co_await service.registry().require(lease.session, timeout));
  CO_ASSIGN_OR_RETURN(const Id file, co_await names.file_id(caller, request.handle, Permission::write, timeout));
  CO_ASSIGN_OR_RETURN(const LockAnswer answer,
                      co_await service.locks().grant_lease(file, lease, timeout, attempt, caller.tenant()));
  response.outcome = answer.outcome;
  if (answer.granted()) response.handle = names.handle_under_lock(caller, request.handle, answer.hold);
  co_return response;
}

Task<Status> serve(SessionService& service, Caller caller, net::CancelAttemptRequest request, Duration timeout) {
  const Id attempt = attempt_id(session_id(caller.key, request.session), request.attempt);
  co_return co_await service.cancel_attempt(request.file, attempt, timeout, caller.tenant());
}

}  // namespace

void SessionService::serve(net::Dispatcher& dispatcher) {
  serve_callers<net::RenewSession, net::EndSession, net::ListSessions, net::PinOpenFile, net::LockFile, net::UnlockFile,
                net::LeaseLocks, net::CancelAttempt>(
      dispatcher, files(), [this](auto... arguments) { return node::serve(*this, std::move(arguments)...); });
}

}  // namespace vnetfs::node
