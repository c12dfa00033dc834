// Converts errno to an Error.
#pragma once

#include <string_view>

#include "base/error.h"

namespace vnetfs {

Code code_of_errno(int number);
// "cannot open /a/b: No such file or directory", with the matching code.
Error system_error(int number, std::string_view action, std::string_view object = {});

// The same for files. Network and FUSE file systems report a lost connection with the errors of sockets; it is an
// `io_error` like that of any other disk, since `closed` and `cancelled` mean an orderly shutdown.
Code code_of_file_errno(int number);
Error file_error(int number, std::string_view action, std::string_view object = {});

}  // namespace vnetfs
