#include "node/gateway/http/key_clients.h"

namespace vnetfs::gateway {

namespace {

// Nodes notice after about as long that a key was revoked.
constexpr Duration kKnownFor = seconds(30);
constexpr std::size_t kKnownMax = 1024;
constexpr std::size_t kLookupsAtOnce = 32;
// Each lookup costs a read from several nodes, and needs no credentials.
constexpr unsigned kGuessesMax = 32;
constexpr Duration kGuessesWithin = seconds(60);
constexpr std::size_t kGuessersMax = 1024;
// Attempts are not limited from this length on: behind a proxy, the limit lets one client lock out the others.
constexpr std::size_t kLongPasswordBytes = 32;
// Each client has connections to all nodes.
constexpr std::size_t kClientsMax = 64;
constexpr Duration kConnectTimeout = seconds(10), kRequestTimeout = seconds(30);

}  // namespace

bool is_administrator(const net::AccessKey& key) { return key.rights && key.rights->administrator(); }

KeyClient::KeyClient(Env& env, node::SessionOptions options)
    : parts(env, std::move(options), kRequestTimeout), connecting(env.loop(), 1), used(env.now()) {}

KeyClients::KeyClients(Env& env, FindKey find, node::SessionOptions common, MakeOwnNode own_node)
    : env_(env),
      find_(std::move(find)),
      common_(std::move(common)),
      own_node_(std::move(own_node)),
      lookups_(env.loop(), kLookupsAtOnce),
      known_(kKnownMax),
      guesses_(kGuessersMax),
      wrong_passwords_(kGuessersMax),
      disconnecting_(env.loop()) {}

bool KeyClients::Guesses::admit(Instant now, unsigned more) {
  if (count == 0 || now - since >= kGuessesWithin) *this = {.count = 0, .since = now};
  if (count >= kGuessesMax) return false;
  count += more;
  return true;
}

Status KeyClients::limit_attempts(const net::AccessKey& key, const std::string& peer, Status outcome) {
  if (key.login.password.empty() || key.login.password.size() >= kLongPasswordBytes) return outcome;
  if (wrong_passwords_[peer].admit(env_.now(), outcome.is(Code::unauthenticated) ? 1 : 0)) return outcome;
  return Error(Code::busy, "too many requests with a wrong secret key came from this address; try again in a minute");
}

Task<Result<net::AccessKey>> KeyClients::find(std::string id, std::string peer) {
  // Many connections may begin with the same key. That is one guess.
  while (guessed_.contains(id)) {
    const bool woken = co_await guess_ended_.wait();
    if (!woken) co_return Code::cancelled;
  }
  const Known* known = known_.find(id);
  if (known && env_.now() - known->found < kKnownFor) co_return known->key;
  if (known) co_return co_await look_up(std::move(id));
  if (!guesses_[peer].admit(env_.now(), 1))
    co_return Error(Code::busy, "too many requests with unknown access keys came from this address; try again");
  guessed_.insert(id);
  auto key = co_await look_up(id);
  guessed_.erase(id);
  Guesses* guesses = guesses_.find(peer);
  if (guesses && guesses->count > 0 && !key.is(Code::not_found)) --guesses->count;
  guess_ended_.notify_all();
  co_return key;
}

Task<Result<net::AccessKey>> KeyClients::look_up(std::string id) {
  CO_ASSIGN_OR_RETURN(Permit permit, co_await lookups_.acquire(1));
  auto key = co_await find_(id);
  if (!key.ok()) {
    known_.erase(id);
    co_return key;
  }
  known_[id] = {.key = *key, .found = env_.now()};
  co_return key;
}

Status KeyClients::make_space() {
  if (clients_.size() < kClientsMax) return Status();
  auto oldest = clients_.end();
  for (auto each = clients_.begin(); each != clients_.end(); ++each) {
    const bool idle = each->second.use_count() == 1;
    if (idle && (oldest == clients_.end() || each->second->used < oldest->second->used)) oldest = each;
  }
  if (oldest == clients_.end()) return Error(Code::busy, "too many access keys are in use");
  disconnecting_.spawn(disconnect(std::move(oldest->second)));
  clients_.erase(oldest);
  return Status();
}

Task<void> KeyClients::disconnect(std::shared_ptr<KeyClient> client) { co_await client->parts.session.stop(); }

Task<Result<std::shared_ptr<KeyClient>>> KeyClients::client(std::string id, net::Secret secret) {
  if (clients_.find(id) == clients_.end()) {
    const Known* known = known_.find(id);
    const bool administrator = known && is_administrator(known->key);
    Status free_space = make_space();
    if (!free_space.ok() && !administrator) co_return free_space.error();
    node::SessionOptions options = common_;
    options.key.secret = secret;
    clients_[id] = std::make_shared<KeyClient>(env_, std::move(options));
    if (own_node_) clients_[id]->parts.holders.own = own_node_(id);
    clients_[id]->parts.administrator = administrator;
  }
  std::shared_ptr<KeyClient> client = clients_[id];
  client->used = env_.now();
  if (client->connected) co_return client;
  CO_ASSIGN_OR_RETURN(Permit permit, co_await client->connecting.acquire(1));
  if (!client->connected) CO_RETURN_IF_ERROR(co_await client->parts.session.connect(kConnectTimeout));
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
    Status slept = co_await sleep_for(env_, kCheckEvery);
    if (!slept.ok()) co_return;
    std::vector<std::string> ids;
    for (const auto& each : clients_) ids.push_back(each.first);
    for (const std::string& id : ids) {
      if (unused_for(id) == Duration(0)) continue;
      auto key = co_await find_(id);
      if (key.is(Code::cancelled)) co_return;
      const bool revoked = key.is(Code::not_found);
      if (revoked) known_.erase(id);
      const Duration kept = clients_.size() * gateways > kClientsMax ? kCheckEvery : kUnusedMax;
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
