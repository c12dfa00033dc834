#include "net/http/dates.h"

#include <array>
#include <cstdio>
#include <ctime>

namespace vnetfs::http {

namespace {

constexpr std::int64_t kSecond = 1'000'000'000, kMillisecond = 1'000'000;

std::string formatted(std::int64_t ns, const char* format) {
  const std::time_t time = ns / kSecond;
  std::tm parts{};
  ::gmtime_r(&time, &parts);
  std::array<char, 64> text{};
  return std::string(text.data(), std::strftime(text.data(), text.size(), format, &parts));
}

std::optional<std::int64_t> parsed(std::string_view text, const char* format) {
  const std::string whole(text);
  std::tm parts{};
  const char* end = ::strptime(whole.c_str(), format, &parts);
  if (end == nullptr || *end != 0) return std::nullopt;
  return ::timegm(&parts);
}

}  // namespace

std::string http_date(std::int64_t ns) { return formatted(ns, "%a, %d %b %Y %H:%M:%S GMT"); }

std::string iso_date(std::int64_t ns) {
  std::string milliseconds = std::to_string(1000 + ns % kSecond / kMillisecond).substr(1);
  return formatted(ns, "%Y-%m-%dT%H:%M:%S.") + milliseconds + "Z";
}

std::string basic_date(std::int64_t ns) { return formatted(ns, "%Y%m%dT%H%M%SZ"); }

std::string log_date(std::int64_t ns) { return formatted(ns, "%d/%b/%Y:%H:%M:%S +0000"); }

std::optional<std::int64_t> parse_http_date(std::string_view text) { return parsed(text, "%a, %d %b %Y %H:%M:%S GMT"); }

std::optional<std::int64_t> parse_iso_date(std::string_view text) {
  std::string whole(text);
  if (const std::size_t dot = whole.find('.'); dot != std::string::npos)
    whole.erase(dot, whole.find_first_not_of("0123456789", dot + 1) - dot);
  return parsed(whole, "%Y-%m-%dT%H:%M:%SZ");
}

std::optional<std::int64_t> parse_basic_date(std::string_view text) { return parsed(text, "%Y%m%dT%H%M%SZ"); }

}  // namespace vnetfs::http
