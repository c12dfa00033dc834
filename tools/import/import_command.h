// `vortex import`: copies a bucket of any S3 server into the cluster.
#pragma once

#include "tools/cli/command.h"

namespace vnetfs::importer {

cli::Command import_command();

}  // namespace vnetfs::importer
