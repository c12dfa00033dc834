// The client or member that sent a request, and its permissions.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "node/model/access/rights.h"
#include "node/model/schema/inode.h"
#include "node/model/schema/path.h"
#include "node/server/namespace/lease_wait.h"
#include "node/server/references/tenant_space.h"

namespace vnetfs::node {

struct Caller {
  std::string name;  // for messages
  std::string key;   // id of its access key; empty for a member
  std::shared_ptr<const Rights> rights;
  // The owner of new files.
  std::uint32_t uid = 0, gid = 0;
  // The highest number of copies that it may require for files.
  std::uint32_t replicas_max = kReplicasMax;
  // The hold of its own write lease on the file that it reads.
  std::optional<Id> lease;
  LeaseWait lease_wait = LeaseWait::end;  // for the directories in which it looks names up
  std::uint64_t mirror_token = 0;         // as in its Change

  // A member acting on its own behalf, with all permissions.
  static Caller root();
  bool may(Permission permission, const Path& path) const;
  // With everything below it, of which a bucket policy may deny a part.
  bool may_all(Permission permission, const Path& path) const;
  // Fails if the caller may not list a directory that it may otherwise read.
  Status check_listing(const Path& directory) const;
  std::string share() const { return net::share_of(rights.get(), key); }
  LoopClient payer() const { return net::loop_client_of(rights.get(), key); }
  bool belongs_to_tenant() const { return rights && !rights->tenant().empty(); }
  TenantTag tenant() const { return tenant_tag(rights.get()); }
  bool has_same_rights_everywhere() const;
  // `permission_denied` when moving or linking `from` to `to` would let the caller read what it cannot read now: write
  // permission does not imply read permission.
  Status check_exposure(const Path& from, const Path& to) const;
  Status check_replicas(std::uint32_t replicas) const;
  // The error for a request that is not permitted; `action` is a verb: "read".
  Error denied(std::string_view action, const Path& path) const;
  Error cannot_manage(std::string_view action, const Path& path) const;
  // Sets the owner of a new file, unless the request names one. A user is the owner unless the attributes are complete.
  void own(Attributes& attributes) const;
  // Removes what would identify the content, unless the caller may read the path: the response to a change must not
  // tell what the file contains.
  void hide_content(const Path& path, Inode& inode) const;
  // Its access key as uploads and chunk records name it; zero for a member.
  Id key_hash() const;
  // Signs and verifies its file handles.
  Id handle_key() const;
};

}  // namespace vnetfs::node
