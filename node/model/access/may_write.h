// The permission for requests about chunks and uploads.
#pragma once

#include <algorithm>

#include "net/channel.h"
#include "node/model/access/rights.h"

namespace vnetfs::node {

// `permission_denied` unless the sender may write somewhere. These requests name no path: it is checked when the upload
// is opened and committed.
inline Status check_may_write(const net::RequestContext& context) {
  if (context.peer->role == net::Role::member) return Status();
  const auto* rights = dynamic_cast<const Rights*>(context.peer->rights.get());
  auto permits = [](const AccessRule& rule) { return rule.grants(Permission::create); };
  if (!rights || std::ranges::none_of(rights->rules(), permits)) return Code::permission_denied;
  return Status();
}

}  // namespace vnetfs::node
