#include "tools/cli/text_table.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "base/check.h"

namespace vnetfs {

namespace {
bool starts_character(char c) { return (static_cast<unsigned char>(c) & 0xC0) != 0x80; }
bool control(char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; }
}  // namespace

std::size_t text_width(std::string_view text) {
  return static_cast<std::size_t>(
      std::count_if(text.begin(), text.end(), [](char c) { return starts_character(c) && !control(c); }));
}

TextTable::TextTable(std::initializer_list<std::string_view> titles) {
  for (std::string_view title : titles) {
    const bool right = title.starts_with('>');
    title.remove_prefix(right ? 1 : 0);
    columns_.push_back({std::string(title), right, text_width(title)});
  }
}

void TextTable::row(std::vector<std::string> cells) {
  CHECK(cells.size() == columns_.size());
  for (std::size_t i = 0; i < cells.size(); ++i) {
    std::erase_if(cells[i], control);
    columns_[i].width = std::max(columns_[i].width, text_width(cells[i]));
  }
  rows_.push_back(std::move(cells));
}

std::string TextTable::to_text() const {
  if (rows_.empty()) return {};
  std::string text;
  auto line = [&](const auto& cell_of) {
    std::string whole;
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      const std::string& cell = cell_of(i);
      std::string fill(columns_[i].width - text_width(cell), ' ');
      if (i > 0) whole += "  ";
      whole += columns_[i].right ? fill + cell : cell + fill;
    }
    whole.erase(whole.find_last_not_of(' ') + 1);
    text += whole + "\n";
  };
  line([this](std::size_t i) -> const std::string& { return columns_[i].title; });
  for (const auto& cells : rows_) line([&cells](std::size_t i) -> const std::string& { return cells[i]; });
  return text;
}

std::string bar(double share, std::size_t width) {
  constexpr std::array<const char*, 8> kEighths = {"", "▏", "▎", "▍", "▌", "▋", "▊", "▉"};
  share = std::isfinite(share) ? std::clamp(share, 0.0, 1.0) : 0;
  auto eighths = static_cast<std::size_t>(std::lround(share * static_cast<double>(8 * width)));
  std::string text;
  for (std::size_t i = 0; i < eighths / 8; ++i) text += "█";
  text += kEighths[eighths % 8];
  text += std::string(width - (eighths + 7) / 8, ' ');
  return text;
}

}  // namespace vnetfs
