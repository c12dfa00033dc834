// Grants write leases on directories, and passes all recalls on to clients. docs/design/write-leases.md and
// docs/design/directory-leases.md explain the protocol.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "dht/cluster/membership.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/server/leases/lease_recalls.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

class WriteLeaseService {
 public:
  // The arguments must outlive it. `has_space`: false when new files may be refused soon.
  WriteLeaseService(Env& env, dht::Records& records, dht::Membership& membership, std::function<bool()> has_space,
                    std::size_t limit_scale);
  // `files` must outlive the handlers, and its tree must use guard().
  void serve(net::Dispatcher& dispatcher, FileService& files);
  Task<void> stop() { return recalls_.stop(); }
  LeaseGuard& guard() { return recalls_; }
  // Has the clients of all members store the entries that they buffer, and with `pause` buffer none for some seconds.
  // Members that do not respond delay this by two seconds, and clients that are slow or silent by ten, or by half of
  // the time until the deadline. Returns false in these cases.
  Task<bool> recall_directories(Instant deadline, bool pause);

 private:
  // A session whose leases name this member. Shared with the requests that use it.
  struct LeaseClient {
    explicit LeaseClient(Loop& loop) : changed(loop) {}
    std::string key;                        // id of its access key
    std::deque<net::LeasedFile> leases;     // on directories; some may have ended through other members
    std::vector<net::LeasedFile> recalled;  // since its last request
    Instant heard;                          // when that arrived
    std::size_t watching = 0;               // its requests that wait for recalls
    Instant answered;                       // when the last one ended, or a directory was leased
    bool directories = false;               // it has had leases on some
    std::set<Id> awaited;                   // recalls of all directories that it has not confirmed
    Event changed;
  };
  using ClientPtr = std::shared_ptr<LeaseClient>;

  Task<Status> handle(net::RequestContext context, net::ReturnWriteLeaseRequest request);
  Task<Result<net::WatchWriteLeasesResponse>> handle(net::RequestContext context, net::WatchWriteLeasesRequest request);
  Task<Status> handle(net::RequestContext context, net::RecallWriteLeaseRequest request);
  Task<Result<net::LeaseDirectoryResponse>> handle(net::RequestContext context, net::LeaseDirectoryRequest request);
  Task<Result<AddedEntries>> change_entries(Caller caller, std::string path, op::ChangeEntries request, Change change);
  Task<Result<net::RecallDirectoriesResponse>> handle(net::RequestContext context, net::RecallDirectoriesRequest);

  ClientPtr find(const Id& session) const;
  Result<ClientPtr> find_or_add(const Id& session, const std::string& key);
  // Adds the lease to those of the client, unless it has too many.
  Task<Status> count(ClientPtr client, net::LeasedFile lease, Duration timeout);
  // Like count(), for the client of a session, which must not have ended.
  Task<Result<ClientPtr>> admit(Id session, std::string key, net::LeasedFile lease, Duration timeout);
  WriteLease lease_of(const Caller& caller, const Id& secret, const Id& hold) const;
  Task<Result<net::NewEntryDefaults>> defaults_for(const Caller& caller, Id directory, Duration timeout);
  // Sets `storing` if a client has not finished in time.
  Task<void> recall_own_directories(bool pause, bool& storing);
  // Both return whether the client is listening.
  Task<bool> notify(FoundLease found);
  bool pass_on(const net::RecallWriteLeaseRequest& recall);

  Env& env_;
  dht::Records& records_;
  dht::Membership& membership_;
  const std::function<bool()> has_space_;
  const std::size_t clients_max_;
  SessionRegistry sessions_;
  FileService* files_ = nullptr;
  std::map<Id, ClientPtr> clients_;  // by session id
  Instant directories_after_{};      // none are leased before
  Counter &granted_, &buffered_;
  LeaseRecalls recalls_;
};

}  // namespace vnetfs::node
