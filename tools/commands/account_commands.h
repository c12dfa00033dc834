// What the commands for users, groups and tenants share.
#pragma once

#include "net/messages/access.h"
#include "node/client/health/doctor.h"
#include "tools/remote/remote.h"

namespace vnetfs {

Task<Result<std::vector<net::AccountReport>>> list_accounts(remote::Remote& at, net::AccountKind kind);
Task<Result<net::AccountReport>> find_account(remote::Remote& at, net::AccountKind kind, std::string name);
Result<net::AccountChange> account_change_in(const cli::Invocation& invocation);
// Adds a hint.
Error explain_account(net::AccountKind kind, Error error, cli::Output& out);

// Tenants whose tree is missing or nearly full. Nothing unless the caller administers them.
Task<Result<std::vector<node::Finding>>> diagnose_tenants(remote::Remote& at);
// They are among account_commands().
std::vector<cli::Command> tenant_commands();

}  // namespace vnetfs
