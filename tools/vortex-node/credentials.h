// Access keys and join tokens in the files of an encrypted machine.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "base/data_key.h"

namespace vnetfs {

// The spare token outlives the disks and their data keys, so the administrator's key encrypts it, if there is one.
Status save_spare_token(const std::string& path, const std::string& token, const UserKeys& keys);
// Empty if it cannot be read.
std::string read_spare_token(const std::string& path, const UserKeys& keys);

// `arguments` are those after "unseal".
Status run_unseal_command(const std::vector<std::string>& arguments, std::ostream& out);

}  // namespace vnetfs
