// How reads and changes observe write leases (docs/design/write-leases.md).
#pragma once

#include <optional>

#include "dht/records.h"
#include "node/model/protocol/change.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/keys.h"
#include "node/server/namespace/lease_wait.h"

namespace vnetfs::node {

struct FoundLease {
  dht::Key record;  // that contains it: an entry, an inode, or the lease of a directory
  Id file;
  WriteLease lease;

  static FoundLease of_directory(const Id& directory, const WriteLease& lease) {
    return {key_of(directory, RecordKind::write_lease), directory, lease};
  }
};

class LeaseGuard {
 public:
  virtual ~LeaseGuard() = default;
  // Asks the holder to return the lease, and revokes it if it does not.
  virtual void recall(const FoundLease& found) = 0;
  // Recalls the lease, and waits until the record has lost it. `busy` if it has not by that time.
  Task<Status> await_end(FoundLease found, Instant until) { return await(std::move(found), until, LeaseWait::end); }
  virtual Task<Status> await(FoundLease found, Instant until, LeaseWait wait) = 0;
};

// A read on behalf of a client, which must include the changes that another client has buffered.
struct LeaseReader {
  explicit LeaseReader(std::optional<Id> own = std::nullopt) : hold(own) {}
  // A listing waits only briefly for buffered changes, so that a client that has died does not block a whole directory.
  static LeaseReader for_listing(Instant now, Duration timeout);

  std::optional<Id> hold;           // of the client's own lease, which is not recalled
  std::optional<Instant> gives_up;  // from then on, what is stored will do
  std::optional<Id> awaited;        // what is changed under another lease was changed after this read began
};

// The error of a request that must be repeated when the lease has ended.
Error file_is_leased();

struct LoadedInode;
// For a change that requires the version of `loaded`, and writes its inode. Takes or ends the lease in it as the change
// demands. Fails, and recalls the lease, if it belongs to another client. It must not wait: the holder's changes may be
// queued behind this one.
Status apply_lease(LeaseGuard* guard, LoadedInode& loaded, const Change& change);

// Nothing if the record is missing, or contains no lease.
Task<Result<std::optional<FoundLease>>> read_lease(dht::Records& records, dht::Key record, Duration timeout);

enum class LeaseUpdate { mark, end };
// Does nothing unless the record has a lease of this session and, if one is given, with this hold.
Task<Status> update_lease(dht::Records& records, dht::Key record, Id session, std::optional<Id> hold,
                          LeaseUpdate update, Duration timeout);
void erase_directory_lease(BatchPlan& plan, const Id& directory, const WriteLease& lease);
// Ends that of a directory for its holder, which will not repeat a batch of entries any more.
Task<Status> return_directory_lease(dht::Records& records, Id directory, Id session, Id hold, Duration timeout);

}  // namespace vnetfs::node
