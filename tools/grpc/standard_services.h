// Health and reflection, which need no key. Those of the library would take a thread for each stream, without a limit.
#pragma once

#include <functional>
#include <map>

#include "tools/grpc/call.h"

namespace vnetfs::rpc {

using PublicMethods = std::map<std::string, std::function<Task<Status>(Call&)>>;  // by their full names

PublicMethods standard_methods(std::function<bool()> ready);

}  // namespace vnetfs::rpc
