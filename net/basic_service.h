// The methods that every node serves.
#pragma once

#include "net/dispatcher.h"

namespace vnetfs::net {

// Echo and EchoBulk. The dispatcher must outlive the handlers.
void serve_basics(Dispatcher& dispatcher);

}  // namespace vnetfs::net
