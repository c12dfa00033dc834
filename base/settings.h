// A program's settings: declared once, then read from a JSON file, the environment and the command line.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/network.h"
#include "base/result.h"
#include "base/time.h"

namespace vnetfs {

// Each declaration binds a variable, which must outlive the Settings; its value at that time is the default. Names are
// written like-this. Errors are `bad_config` and name the setting.
class Settings {
 public:
  using Check = std::move_only_function<Status(const std::string& value)>;

  void text(std::string name, std::string& value, std::string help, Check check = Check());
  // A text for which the help shows `value_name`: FILE or DIR.
  void path(std::string name, std::string& value, std::string value_name, std::string help);
  struct List {
    std::vector<std::string> values;
    bool is_list = false;  // repeated, or a JSON list of any length
  };
  // The only kind of setting that may be repeated. In a file it is a text or a list of texts.
  void list(std::string name, List& value, std::string value_name, std::string help);
  void flag(std::string name, bool& value, std::string help);
  template <class N>
  void number(std::string name, N& value, std::int64_t least, std::int64_t most, std::string help) {
    static_assert(std::is_integral_v<N> && !std::is_same_v<N, bool>);
    auto store = [&value](std::int64_t parsed) { value = static_cast<N>(parsed); };
    add_number(std::move(name), static_cast<std::int64_t>(value), least, most, std::move(help), store);
  }
  void duration(std::string name, Duration& value, Duration least, Duration most, std::string help);
  void size(std::string name, std::uint64_t& value, std::uint64_t least, std::uint64_t most, std::string help);
  void address(std::string name, Address& value, std::string help);
  template <class E>
  void choice(std::string name, E& value, std::vector<std::pair<std::string, E>> choices, std::string help) {
    std::vector<std::string> words;
    std::size_t chosen = 0;
    for (const auto& [word, meaning] : choices) {
      if (meaning == value) chosen = words.size();
      words.push_back(word);
    }
    auto store = [&value, choices](std::size_t index) { value = choices[index].second; };
    add_choice(std::move(name), std::move(words), chosen, std::move(help), store);
  }

  // The command line takes precedence over the environment, and that over a file, whichever is read first. Errors begin
  // with `source`, for example the path of the file.
  Status read_json(std::string_view json, std::string_view source);
  // Accepts --name value, --name=value, --flag and --flag=false. Returns all other arguments, and everything after
  // "--".
  Result<std::vector<std::string>> read_arguments(std::span<const std::string> arguments);
  // Reads log-level from `prefix` + "LOG_LEVEL". Empty variables count as unset, semicolons separate the values of a
  // list, and flags also accept 1 and 0. Returns the names of the variables with this prefix that are no setting.
  using Variables = std::map<std::string, std::string>;
  Result<std::vector<std::string>> read_environment(const Variables& variables, std::string_view prefix);

  // True if the setting was given in any of these ways.
  bool given(std::string_view name) const;
  // What the command line has set, as the content of a file.
  std::string arguments_as_json() const;
  // One line per setting, with its default.
  std::string help() const;

 private:
  enum class Kind : std::uint8_t { text, flag, number, quantity, choice };
  enum class Origin : std::uint8_t { initial, file, environment, command_line };
  struct Setting {
    std::string name, value_name, initial, help;
    Kind kind = Kind::text;
    Check parse;  // and store
    Origin origin = Origin::initial;
    std::string value{};  // as it was given
    List* list = nullptr;
  };

  void add(Setting setting);
  void add_number(std::string name, std::int64_t initial, std::int64_t least, std::int64_t most, std::string help,
                  std::move_only_function<void(std::int64_t)> store);
  void add_choice(std::string name, std::vector<std::string> words, std::size_t initial, std::string help,
                  std::move_only_function<void(std::size_t)> store);
  Setting* find(std::string_view name);
  Error unknown(std::string_view name, std::string_view dashes) const;
  static Status set(Setting& setting, const std::string& value, Origin origin);

  std::vector<Setting> settings_;
};

}  // namespace vnetfs
