// Grants write leases to clients, and passes recalls on to them. docs/leases.md explains the protocol.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "dht/cluster/membership.h"
#include "net/messages/write_leases.h"
#include "node/service/file_service.h"
#include "node/sessions/lease_recalls.h"

namespace vnetfs::node {

class WriteLeaseService {
 public:
  // The arguments must outlive it.
  WriteLeaseService(Env& env, dht::Records& records, dht::Membership& membership);
  // Messages 240 to 244. `files` must outlive the handlers, and its tree must use guard().
  void serve(net::Dispatcher& dispatcher, FileService& files);
  Task<void> stop() { return recalls_.stop(); }
  LeaseGuard& guard() { return recalls_; }

 private:
  // A session to which this member has granted leases. Shared with the requests that use it.
  struct LeaseClient {
    explicit LeaseClient(Loop& loop) : changed(loop) {}
    std::string key;                        // id of its access key
    std::deque<net::LeasedFile> leases;     // some may have ended through other members
    std::vector<net::LeasedFile> recalled;  // since its last request
    Instant heard;                          // when that arrived
    Event changed;
  };
  using ClientPtr = std::shared_ptr<LeaseClient>;

  Task<Result<net::AcquireWriteLeaseResponse>> handle(net::RequestContext context,
                                                      net::AcquireWriteLeaseRequest request);
  Task<Result<net::WriteLeaseResponse>> handle(net::RequestContext context, net::ReturnWriteLeaseRequest request);
  Task<Result<net::WatchWriteLeasesResponse>> handle(net::RequestContext context, net::WatchWriteLeasesRequest request);
  Task<Result<net::WriteLeaseResponse>> handle(net::RequestContext context, net::RecallWriteLeaseRequest request);
  Task<Result<net::IdentifyFileResponse>> handle(net::RequestContext context, net::IdentifyFileRequest request);
  template <class Method>
  void serve(net::Dispatcher& dispatcher);

  ClientPtr find(const Id& session) const;
  Result<ClientPtr> find_or_add(const Id& session, const std::string& key);
  // Adds the lease to those of the client, unless it has too many.
  Task<Status> count(ClientPtr client, net::LeasedFile lease, Duration timeout);
  // Returns the version of the file.
  Task<Result<std::uint64_t>> grant(Id file, WriteLease lease, Duration timeout);
  Task<void> notify(Id file, WriteLease lease);
  void pass_on(const net::RecallWriteLeaseRequest& recall);

  Env& env_;
  dht::Records& records_;
  dht::Membership& membership_;
  SessionRegistry sessions_;
  FileService* files_ = nullptr;
  std::map<Id, ClientPtr> clients_;  // by session id
  Counter& granted_;
  LeaseRecalls recalls_;
};

}  // namespace vnetfs::node
