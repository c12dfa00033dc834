// The OpenAPI description of the node: openapi.json, and a path for each command of the API, from its declaration.
#pragma once

#include <string>
#include <string_view>

#include "tools/console/command_api.h"

namespace vnetfs::console {

// `written`: the content of openapi.json. A schema there with the id of a command's operation describes its result.
std::string openapi_text(std::string_view written, const CommandApi& commands);

}  // namespace vnetfs::console
