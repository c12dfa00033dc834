// Lists, numbers and files as text.
#pragma once

#include <charconv>
#include <cstring>
#include <fstream>
#include <functional>
#include <iostream>
#include <optional>
#include <sstream>
#include <string>

#include "base/readable_text.h"
#include "base/result.h"

namespace vnetfs::cli {

using vnetfs::joined;

// Empty unless the whole text is a number that fits the type.
template <class Number>
std::optional<Number> number_in(std::string_view text, int base = 10) {
  Number number = 0;
  auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (failure != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

inline Error invalid_value(std::string_view flag, const std::string& text, const std::string& expected) {
  return Error(Code::invalid_argument,
               "invalid value '" + text + "' for " + std::string(flag) + ": expected " + expected);
}

// Reads a file with settings or a key. Fails with `bad_config`.
inline Result<std::string> read_text_file(const std::string& path) {
  std::ifstream file(path);
  if (!file) return Error(Code::bad_config, "cannot read " + path + ": " + std::strerror(errno));
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

// The first line of a file, or of the standard input for "-".
inline Result<std::string> read_secret_file(const std::string& path) {
  std::string text;
  if (path == "-") {
    std::getline(std::cin, text);
  } else {
    ASSIGN_OR_RETURN(text, read_text_file(path));
  }
  return text.substr(0, text.find_first_of("\r\n"));
}

}  // namespace vnetfs::cli
