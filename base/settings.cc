#include "base/settings.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <functional>
#include <nlohmann/json.hpp>
#include <set>

#include "base/suggest.h"
#include "base/units.h"

namespace vnetfs {

namespace {
Error wrong_setting(std::string_view name, std::string_view why) {
  return Error(Code::bad_config, "setting \"" + std::string(name) + "\": " + std::string(why));
}

std::string range_text(const std::string& value, const std::string& least, const std::string& most) {
  return value + " is out of range: use a value from " + least + " to " + most;
}

template <class T>
Settings::Check quantity_parser(T& value, T least, T most, Result<T> (*parse)(std::string_view),
                                std::string (*format)(T)) {
  return [=, &value](const std::string& given) -> Status {
    ASSIGN_OR_RETURN(T parsed, parse(given));
    if (parsed < least || parsed > most) return Error(Code::bad_config, range_text(given, format(least), format(most)));
    value = parsed;
    return Status();
  };
}

// The parser's message without its error number.
std::string json_complaint(const std::string& what) {
  std::size_t end = what.find("] ");
  return end == std::string::npos ? what : what.substr(end + 2);
}
}  // namespace

void Settings::add(Setting setting) {
  CHECK_MSG(find(setting.name) == nullptr, setting.name + " is declared twice");
  settings_.push_back(std::move(setting));
}

void Settings::text(std::string name, std::string& value, std::string help, Check check) {
  auto parse = [&value, check = std::move(check)](const std::string& given) mutable -> Status {
    if (check) RETURN_IF_ERROR(check(given));
    value = given;
    return Status();
  };
  add({std::move(name), "TEXT", value, std::move(help), Kind::text, std::move(parse)});
}

void Settings::path(std::string name, std::string& value, std::string value_name, std::string help) {
  text(std::move(name), value, std::move(help));
  settings_.back().value_name = std::move(value_name);
}

void Settings::list(std::string name, List& value, std::string value_name, std::string help) {
  auto parse = [&value](const std::string& given) {
    value.values.push_back(given);
    value.is_list = value.values.size() > 1;
    return Status();
  };
  add({std::move(name), std::move(value_name), "", std::move(help), Kind::text, std::move(parse)});
  settings_.back().list = &value;
}

void Settings::flag(std::string name, bool& value, std::string help) {
  auto parse = [&value](const std::string& given) -> Status {
    if (given != "true" && given != "false") return Error(Code::bad_config, "\"" + given + "\" is not true or false");
    value = given == "true";
    return Status();
  };
  add({std::move(name), "", value ? "true" : "", std::move(help), Kind::flag, std::move(parse)});
}

void Settings::add_number(std::string name, std::int64_t initial, std::int64_t least, std::int64_t most,
                          std::string help, std::move_only_function<void(std::int64_t)> store) {
  auto parse = [least, most, store = std::move(store)](const std::string& given) mutable -> Status {
    std::int64_t number = 0;
    auto [end, failure] = std::from_chars(given.data(), given.data() + given.size(), number);
    if (failure != std::errc() || end != given.data() + given.size())
      return Error(Code::bad_config, "\"" + given + "\" is not a whole number");
    if (number < least || number > most)
      return Error(Code::bad_config, range_text(given, std::to_string(least), std::to_string(most)));
    store(number);
    return Status();
  };
  add({std::move(name), "NUMBER", std::to_string(initial), std::move(help), Kind::number, std::move(parse)});
}

void Settings::duration(std::string name, Duration& value, Duration least, Duration most, std::string help) {
  add({std::move(name), "DURATION", format_duration(value), std::move(help), Kind::quantity,
       quantity_parser(value, least, most, parse_duration, format_duration)});
}

void Settings::size(std::string name, std::uint64_t& value, std::uint64_t least, std::uint64_t most, std::string help) {
  add({std::move(name), "SIZE", format_size(value), std::move(help), Kind::quantity,
       quantity_parser(value, least, most, parse_size, format_size)});
}

void Settings::address(std::string name, Address& value, std::string help) {
  std::string initial = value.host.empty() ? "" : value.to_string();
  auto parse = [&value](const std::string& given) -> Status {
    const bool only_port = given.rfind(':') == 0;
    ASSIGN_OR_RETURN(value, Address::parse(only_port ? "0.0.0.0" + given : given));
    return Status();
  };
  add({std::move(name), "HOST:PORT", std::move(initial), std::move(help), Kind::text, std::move(parse)});
}

void Settings::add_choice(std::string name, std::vector<std::string> words, std::size_t initial, std::string help,
                          std::move_only_function<void(std::size_t)> store) {
  std::string listed;
  for (const std::string& word : words) listed.append(listed.empty() ? "" : "|").append(word);
  auto parse = [words, listed, store = std::move(store)](const std::string& given) mutable -> Status {
    auto found = std::ranges::find(words, given);
    if (found != words.end()) {
      store(static_cast<std::size_t>(found - words.begin()));
      return Status();
    }
    auto meant = suggest(given, words);
    std::string hint = meant ? " (did you mean \"" + *meant + "\"?)" : "";
    return Error(Code::bad_config, "\"" + given + "\" is not one of " + listed + hint);
  };
  add({std::move(name), listed, words[initial], std::move(help), Kind::choice, std::move(parse)});
}

Settings::Setting* Settings::find(std::string_view name) {
  auto found = std::ranges::find(settings_, name, &Setting::name);
  return found == settings_.end() ? nullptr : &*found;
}

Error Settings::unknown(std::string_view name, std::string_view dashes) const {
  std::vector<std::string> names;
  for (const Setting& setting : settings_) names.push_back(setting.name);
  std::string text = dashes.empty() ? "unknown setting \"" : "unknown option \"";
  text.append(dashes).append(name).append("\"");
  if (auto meant = suggest(name, names)) text.append(" (did you mean \"").append(dashes).append(*meant).append("\"?)");
  return Error(Code::bad_config, std::move(text));
}

Status Settings::set(Setting& setting, const std::string& value, Origin origin) {
  if (setting.list && setting.origin != origin) *setting.list = List();
  Status parsed = setting.parse(value);
  if (!parsed.ok()) return wrong_setting(setting.name, parsed.error().message());
  setting.origin = origin;
  setting.value = value;
  return Status();
}

Status Settings::read_json(std::string_view json, std::string_view source) {
  using Json = nlohmann::json;
  std::set<std::string> seen;
  std::string twice;
  auto note_key = [&](int depth, Json::parse_event_t event, Json& parsed) {
    if (event == Json::parse_event_t::key && depth == 1 && !seen.insert(parsed.get<std::string>()).second)
      twice = parsed.get<std::string>();
    return true;
  };
  Json object;
  try {
    object = Json::parse(json, note_key);
  } catch (const Json::exception& failure) {
    return Error(Code::bad_config, std::string(source) + ": " + json_complaint(failure.what()));
  }
  if (!object.is_object())
    return Error(Code::bad_config, std::string(source) + ": the file must contain one JSON object, {…}");
  if (!twice.empty()) return wrong_setting(twice, "it is set twice").with_context(source);
  for (const auto& [name, value] : object.items()) {
    Setting* setting = find(name);
    if (setting == nullptr) return unknown(name, "").with_context(source);
    if (setting->list && value.is_array() && std::all_of(value.begin(), value.end(), std::mem_fn(&Json::is_string))) {
      if (setting->origin > Origin::file) continue;
      *setting->list = List{value.get<std::vector<std::string>>(), true};
      setting->origin = Origin::file;
      continue;
    }
    const char* wanted = nullptr;
    if (setting->kind == Kind::choice && !value.is_string() && !value.is_number()) wanted = "text in quotes";
    if (setting->kind == Kind::flag && !value.is_boolean()) wanted = "true or false";
    if (setting->kind == Kind::text && !value.is_string()) wanted = "text in quotes";
    if (setting->kind == Kind::number && !value.is_number_integer()) wanted = "a whole number";
    if (setting->kind == Kind::quantity && !value.is_string() && !value.is_number())
      wanted = "a number or text with a unit";
    if (wanted != nullptr) return wrong_setting(name, std::string("it must be ") + wanted).with_context(source);
    if (setting->origin > Origin::file) continue;
    Status done = set(*setting, value.is_string() ? value.get<std::string>() : value.dump(), Origin::file);
    if (!done.ok()) return std::move(done).error().with_context(source);
  }
  return Status();
}

Result<std::vector<std::string>> Settings::read_arguments(std::span<const std::string> arguments) {
  std::vector<std::string> rest;
  std::set<std::string_view> seen;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    std::string_view argument = arguments[i];
    if (argument == "--") {
      rest.insert(rest.end(), arguments.begin() + static_cast<std::ptrdiff_t>(i) + 1, arguments.end());
      break;
    }
    if (!argument.starts_with("--")) {
      rest.emplace_back(argument);
      continue;
    }
    std::size_t equals = argument.find('=');
    bool has_value = equals != std::string_view::npos;
    std::string_view name = argument.substr(2, has_value ? equals - 2 : equals);
    Setting* setting = find(name);
    if (setting == nullptr) return unknown(name, "--");
    std::string value(has_value ? argument.substr(equals + 1) : "true");
    if (!has_value && setting->kind != Kind::flag) {
      if (i + 1 == arguments.size() || arguments[i + 1].starts_with("--"))
        return wrong_setting(name, "the value is missing, use --" + setting->name + " " + setting->value_name);
      value = arguments[++i];
    }
    if (!seen.insert(name).second && !setting->list && value != setting->value)
      return wrong_setting(name, "it is given twice, with different values");
    RETURN_IF_ERROR(set(*setting, value, Origin::command_line));
  }
  return rest;
}

