// Signs in the people whom an identity provider has authenticated.
#pragma once

#include "node/server/admin/access_service.h"

namespace vnetfs::node {

class Namespace;

// Creates or updates the user and the home, and returns the key for the user's sessions.
Task<Result<net::AccessKey>> sign_in_person(Env& env, AccessService& accounts, Namespace& names, ProviderUser person);

}  // namespace vnetfs::node
