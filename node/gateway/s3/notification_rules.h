// The notification configuration of a bucket in XML.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "net/messages/notifications.h"

namespace vnetfs::gateway {

// `bad_message` if it is malformed, `invalid_argument` if a rule is not possible. The nodes check events and targets.
Result<std::vector<net::NotificationRule>> read_notification_rules(std::string_view xml);
std::string notification_xml(const std::vector<net::NotificationRule>& rules);

}  // namespace vnetfs::gateway
