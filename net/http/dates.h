// Times in the formats of HTTP and S3.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace vnetfs::http {

// Nanoseconds and seconds since 1970.
std::string http_date(std::int64_t ns);  // Tue, 22 Dec 2026 08:45:00 GMT
std::string iso_date(std::int64_t ns);
void append_iso_date(std::int64_t ns, std::string& to);  // 2026-12-22T08:45:00.000Z
std::string basic_date(std::int64_t ns);                 // 20261222T084500Z
std::string log_date(std::int64_t ns);                   // 22/Dec/2026:08:45:00 +0000
std::optional<std::int64_t> parse_http_date(std::string_view text);
std::optional<std::int64_t> parse_iso_date(std::string_view text);    // with or without a fraction of a second
std::optional<std::int64_t> parse_basic_date(std::string_view text);  // 20261222T084500Z

}  // namespace vnetfs::http
