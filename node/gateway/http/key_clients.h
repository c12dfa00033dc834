// The access keys of HTTP clients, and connections to the cluster for each of them: the nodes check the rights of the
// key with which a connection was opened.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/event.h"
#include "base/keyed_semaphore.h"
#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "net/credentials.h"
#include "net/fair_queue.h"
#include "node/client/remote/client_parts.h"
#include "node/gateway/http/guess_limits.h"

namespace vnetfs::gateway {

bool is_administrator(const net::AccessKey& key);

// The connections of one key, shared by all requests that it signs.
struct KeyClient {
  KeyClient(Env& env, node::SessionOptions options);
  node::ClientParts parts;
  Semaphore connecting;  // for one task
  bool connected = false;
  Instant used;
};

class KeyClients {
 public:
  // `not_found` if the key does not exist or was revoked.
  using FindKey = std::function<Task<Result<net::AccessKey>>(std::string id)>;
  // Makes the OwnNode for the client of one access key.
  using MakeOwnNode = std::function<node::OwnNode(const std::string& id)>;
  // `common`: how to reach the cluster. The secret of its key is replaced.
  KeyClients(Env& env, FindKey find, node::SessionOptions common, MakeOwnNode own_node = nullptr);
  GuessLimits& guesses() { return guesses_; }
  // `recall` renews keys that were found before. Its answers may be a second old.
  void recall_with(FindKey recall) { recall_ = std::move(recall); }
  // All clients must have been returned.
  Task<void> stop();

  // Disconnects clients that have not been used for long, or whose keys were revoked: they would try to connect again
  // and again. Runs until it is cancelled. The `gateways` of a machine together keep as many idle clients as a single
  // one, since nodes limit their connections.
  Task<void> disconnect_unused(std::size_t gateways = 1);

  // Keys are remembered for a short time. A refusal takes longer if clients at `peer` name many unknown ones.
  Task<Result<net::AccessKey>> find(std::string id, std::string peer);
  // The present state of a key, for a caller that has proven to know it.
  Task<Result<net::AccessKey>> look_up(std::string id);
  // Returns `outcome`, the result of checking a password or a signature of `key`. A short password can be guessed, so
  // after too many `unauthenticated` outcomes for this key from `peer`, the result is `busy` for the right password
  // too.
  Status limit_attempts(const net::AccessKey& key, const std::string& peer, Status outcome);
  // The key for a name and a password: the id or the S3 name of a key with its secret, or the name of a user with the
  // user's password. `unauthenticated` if they are wrong.
  enum class DerivedSecrets { accept, refuse };
  Task<Result<net::AccessKey>> log_in(std::string name, std::string password, std::string peer, DerivedSecrets derived);
  // Returns the client of a key whose secret the caller has proven to know. Requests of tenants wait for their turn
  // here, and keep it with the client.
  Task<Result<std::shared_ptr<KeyClient>>> client(std::string id, net::Secret secret);
  // This overload is given the tenant, so it also works for a credential that find() has not returned.
  Task<Result<std::shared_ptr<KeyClient>>> client(std::string id, net::Secret secret, std::string tenant);

 private:
  struct Known {
    net::AccessKey key;
    Instant found;
  };
  struct Verified {
    Id password;  // a salted hash
    std::string key_id;
  };
  Task<Result<net::AccessKey>> find_at_once(std::string id, std::string peer);
  Task<Result<net::AccessKey>> look_up_with(const FindKey& find, std::string id);
  Task<Result<net::AccessKey>> log_in_user(std::string name, std::string password, std::string peer, Id hash);
  Task<Result<std::shared_ptr<KeyClient>>> connect(std::string id, net::Secret secret, std::string tenant);
  Task<Result<std::shared_ptr<KeyClient>>> connect_in_turn(std::string id, net::Secret secret, std::string tenant);
  void disconnect_oldest_unused();
  Task<void> disconnect(std::shared_ptr<KeyClient> client);

  Env& env_;
  const FindKey find_;
  FindKey recall_ = find_;
  const node::SessionOptions common_;
  const MakeOwnNode own_node_;
  Semaphore lookups_, connecting_;
  // A handshake waits for the turn of its tenant at the node, so one tenant must not hold all of `connecting_`.
  KeyedSemaphore tenants_connecting_;
  std::set<std::string> guessed_;  // ids that are being looked up, and "PEER:NAME" of passwords that are being checked
  Event guess_ended_{env_.loop()};
  LruCache<std::string, Known> known_;
  GuessLimits guesses_{env_};
  const Id salt_;
  LruCache<std::string, Verified> verified_;                   // by user, since checking a password is slow on purpose
  std::map<std::string, std::shared_ptr<KeyClient>> clients_;  // by the id of the key
  net::FairQueue turns_{env_};
  TaskGroup disconnecting_;
};

}  // namespace vnetfs::gateway
