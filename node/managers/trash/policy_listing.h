// Lists the retention policies and the quotas of all directories, so that a backup needs no request for each.
#pragma once

#include "node/server/service/file_service.h"

namespace vnetfs::node {

// Message 256. `files` must outlive the dispatcher's use.
void serve_policy_listing(net::Dispatcher& dispatcher, FileService& files);

}  // namespace vnetfs::node
