// The credentials of an access key for S3 clients: its id, and a secret that is derived from the key but does not
// reveal it.
#pragma once

#include <string>

#include "net/messages/secret.h"

namespace vnetfs::node {

std::string s3_secret_of(const net::Secret& secret);

}  // namespace vnetfs::node
