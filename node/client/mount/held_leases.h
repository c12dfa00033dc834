// The write leases of a client session: acquires and returns them, and learns of their recalls (docs/design/leases.md).
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "node/client/remote/client_session.h"
#include "node/model/protocol/client_lease_messages.h"

namespace vnetfs::node {

class HeldLeases {
 public:
  // Told, perhaps several times, that the lease of this file or directory is to be returned: another client needs the
  // file, or recalls cannot be received any more. It may still be being acquired.
  using Recalled = std::function<void(const Id& file)>;
  // The arguments must outlive it.
  HeldLeases(Env& env, ClientSession& session, RemoteMetadataClient& files, Recalled recalled);
  // The remaining leases end with the session.
  Task<void> stop() { return tasks_.stop(); }

  // For a file that the session keeps open, and has no lease on. Fails within seconds: then store changes at once.
  Task<Result<net::AcquireWriteLeaseResponse>> acquire(Id file, std::string handle);
  // The same for a directory.
  Task<Result<net::LeaseDirectoryResponse>> acquire_directory(Id directory, std::string handle);
  // A new directory has got a lease like that of its parent. Returns false if its recalls cannot be received.
  bool inherit(const Id& directory, const Id& parent);
  struct HeldLease {
    Id secret;  // of the session
    Id hold;
    std::uint64_t member = 0;  // identifies the one that passes its recalls on
    bool inherited = false;
  };
  // Until give_back() is called.
  const HeldLease& held(const Id& file) const { return leases_.at(file); }
  // Awaited when a member asks that the entries of all directories are stored. May be empty.
  std::function<Task<Status>()> store_directories;
  // Call it when the changes are stored. If this takes long, it continues in the background.
  Task<void> give_back(Id file);
  // The next leases may come from another member, and belong to another session.
  void recall_all();

 private:
  // Sets the session and the hold of the request.
  template <class Method>
  Task<Result<typename Method::Response>> ask(Id file, typename Method::Request request);
  void pass_on(const net::LeasedFile& recall, const Id& secret);
  Task<void> confirm_stored(HeldLease recall);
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
  std::size_t inherited_ = 0;
  std::size_t returning_ = 0;  // in the background
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
