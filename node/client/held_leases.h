// The write leases of a client session: acquires and returns them, and learns of their recalls (docs/leases.md).
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "net/messages/write_leases.h"
#include "node/client/client_session.h"

namespace vnetfs::node {

class HeldLeases {
 public:
  // Told, perhaps several times, that the lease of this file is to be returned: another client needs the file, or
  // recalls cannot be received any more. It may still be being acquired.
  using Recalled = std::function<void(const Id& file)>;
  // The arguments must outlive it.
  HeldLeases(Env& env, ClientSession& session, RemoteMetadataClient& files, Recalled recalled);
  // The remaining leases end with the session.
  Task<void> stop() { return tasks_.stop(); }

  // For a file that the session keeps open, and has no lease on. Fails within seconds: then store changes at once.
  Task<Result<net::AcquireWriteLeaseResponse>> acquire(Id file, std::string handle);
  // Call it when the changes are stored. If this takes long, it continues in the background.
  Task<void> give_back(Id file);
  // The next leases may come from another member, and belong to another session.
  void recall_all();

 private:
  struct HeldLease {
    Id secret;  // of the session
    Id hold;
  };
  Task<void> watch(net::Target member, Id secret, std::uint64_t number);
  Task<Status> send_return(Id file, HeldLease lease, Duration timeout);
  void return_later(const Id& file, const HeldLease& lease);
  Task<void> keep_returning(Id file, HeldLease lease);

  Env& env_;
  ClientSession& session_;
  RemoteMetadataClient& files_;
  const Recalled recalled_;
  std::map<Id, HeldLease> leases_;     // by file; also those that are being acquired
  std::optional<net::Target> member_;  // has granted all leases that are not recalled
  std::uint64_t members_left_ = 0;     // identifies `member_`
  bool watching_ = false;              // `member_`
  std::size_t returning_ = 0;          // in the background
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
