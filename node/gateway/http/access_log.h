// Lines of the access log: the Combined Log Format of Apache and nginx, followed by the host and the duration.
#pragma once

#include <string>

#include "base/time.h"
#include "node/gateway/http/http_message.h"

namespace vnetfs::gateway {

struct AccessRecord {
  std::string peer;
  std::string user;  // id of the access key; empty without one
  std::int64_t begun_ns = 0;
  Duration duration{};
  unsigned status = 0;  // 0: the connection ended without a response
  std::uint64_t bytes_sent = 0;
};

// One line with its end, whatever the request contains. It has no passwords or signatures: of the query, only the
// values of known parameters are shown, and of the referrer nothing behind its path.
std::string access_log_line(const HttpRequest& request, const AccessRecord& record);

}  // namespace vnetfs::gateway
