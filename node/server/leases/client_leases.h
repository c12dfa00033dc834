// Directories that clients keep. This node holds read leases for them, tells the clients when a directory changes, and
// lets the change happen once they have confirmed that, or do not rely on the directory any more. docs/design/leases.md
// explains why no client uses outdated entries.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/event.h"
#include "dht/leases/read_leases.h"
#include "net/dispatcher.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

class ClientLeases {
 public:
  // The arguments must outlive it. Observes the recalls of `leases`.
  ClientLeases(FileService& files, dht::ReadLeases& leases, std::size_t limit_scale);

  void serve(net::Dispatcher& dispatcher);
  // Recalls everything. When a client has confirmed that, it continues with another node.
  void stop();

  // `stale` if the client has sent another request meanwhile.
  Task<Result<net::WatchLeasesResponse>> watch(Caller caller, net::WatchLeasesRequest request);
  // Requires read permission for the directory, and thus for everything in it.
  Task<Result<net::CacheDirectoryResponse>> keep(Caller caller, net::CacheDirectoryRequest request, Duration timeout);
  // Returns when no client relies on what has these partition keys any more.
  Task<Status> recall(std::vector<Id> parts);

 private:
  struct Cached {
    Id directory;
    std::uint64_t lease = 0;  // of this node, without interruption since before the directory was read
    Instant until;            // the client has read it again, or forgotten it
  };
  struct Recall {
    std::uint64_t number = 0;
    Id part, directory;
    Instant relied_until;            // unless the client confirms it
    std::optional<Instant> awaited;  // since when a change waits for that
  };
  struct Client {
    explicit Client(Loop& loop) : changed(loop) {}
    std::string key;                                  // id of its access key
    std::map<Id, Cached> directories;                 // by the partition keys of their parts
    std::deque<Recall> recalls;                       // not confirmed yet
    std::uint64_t last = 0, told = 0, confirmed = 0;  // numbers of recalls
    Instant relies_until;                             // on anything, unless it gets another response
    Instant heard;                                    // when its last request arrived
    std::uint64_t watches = 0;                        // number of its requests of watch()
    Event changed;
  };
  using ClientPtr = std::shared_ptr<Client>;
  // An access key whose clients have delayed changes, because they did not confirm a recall, or confirmed it late.
  struct Delays {
    Duration pause{};
    Duration late{};  // the sum of late confirmations since the last pause
    Instant refused_until, forgotten_at;
  };

  // Null if this node does not know the client.
  ClientPtr find(std::uint64_t number, const Caller& caller) const;
  Result<std::uint64_t> add(const Caller& caller);
  void forget_silent();
  void confirm(Client& client, std::uint64_t last);
  static void recall(Client& client, Id part);
  Delays& delays_of(const std::string& key);
  void note_late(const std::string& key, Duration waited);
  void note_delay(const std::string& key);
  // Whether the key's clients have delayed changes again, so that they lose the directories that they have.
  bool is_barred(const std::string& key) const;
  // Extends the time for which the client may rely on its directories. Recalls those whose leases do not last.
  void extend(Client& client);
  // Whether the limits allow another directory.
  bool has_space(const Client& client) const;
  // The partition keys of the directory's header and parts, as far as they are known here.
  std::vector<Id> keys_of(const Id& directory);
  bool may_cache(Client& client, const Id& part, Cached cached);
  // False if the task was cancelled.
  Task<bool> wait(ClientPtr client, Instant until);

  Env& env_;
  FileService& files_;
  dht::ReadLeases& leases_;
  const std::size_t clients_max_;
  std::map<std::uint64_t, ClientPtr> clients_;
  std::map<std::string, Delays> delays_;  // by access key
  bool stopping_ = false;
  Gauge& clients_gauge_;
};

}  // namespace vnetfs::node
