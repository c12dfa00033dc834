#include "base/real/system_error.h"

#include <algorithm>
#include <cerrno>
#include <system_error>

namespace vnetfs {

Code code_of_errno(int number) {
  auto is = [number](std::initializer_list<int> numbers) { return std::ranges::count(numbers, number) > 0; };
  if (is({ENOSPC, EDQUOT})) return Code::no_space;
  if (is({ENOENT})) return Code::not_found;
  if (is({EEXIST})) return Code::exists;
  if (is({ENOTEMPTY})) return Code::not_empty;
  if (is({EISDIR})) return Code::is_directory;
  if (is({ENOTDIR})) return Code::not_directory;
  if (is({EACCES, EPERM})) return Code::permission_denied;
  if (is({ENAMETOOLONG, ELOOP})) return Code::invalid_path;
  if (is({EFBIG})) return Code::too_large;
  if (is({EINVAL})) return Code::invalid_argument;
  if (is({EOPNOTSUPP})) return Code::unsupported;
  if (is({EMFILE, ENFILE, ENOBUFS, ENOMEM})) return Code::busy;
  if (is({EADDRINUSE})) return Code::in_use;
  if (is({ECONNREFUSED, EHOSTUNREACH, EHOSTDOWN, ENETUNREACH, ENETDOWN, EADDRNOTAVAIL, ETIMEDOUT}))
    return Code::unreachable;
  if (is({ECONNRESET, ECONNABORTED, EPIPE, ENOTCONN, EBADF})) return Code::closed;
  if (is({ECANCELED})) return Code::cancelled;
  return Code::io_error;
}

Code code_of_file_errno(int number) {
  const Code code = code_of_errno(number);
  const bool of_sockets =
      code == Code::unreachable || code == Code::closed || code == Code::in_use || code == Code::cancelled;
  return of_sockets ? Code::io_error : code;
}

namespace {
std::string explain(int number, std::string_view action, std::string_view object) {
  std::string text = "cannot " + std::string(action);
  if (!object.empty()) text.append(" ").append(object);
  text.append(": ").append(std::generic_category().message(number));
  return text;
}
}  // namespace

Error system_error(int number, std::string_view action, std::string_view object) {
  return Error(code_of_errno(number), explain(number, action, object));
}

Error file_error(int number, std::string_view action, std::string_view object) {
  return Error(code_of_file_errno(number), explain(number, action, object));
}

}  // namespace vnetfs
