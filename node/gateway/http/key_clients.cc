#include "node/gateway/http/key_clients.h"

#include "base/hash.h"
#include "node/model/access/access_changes.h"
#include "node/model/access/access_key.h"
#include "node/model/access/bucket_policies.h"
#include "node/model/access/chunk_voucher.h"

namespace vnetfs::gateway {

namespace {

// The nodes check the present rights of a key anyway. A right that was added is of use after this time.
constexpr Duration kKnownFor = seconds(5);
constexpr std::size_t kKnownMax = 16 * 1024;
constexpr std::size_t kLookupsAtOnce = 32;
// A secret of this length cannot be guessed, so wrong attempts need not lock out its owner.
constexpr std::size_t kLongPasswordBytes = 32;
// Each client may have connections to all nodes. So only a few are kept for long without a request, and beyond the
// second number each new client replaces an unused one. The connections of the server limit those that are in use.
constexpr std::size_t kClientsKeptLong = 64, kClientsKept = 1024;
// Nodes end the oldest handshakes when too many begin at once.
constexpr std::size_t kConnectingMax = 32;
constexpr Duration kRequestTimeout = seconds(30);

Error wrong_login() { return Error(Code::unauthenticated, "the name or the password is wrong"); }

// It takes as long to refuse as a real one, so the time does not tell which users and tenants exist.
constexpr WrappedKey kNoPassword{.origin = {KeySource::passphrase, 15, 8, 1}};

bool is_password_of(const WrappedKey& wrapped, const std::string& password) {
  const Result<UserKey> key = UserKey::from_passphrase(password, wrapped.origin);
  return key.ok() && unwrap(wrapped, *key).ok();
}

node::SessionOptions with_shared_routes(node::SessionOptions options) {
  options.routes = std::make_shared<node::RouteTable>();
  return options;
}

}  // namespace

bool is_administrator(const net::AccessKey& key) { return key.rights && key.rights->administrator(); }

KeyClient::KeyClient(Env& env, node::SessionOptions options)
    : parts(env, std::move(options), kRequestTimeout), connecting(env.loop(), 1), used(env.now()) {}

KeyClients::KeyClients(Env& env, FindKey find, node::SessionOptions common, MakeOwnNode own_node)
    : env_(env),
      find_(std::move(find)),
      common_(with_shared_routes(std::move(common))),
      own_node_(std::move(own_node)),
      lookups_(env.loop(), kLookupsAtOnce),
      connecting_(env.loop(), kConnectingMax),
      tenants_connecting_(env.loop(), kConnectingMax / 2),
      known_(kKnownMax),
      salt_(env.random().id()),
      verified_(kKnownMax),
      disconnecting_(env.loop()) {}

Status KeyClients::limit_attempts(const net::AccessKey& key, const std::string& peer, Status outcome) {
  const bool guessable = !key.login.password.empty() && key.login.password.size() < kLongPasswordBytes;
  if (guessable) RETURN_IF_ERROR(guesses_.check(key.login.name, peer));
  if (!outcome.is(Code::unauthenticated)) return outcome;
  // A key that cannot be guessed counts by its id, which causes an event but locks out no name.
  guesses_.note_wrong_secret(guessable ? key.login.name : node::AccessKeyText::id_of(key.secret), peer, std::nullopt);
  return outcome;
}

Task<Result<net::AccessKey>> KeyClients::log_in_user(std::string name, std::string password, std::string peer,
                                                     Id hash) {
  if (!guesses_.is_noted(name, peer, hash)) CO_RETURN_IF_ERROR(guesses_.check(name, peer));
  const auto key = co_await look_up(node::sign_in_name(name));
  if (!key.ok() && !key.is(Code::not_found)) co_return key;
  const Instant found = env_.now();
  const WrappedKey wrapped = key.ok() ? key->password.value_or(kNoPassword) : kNoPassword;
  const auto account = key.ok() ? GuessLimits::Account::exists : GuessLimits::Account::invented;
  std::function<bool()> compare = [wrapped, password] { return is_password_of(wrapped, password); };
  CO_ASSIGN_OR_RETURN(const bool right,
                      co_await guesses_.check_password(name, peer, hash, account, std::move(compare)));
  if (!right) co_return wrong_login();
  const std::string id = node::AccessKeyText::id_of(key->secret);
  verified_[name] = Verified{hash, id};
  known_[id] = Known{.key = *key, .found = found};
  // The password may have been replaced during a long wait.
  auto present = co_await find_at_once(id, peer);
  if (present.is(Code::not_found)) co_return wrong_login();
  co_return present;
}

// Known secrets are accepted at once, so a client need not wait for the refusal of a guess. Each comparison therefore
// counts as soon as it fails.
Task<Result<net::AccessKey>> KeyClients::log_in(std::string name, std::string password, std::string peer,
                                                DerivedSecrets derived) {
  if (password.empty() || name.contains(':')) co_return wrong_login();
  const Status allowed = guesses_.check(name, peer);
  if (password.size() < kLongPasswordBytes) CO_RETURN_IF_ERROR(allowed);
  const Id hash = hmac_sha256(salt_.bytes, as_bytes(name + ":" + password));
  const Verified* verified = allowed.ok() ? verified_.find(name) : nullptr;
  if (verified != nullptr && verified->password != hash) {
    guesses_.note_wrong_secret(name, peer, hash);
  } else if (verified != nullptr) {
    auto known = co_await find_at_once(verified->key_id, peer);
    if (!known.is(Code::not_found)) co_return known;
    verified_.erase(name);
  }
  auto key = co_await find_at_once(name, peer);
  if (!key.ok() && !key.is(Code::not_found)) co_return key;
  if (key.ok() && (derived == DerivedSecrets::accept || !key->login.password.empty())) {
    const bool right = equal_constant_time(as_bytes(password), as_bytes(node::s3_secret_of(*key)));
    CO_RETURN_IF_ERROR(limit_attempts(*key, peer, Status()));
    if (right) co_return key;
    if (!key->login.password.empty()) guesses_.note_wrong_secret(key->login.name, peer, hash);
  }
  if (!node::check_account_name(name).ok()) co_return wrong_login();
  CO_RETURN_IF_ERROR(allowed);
  // Attempts for one name wait for each other, so that they take only one place in front of other users.
  const std::string attempt = peer + ":" + name;
  while (guessed_.contains(attempt)) CO_RETURN_IF_ERROR(co_await guess_ended_.notified());
  guessed_.insert(attempt);
  auto user = co_await log_in_user(name, password, peer, hash);
  guessed_.erase(attempt);
  guess_ended_.notify_all();
  co_return user;
}

Task<Result<net::AccessKey>> KeyClients::find(std::string id, std::string peer) {
  auto key = co_await find_at_once(std::move(id), peer);
  if (key.is(Code::not_found)) CO_RETURN_IF_ERROR(co_await guesses_.delay_refusal(std::move(peer)));
  co_return key;
}

Task<Result<net::AccessKey>> KeyClients::find_at_once(std::string id, std::string peer) {
  // Such names contain that of a user, and would tell any client whether it exists.
  if (id.contains(':')) co_return Code::not_found;
  // Many connections may begin with the same key. That is one guess.
  while (guessed_.contains(id)) CO_RETURN_IF_ERROR(co_await guess_ended_.notified());
  const Known* known = known_.find(id);
  // A user or tenant that is enabled again must get in at once.
  if (known && !known->key.expired && env_.now() - known->found < kKnownFor) co_return known->key;
  if (known) co_return co_await look_up_with(recall_, std::move(id));
  // Clients at other addresses must not wait for this turn.
  CO_ASSIGN_OR_RETURN(GuessLimits::Turn turn, co_await guesses_.begin_lookup(std::move(peer)));
  guessed_.insert(id);
  auto key = co_await look_up(id);
  guessed_.erase(id);
  guess_ended_.notify_all();
  guesses_.end_lookup(std::move(turn), key.is(Code::not_found));
  co_return key;
}

Task<Result<net::AccessKey>> KeyClients::look_up(std::string id) { return look_up_with(find_, std::move(id)); }

Task<Result<net::AccessKey>> KeyClients::look_up_with(const FindKey& find, std::string id) {
  // A known key may wait for the turn of its tenant, and must not keep others waiting meanwhile.
  Permit permit;
  if (!known_.contains(id)) {
    CO_ASSIGN_OR_RETURN(permit, co_await lookups_.acquire(1));
  }
  auto key = co_await find(id);
  if (!key.ok()) {
    known_.erase(id);
    co_return key;
  }
  known_[id] = {.key = *key, .found = env_.now()};
  co_return key;
}

void KeyClients::disconnect_oldest_unused() {
  auto oldest = clients_.end();
  for (auto each = clients_.begin(); each != clients_.end(); ++each) {
    const bool idle = each->second.use_count() == 1;
    if (idle && (oldest == clients_.end() || each->second->used < oldest->second->used)) oldest = each;
  }
  if (oldest != clients_.end()) disconnecting_.spawn(disconnect(std::move(clients_.extract(oldest).mapped())));
}

Task<void> KeyClients::disconnect(std::shared_ptr<KeyClient> client) { co_await client->parts.session.stop(); }

Task<Result<std::shared_ptr<KeyClient>>> KeyClients::client(std::string id, net::Secret secret) {
  const Known* known = known_.find(id);
  return client(std::move(id), secret, std::string(known && known->key.rights ? known->key.rights->tenant() : ""));
}

Task<Result<std::shared_ptr<KeyClient>>> KeyClients::client(std::string id, net::Secret secret, std::string tenant) {
  if (turns_.concerns(tenant)) return connect_in_turn(std::move(id), secret, std::move(tenant));
  return connect(std::move(id), secret, std::move(tenant));
}

Task<Result<std::shared_ptr<KeyClient>>> KeyClients::connect_in_turn(std::string id, net::Secret secret,
                                                                     std::string tenant) {
  const Known* known = known_.find(node::GatewayCredential::key_of(id));
  const std::string user(known && known->key.rights ? known->key.rights->user() : "");
  const std::string party = tenant.empty() ? tenant : net::share_of_tenant(tenant);
  CO_ASSIGN_OR_RETURN(net::FairQueue::Turn turn, co_await turns_.enter(party, user));
  CO_ASSIGN_OR_RETURN(auto connected, co_await connect(std::move(id), secret, std::move(tenant)));
  auto both = std::make_shared<std::pair<std::shared_ptr<KeyClient>, net::FairQueue::Turn>>(connected, std::move(turn));
  co_return std::shared_ptr<KeyClient>(std::move(both), connected.get());
}

Task<Result<std::shared_ptr<KeyClient>>> KeyClients::connect(std::string id, net::Secret secret, std::string tenant) {
  // Later requests use the connections, too.
  const LoopCharge shared(env_.loop());
  const std::string key = node::GatewayCredential::key_of(id);
  const Known* known = known_.find(key);
  const net::AccessRights* rights = known ? known->key.rights.get() : nullptr;
  const bool administrator = known && is_administrator(known->key);
  // A name may belong to another key later.
  if (!node::is_credential_id(key)) {
    const bool same = rights && equal_constant_time(known->key.secret.view(), secret.view());
    id = same ? static_cast<const node::Rights*>(rights)->identity().key : node::AccessKeyText::id_of(secret);
  }
  if (clients_.find(id) == clients_.end()) {
    if (clients_.size() >= kClientsKept) disconnect_oldest_unused();
    node::SessionOptions options = common_;
    options.key.secret = secret;
    options.credential = id;
    clients_[id] = std::make_shared<KeyClient>(env_, std::move(options));
    clients_[id]->parts.tenant = tenant;
    clients_[id]->parts.user = node::GatewayCredential::key_of(id);
    if (own_node_) clients_[id]->parts.holders.own = own_node_(id);
  }
  std::shared_ptr<KeyClient> client = clients_[id];
  if (known) client->parts.administrator = administrator;
  if (rights && !rights->user().empty()) client->parts.user = rights->user();
  if (auto& vouch = client->parts.holders.own.vouch; rights && !vouch)
    vouch =
        std::bind_front(&node::ChunkVouchers::issue, node::ChunkVouchers(static_cast<const node::Rights&>(*rights)));
  client->used = env_.now();
  if (client->connected) co_return client;
  CO_ASSIGN_OR_RETURN(Permit permit, co_await client->connecting.acquire(1));
  if (client->connected) co_return client;
  KeyedSemaphore::Permit of_tenant;
  Permit handshake;
  if (!administrator) {
    CO_ASSIGN_OR_RETURN(of_tenant, co_await tenants_connecting_.acquire(tenant));
    CO_ASSIGN_OR_RETURN(handshake, co_await connecting_.acquire(1));
  }
  CO_RETURN_IF_ERROR(co_await client->parts.session.connect(kRequestTimeout));
  client->connected = true;
  co_return client;
}

Task<void> KeyClients::disconnect_unused(std::size_t gateways) {
  constexpr Duration kCheckEvery = seconds(5), kUnusedMax = std::chrono::minutes(10);
  auto unused_for = [this](const std::string& id) {
    const auto client = clients_.find(id);
    const bool idle = client != clients_.end() && client->second.use_count() == 1;
    return idle ? env_.now() - client->second->used : Duration(0);
  };
  while (true) {
    Status slept = co_await routine_pause(env_, kCheckEvery);
    if (!slept.ok()) co_return;
    std::vector<std::string> ids;
    for (const auto& each : clients_) ids.push_back(each.first);
    for (const std::string& id : ids) {
      if (unused_for(id) == Duration(0)) continue;
      auto key = co_await recall_(node::GatewayCredential::key_of(id));
      if (key.is(Code::cancelled)) co_return;
      const bool revoked = key.is(Code::not_found) || (key.ok() && key->expired);
      if (revoked) known_.erase(id);
      const std::size_t all = clients_.size() * gateways;
      const Duration kept = all > kClientsKept ? kCheckEvery : all > kClientsKeptLong ? seconds(30) : kUnusedMax;
      if (unused_for(id) <= (revoked ? Duration(0) : kept)) continue;
      disconnecting_.spawn(disconnect(std::move(clients_.extract(id).mapped())));
    }
  }
}

Task<void> KeyClients::stop() {
  for (auto& [id, client] : clients_) disconnecting_.spawn(disconnect(std::move(client)));
  clients_.clear();
  co_await disconnecting_.join();
}

}  // namespace vnetfs::gateway
