#include "node/server/access/password_verifier.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/log.h"
#include "base/loop_scheduler.h"
#include "base/pool.h"

namespace vnetfs::node {

namespace {
constexpr Duration kPasswordAttemptInterval = seconds(2), kPasswordWaitMax = seconds(6);
}  // namespace

PasswordVerifier::PasswordVerifier(Env& env, AccessRegistry& registry)
    : env_(env), registry_(registry), next_attempts_(kAccountsMax), hashing_(env.loop(), 1) {}

Task<Result<std::string>> PasswordVerifier::verify(std::string user, std::string password, Instant deadline) {
  const Error wrong(Code::permission_denied, Reason::not_owner, "permission denied: the old password is wrong");
  if (!check_account_name(user).ok() || !check_password(password).ok()) co_return wrong;
  const Instant turn = std::max(env_.now(), next_attempts_[user]);
  if (turn - env_.now() > kPasswordWaitMax)
    co_return Error(Code::busy, "too many attempts to change this password; try again");
  next_attempts_[user] = turn + kPasswordAttemptInterval;
  CO_RETURN_IF_ERROR(co_await sleep_for(env_, turn - env_.now()));
  CO_ASSIGN_OR_RETURN(std::string id, co_await registry_.id_for(sign_in_name(user), deadline - env_.now()));
  const auto key = co_await registry_.find_key(id, deadline - env_.now());
  if (!key.ok() && !key.is(Code::not_found)) co_return key.error();
  if (!key.ok() || !key->password) co_return wrong;
  const LoopCharge shared(env_.loop());
  CO_ASSIGN_OR_RETURN(const Permit permit, co_await hashing_.acquire(1));
  auto compare = [wrapped = *key->password, password] {
    const Result<UserKey> derived = UserKey::from_passphrase(password, wrapped.origin);
    return derived.ok() && unwrap(wrapped, *derived).ok();
  };
  const bool right = co_await env_.pool().run(std::move(compare));
  if (right) co_return id;
  env_.log().warn("access", "a change of a password was refused: the old one is wrong", Field("user", user));
  co_return wrong;
}

}  // namespace vnetfs::node
