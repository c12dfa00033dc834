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

// Most requests have several dates, and listings one for each key. strftime() is too slow for that.
struct CivilTime {
  explicit CivilTime(std::int64_t ns)
      : time(std::chrono::floor<std::chrono::milliseconds>(std::chrono::sys_days() + std::chrono::nanoseconds(ns))),
        day(std::chrono::floor<std::chrono::days>(time)) {}

  const std::chrono::sys_time<std::chrono::milliseconds> time;
  const std::chrono::sys_days day;
  const std::chrono::year_month_day date{day};
  const std::chrono::hh_mm_ss<std::chrono::milliseconds> of_day{time - day};
};

// Overwrites the zeros before `end`.
void write_before(char* end, std::int64_t number) {
  for (auto rest = static_cast<unsigned>(number); rest > 0; rest /= 10) *--end = static_cast<char>('0' + rest % 10);
}

void write_time_of_day(char* at, const CivilTime& time) {
  write_before(at + 2, time.of_day.hours().count());
  write_before(at + 5, time.of_day.minutes().count());
  write_before(at + 8, time.of_day.seconds().count());
}

}  // namespace

std::string http_date(std::int64_t ns) {
  constexpr std::string_view kDays = "SunMonTueWedThuFriSat", kMonths = "JanFebMarAprMayJunJulAugSepOctNovDec";
  const CivilTime time(ns);
  std::string text = "Day, 00 Mon 0000 00:00:00 GMT";
  kDays.copy(&text[0], 3, 3 * std::chrono::weekday(time.day).c_encoding());
  write_before(&text[7], unsigned(time.date.day()));
  kMonths.copy(&text[8], 3, 3 * (unsigned(time.date.month()) - 1));
  write_before(&text[16], int(time.date.year()));
  write_time_of_day(&text[17], time);
  return text;
}

void append_iso_date(std::int64_t ns, std::string& to) {
  const CivilTime time(ns);
  const std::size_t begin = to.size();
  char* text = &to.append("0000-00-00T00:00:00.000Z")[begin];
  write_before(text + 4, int(time.date.year()));
  write_before(text + 7, unsigned(time.date.month()));
  write_before(text + 10, unsigned(time.date.day()));
  write_time_of_day(text + 11, time);
  write_before(text + 23, time.of_day.subseconds().count());
}

std::string iso_date(std::int64_t ns) {
  std::string text;
  append_iso_date(ns, text);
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

// Each signed request has one.
std::optional<std::int64_t> parse_basic_date(std::string_view text) {
  if (text.size() != 16 || text[8] != 'T' || text[15] != 'Z') return std::nullopt;
  bool digits = true;
  auto number = [&digits, text](std::size_t at, std::size_t count) {
    unsigned value = 0;
    for (const char c : text.substr(at, count)) {
      digits = digits && c >= '0' && c <= '9';
      value = value * 10 + static_cast<unsigned>(c & 0xf);
    }
    return value;
  };
  const std::chrono::year_month_day date(std::chrono::year(static_cast<int>(number(0, 4))),
                                         std::chrono::month(number(4, 2)), std::chrono::day(number(6, 2)));
  const unsigned hour = number(9, 2), minute = number(11, 2), second = number(13, 2);
  if (!digits || !date.ok() || hour > 23 || minute > 59 || second > 60) return std::nullopt;
  const std::chrono::sys_seconds midnight = std::chrono::sys_days(date);
  return midnight.time_since_epoch().count() + (hour * 60 + minute) * 60 + second;
}

}  // namespace vnetfs::http