Result<std::vector<std::string>> Settings::read_environment(const Variables& variables, std::string_view prefix) {
  std::vector<std::string> others;
  for (const auto& [variable, text] : variables) {
    if (!variable.starts_with(prefix) || text.empty()) continue;
    std::string name = variable.substr(prefix.size());
    for (char& c : name) c = c == '_' ? '-' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    Setting* setting = find(name);
    if (setting == nullptr) others.push_back(variable);
    if (setting == nullptr || setting->origin > Origin::environment) continue;
    for (std::size_t begin = 0, end = 0; begin < text.size(); begin = end + 1) {
      end = setting->list ? std::min(text.find(';', begin), text.size()) : text.size();
      std::string value = text.substr(begin, end - begin);
      if (setting->kind == Kind::flag && (value == "1" || value == "0")) value = value == "1" ? "true" : "false";
      Status done = set(*setting, value, Origin::environment);
      if (!done.ok()) return std::move(done).error().with_context(variable);
    }
  }
  return others;
}

bool Settings::given(std::string_view name) const {
  auto found = std::ranges::find(settings_, name, &Setting::name);
  CHECK_MSG(found != settings_.end(), std::string(name) + " is not declared");
  return found->origin != Origin::initial;
}

std::string Settings::arguments_as_json() const {
  nlohmann::json object = nlohmann::json::object();
  for (const Setting& setting : settings_) {
    if (setting.origin != Origin::command_line) continue;
    nlohmann::json& value = object[setting.name] = setting.value;
    if (setting.list) value = setting.list->values;
    if (setting.kind == Kind::flag) value = setting.value == "true";
    if (setting.kind == Kind::number) value = std::stoll(setting.value);
  }
  return object.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string Settings::help() const {
  constexpr std::size_t kColumn = 38;
  std::string text;
  for (const Setting& setting : settings_) {
    std::string line = "  --" + setting.name;
    if (!setting.value_name.empty()) line.append(" ").append(setting.value_name);
    line.append(line.size() < kColumn ? kColumn - line.size() : 2, ' ').append(setting.help);
    if (!setting.initial.empty()) line.append(" (default: ").append(setting.initial).append(")");
    text.append(line).append("\n");
  }
  return text;
}

}  // namespace vnetfs
