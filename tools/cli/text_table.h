// Text tables with aligned columns.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/readable_text.h"

namespace vnetfs {

// The width of a text on a terminal: one column per code point, none for control characters.
std::size_t text_width(std::string_view text);

class TextTable {
 public:
  // Columns with '>' before the title are aligned to the right.
  explicit TextTable(std::initializer_list<std::string_view> titles);

  // Takes one cell per column. Removes control characters.
  void row(std::vector<std::string> cells);
  // The headings and the rows, one line each. Empty without rows.
  std::string to_text() const;

 private:
  struct Column {
    std::string title;
    bool right;
    std::size_t width;
  };
  std::vector<Column> columns_;
  std::vector<std::vector<std::string>> rows_;
};

// A bar of `width` columns that is filled to `share`, from 0 to 1: "█████▌    ".
std::string bar(double share, std::size_t width);

}  // namespace vnetfs
