// How reads and changes of a file observe its write lease (docs/design/leases.md).
#pragma once

#include <optional>

#include "dht/records.h"
#include "node/model/protocol/change.h"
#include "node/model/schema/write_lease.h"

namespace vnetfs::node {

class LeaseGuard {
 public:
  virtual ~LeaseGuard() = default;
  // Asks the holder to return the lease, and revokes it if it does not.
  virtual void recall(const Id& file, const WriteLease& lease) = 0;
  // Also waits until this lease has ended. `busy` if it has not by that time.
  virtual Task<Status> await_end(Id file, WriteLease lease, Instant until) = 0;
};

// A read on behalf of a client, which must include the changes that another client has buffered.
struct LeaseReader {
  explicit LeaseReader(std::optional<Id> own = std::nullopt) : hold(own) {}
  // A listing waits only briefly for buffered changes, so that a client that has died does not block a whole directory.
  static LeaseReader for_listing(Instant now, Duration timeout);

  std::optional<Id> hold;           // of the client's own lease, which is not recalled
  std::optional<Instant> gives_up;  // from then on, what is stored will do
};

// The error of a request that must be repeated when the lease has ended.
Error file_is_leased();

struct LoadedInode;
// The record of an inode that has one, with its lease. `stale` if it does not exist.
Task<Result<LoadedInode>> load_own_inode(dht::Records& records, Id file, Duration timeout);

// For a change that requires the version of `loaded`: fails, and recalls the lease, if it belongs to another client. It
// must not wait: the holder's changes may be queued behind this one.
Status check_lease(LeaseGuard* guard, const LoadedInode& loaded, const Precondition& only_if);

// Removes the file's lease if it belongs to this session and, if one is given, has this hold.
Task<Status> end_write_lease(dht::Records& records, Id file, Id session, std::optional<Id> hold, Duration timeout);
// The same for its holder, which will not repeat a batch of entries any more.
Task<Status> return_write_lease(dht::Records& records, Id file, Id session, Id hold, Duration timeout);

}  // namespace vnetfs::node
