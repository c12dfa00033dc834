// Targets of requests, and percent-encoding as AWS defines it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "net/http/http_message.h"

namespace vnetfs::http {

enum class Slashes { encode, keep };

// Encodes everything but letters, digits and "-._~".
std::string uri_encode(std::string_view text, Slashes slashes);
// Nothing if an escape sequence is invalid.
std::optional<std::string> uri_decode(std::string_view text);
// The same for a query, where a plus sign is a space.
std::optional<std::string> decode_parameter(std::string_view text);
// Adds the decoded parameters of a query. Fails with `bad_message`.
Status parse_query(std::string_view text, HttpFields& into);
// Sets the path and the query from the target. Fails with `bad_message`.
Status parse_target(HttpRequest& request);

// Nothing unless the text consists of decimal digits, and the number fits.
std::optional<std::uint64_t> parse_number(std::string_view text);
// The pieces between the separators; one for an empty text.
std::vector<std::string_view> split_at(std::string_view text, char separator);
// Removes the first of these pieces and its separator from the text, and returns the piece.
std::string_view take_until(std::string_view& text, char separator);
// Without spaces and tabs at both ends.
std::string_view trimmed(std::string_view text);

}  // namespace vnetfs::http
