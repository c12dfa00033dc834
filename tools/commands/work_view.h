// The progress of repair and rebalancing, as JSON and as one line of text.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

#include "net/messages/repair.h"
#include "net/messages/status.h"

namespace vnetfs {

// active, paused, done, left, bytes_done, bytes_left, rate_bytes, eta_s (null if unknown), waits.
nlohmann::json work_json(const net::WorkReport& work);
std::string work_text(const net::WorkReport& work);

}  // namespace vnetfs
