// The write leases of a client session, and their recalls (docs/design/write-leases.md).
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "node/client/remote/client_session.h"
#include "node/model/protocol/client_lease_messages.h"

namespace vnetfs::node {

// Without a lease by then, changes are stored at once.
inline constexpr Duration kLeaseRequestTimeout = seconds(3);

class HeldLeases {
 public:
  // Told, perhaps several times, that the lease of this file or directory is to be returned: another client needs the
  // file, or recalls cannot be received any more. It may still be being acquired.
  using Recalled = std::function<void(const Id& file)>;
  // The arguments must outlive it.
  HeldLeases(Env& env, ClientSession& session, RemoteMetadataClient& files, Recalled recalled);
  // The remaining leases end with the session.
  Task<void> stop() { return tasks_.stop(); }

  // Returns a lease for a change to take, and waits for its recalls until forget(). For a file that does not exist yet,
  // any unique id will do. `hold` is random.
  Task<Result<WriteLease>> prepare(Id file, Id hold);
  void forget(const Id& file) { leases_.erase(file); }
  // A new file or directory has got a lease like that which is held under `other`.
  void inherit(const Id& file, const Id& other) { leases_.emplace(file, held(other)); }
  // False if it was recalled before its id was known, or if its recalls cannot be received.
  bool is_heard(const Id& file);
  struct HeldLease {
    WriteLease lease;          // with the secret of the session
    std::uint64_t member = 0;  // identifies the one that passes its recalls on
  };
  bool contains(const Id& file) const { return leases_.contains(file); }
  const HeldLease& held(const Id& file) const { return leases_.at(file); }

  // Both set the session of the request. The latter returns a further page.
  Task<Result<net::LeaseDirectoryResponse>> acquire_directory(Id directory, net::LeaseDirectoryRequest request);
  Task<Result<net::LeaseDirectoryResponse>> list_directory(Id directory, net::LeaseDirectoryRequest request);
  // Call it when the entries are stored. If this takes long, it continues in the background.
  Task<void> return_directory(Id directory);
  // Awaited when a member asks that the entries of all directories are stored. May be empty.
  std::function<Task<Status>()> store_directories;

  // The next leases may name another member, and belong to another session.
  void recall_all();

 private:
  void pass_on(const net::LeasedFile& recall, const Id& secret);
  Task<void> confirm_stored(net::ReturnWriteLeaseRequest recall);
  Task<void> watch(net::Target member, Id secret, std::uint64_t number);
  Task<Status> send_return(net::ReturnWriteLeaseRequest request, Duration timeout);
  void return_later(net::ReturnWriteLeaseRequest request);
  Task<void> keep_returning(net::ReturnWriteLeaseRequest request);

  Env& env_;
  ClientSession& session_;
  RemoteMetadataClient& files_;
  const Recalled recalled_;
  std::map<Id, HeldLease> leases_;     // by file; also those that are being acquired
  std::set<Id> early_;                 // files that were recalled before their ids were known here
  std::optional<net::Target> member_;  // is watched, and named by all leases that are not recalled
  NodeId member_id_;
  std::uint64_t members_left_ = 0;  // identifies `member_`
  std::size_t returning_ = 0;       // in the background
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
