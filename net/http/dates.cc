#include "net/http/dates.h"

#include <array>
#include <chrono>
#include <cstdio>
#include <ctime>

namespace vnetfs::http {

namespace {

constexpr std::int64_t kSecond = 1'000'000'000;

std::string formatted(std::int64_t ns, const char* format) {
  const std::time_t time = ns / kSecond;
  std::tm parts{};
  ::gmtime_r(&time, &parts);
  std::array<char, 64> text{};
  return std::string(text.data(), std::strftime(text.data(), text.size(), format, &parts));
}

std::optional<std::int64_t> parsed(std::string_view text, const char* format) {
  if (text.empty()) return std::nullopt;  // as most headers with dates are
  const std::string whole(text);
  std::tm parts{};
  const char* end = ::strptime(whole.c_str(), format, &parts);
  if (end == nullptr || *end != 0) return std::nullopt;
  return ::timegm(&parts);
}

}  // namespace

std::string http_date(std::int64_t ns) { return formatted(ns, "%a, %d %b %Y %H:%M:%S GMT"); }

// Listings have one for each key, for which strftime() is too slow.
std::string iso_date(std::int64_t ns) {
  using std::chrono::days, std::chrono::floor;
  const auto time = floor<std::chrono::milliseconds>(std::chrono::sys_days() + std::chrono::nanoseconds(ns));
  const std::chrono::year_month_day date(floor<days>(time));
  const std::chrono::hh_mm_ss of_day(time - floor<days>(time));
  std::string text = "0000-00-00T00:00:00.000Z";
  auto write_before = [&text](std::size_t end, std::int64_t number) {
    for (; number > 0; number /= 10) text[--end] = static_cast<char>('0' + number % 10);
  };
  write_before(4, int(date.year()));
  write_before(7, unsigned(date.month()));
  write_before(10, unsigned(date.day()));
  write_before(13, of_day.hours().count());
  write_before(16, of_day.minutes().count());
  write_before(19, of_day.seconds().count());
  write_before(23, of_day.subseconds().count());
  return text;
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
