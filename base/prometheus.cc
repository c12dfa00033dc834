#include "base/prometheus.h"

#include <array>
#include <charconv>
#include <cmath>
#include <limits>
#include <span>
#include <utility>

namespace vnetfs {

namespace {

constexpr std::array<std::uint64_t, 19> kDurationBounds = {
    10'000,      25'000,        50'000,        100'000,       250'000,       500'000,     1'000'000,
    2'500'000,   5'000'000,     10'000'000,    25'000'000,    50'000'000,    100'000'000, 250'000'000,
    500'000'000, 1'000'000'000, 2'500'000'000, 5'000'000'000, 10'000'000'000};
constexpr std::array<std::uint64_t, 11> kCountBounds = {1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024};

// Without an exponent, which is valid but hard to read.
std::string decimal(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  std::array<char, 400> digits{};  // no double needs more than 327 characters
  auto written = std::to_chars(digits.data(), digits.data() + digits.size(), value, std::chars_format::fixed);
  return std::string(digits.data(), written.ptr);
}

std::string escaped(std::string_view text, bool quoted) {
  std::string out;
  for (char c : text) {
    if (c == '\n') {
      out += "\\n";
      continue;
    }
    if (c == '\\' || (quoted && c == '"')) out += '\\';
    out += c;
  }
  return out;
}

void append_sample(std::string& text, const std::string& name, const Labels& labels, const std::string& value) {
  text += name;
  char before = '{';
  for (const auto& [label, content] : labels)
    text += std::exchange(before, ',') + label + "=\"" + escaped(content, true) + "\"";
  if (!labels.empty()) text += '}';
  text += " " + value + "\n";
}

void append_family(std::string& text, const std::string& name, const std::map<Labels, Counter>& series) {
  text += "# TYPE " + name + " counter\n";
  for (const auto& [labels, counter] : series) append_sample(text, name, labels, std::to_string(counter.value()));
}

void append_family(std::string& text, const std::string& name, const std::map<Labels, Gauge>& series) {
  text += "# TYPE " + name + " gauge\n";
  for (const auto& [labels, gauge] : series) append_sample(text, name, labels, decimal(gauge.value()));
}

void append_family(std::string& text, const std::string& name, const std::map<Labels, Histogram>& series) {
  text += "# TYPE " + name + " histogram\n";
  const bool durations = name.ends_with("_seconds");
  const double unit = durations ? 1e9 : 1;
  std::span<const std::uint64_t> bounds = kCountBounds;
  if (durations) bounds = kDurationBounds;
  for (const auto& [labels, histogram] : series) {
    Labels bucket = labels;
    bucket.emplace_back("le", "");
    for (std::uint64_t bound : bounds) {
      bucket.back().second = decimal(static_cast<double>(bound) / unit);
      append_sample(text, name + "_bucket", bucket, std::to_string(histogram.count_up_to(bound)));
    }
    // Histogram::count() may not include yet what a bucket above does, if a value is being recorded.
    const std::string count = std::to_string(histogram.count_up_to(std::numeric_limits<std::uint64_t>::max()));
    bucket.back().second = "+Inf";
    append_sample(text, name + "_bucket", bucket, count);
    append_sample(text, name + "_sum", labels, decimal(static_cast<double>(histogram.sum()) / unit));
    append_sample(text, name + "_count", labels, count);
  }
}

}  // namespace

std::string prometheus_text(const Metrics& metrics) {
  std::lock_guard lock(metrics.mutex_);
  std::string text;
  for (const auto& family : metrics.families_) {
    text += "# HELP " + family.first + " " + escaped(family.second.help, false) + "\n";
    std::visit([&](const auto& series) { append_family(text, family.first, series); }, family.second.series);
  }
  return text;
}

}  // namespace vnetfs
