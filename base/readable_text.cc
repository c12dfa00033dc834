#include "base/readable_text.h"

#include <array>
#include <cstdio>

namespace vnetfs {

namespace {
std::string with_decimals(double value, const char* unit) {
  std::array<char, 48> text{};
  std::snprintf(text.data(), text.size(), "%.1f%s", value, unit);
  return text.data();
}
}  // namespace

std::string human_size(std::uint64_t bytes) {
  constexpr std::array<const char*, 7> kUnits = {" B", " KiB", " MiB", " GiB", " TiB", " PiB", " EiB"};
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  // 1023.95 and more would be rounded to 1024.0.
  while (value >= 1023.95 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  return unit == 0 ? std::to_string(bytes) + kUnits[0] : with_decimals(value, kUnits[unit]);
}

std::string human_share(double share) { return with_decimals(100 * share, "%"); }

std::string human_age(std::uint64_t age_s) {
  struct Unit {
    std::uint64_t seconds;
    const char* name;
  };
  constexpr std::array<Unit, 4> kUnits = {Unit{86'400, "d"}, Unit{3'600, "h"}, Unit{60, "m"}, Unit{1, "s"}};
  for (std::size_t i = 0; i + 1 < kUnits.size(); ++i) {
    if (age_s < kUnits[i].seconds) continue;
    std::uint64_t rest = age_s % kUnits[i].seconds / kUnits[i + 1].seconds;
    std::string text = std::to_string(age_s / kUnits[i].seconds) + kUnits[i].name;
    return rest == 0 ? text : text + " " + std::to_string(rest) + kUnits[i + 1].name;
  }
  return std::to_string(age_s) + "s";
}

std::string printable(const std::string& name) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  for (char c : name) {
    auto byte = static_cast<unsigned char>(c);
    if (byte >= 32 && byte != 127 && c != '\\') {
      out += c;
    } else {
      out += "\\x";
      out += kDigits[byte >> 4];
      out += kDigits[byte & 15];
    }
  }
  return out;
}

}  // namespace vnetfs
