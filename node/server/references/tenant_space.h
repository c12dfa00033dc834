// What those who write for a tenant need to know about the limit of its footprint (node/server/tenants/space_guard.h).
#pragma once

#include <memory>

#include "base/id.h"
#include "base/result.h"
#include "base/task.h"
#include "node/model/access/rights.h"
#include "node/model/schema/path.h"
#include "node/model/schema/tenant_tag.h"

namespace vnetfs::node {

TenantTag tenant_tag(const KeyIdentity& client);
// `rights` may be null.
TenantTag tenant_tag(const net::AccessRights* rights);
// That of the tenant in whose tree the path would be.
TenantTag tenant_tag_at(const Path& path);

// What a tenant needs space for. As its space fills up, these are refused in this order.
enum class SpaceUse {
  chunk,
  records,
  history,        // of a change that stores nothing new: the record of its operation, and its events
  emergency,      // the events of a few changes of access
  removal,        // like `history`, and the record in the trash
  session,        // a client session, its open files and cancelled attempts, and locks within those that it has
  large_removal,  // of files whose size dwarfs the records of that: counted, but never refused
};

// This class limits nothing.
class TenantSpace {
 public:
  // Keep it until the write has ended. Null if no limit applies.
  using Reservation = std::shared_ptr<const void>;

  static TenantSpace& unlimited();
  virtual ~TenantSpace() = default;

  // These fail with Reason::tenant_overuse: `busy` while garbage may still make room, and else `no_space`.
  // SpaceUse::session gets `too_large` instead.
  virtual Task<Result<Reservation>> reserve(TenantTag tenant, std::uint64_t bytes, SpaceUse use = SpaceUse::records);
  // For a copy of a chunk on this node.
  virtual Task<Result<Reservation>> reserve_copy(TenantTag tenant, ChunkId chunk, std::uint64_t bytes);
  // The bytes that still fit. Nothing if that is unknown, or the limit is so far that garbage is left to lie.
  // `recent`: the figure may be some seconds old.
  virtual Task<std::optional<std::uint64_t>> scarce_room(std::string tenant, bool recent);
};

}  // namespace vnetfs::node
