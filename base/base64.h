// Base64 with padding (RFC 4648).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"

namespace vnetfs {

std::string to_base64(ByteView bytes);
// Nothing if the text is malformed.
std::optional<ByteVector> from_base64(std::string_view text);

}  // namespace vnetfs
