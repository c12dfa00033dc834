#include "node/gateway/webhdfs/parameters.h"

#include <charconv>

#include "node/gateway/http/shared_names.h"
#include "node/model/schema/path.h"

namespace vnetfs::gateway::webhdfs {

namespace {

// These return false for an invalid value.
template <class Flag>
bool read_flag(const std::string& text, Flag& into) {
  const std::string word = lower_case(text);
  into = word == "true";
  return word == "true" || word == "false";
}

template <class Number>
bool read_digits(std::string_view text, int base, Number& into) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), into, base);
  return error == std::errc() && end == text.data() + text.size();
}

bool read_milliseconds(const std::string& text, std::optional<std::int64_t>& into_ns) {
  constexpr std::int64_t kMillisecond = 1'000'000;
  std::int64_t time = 0;
  if (!read_digits(text, 10, time) || time < -1 || time > INT64_MAX / kMillisecond) return false;
  if (time != -1) into_ns = time * kMillisecond;
  return true;
}

bool read_xattr_value(std::string_view text, ByteVector& into) {
  const std::string encoding = lower_case(text.substr(0, 2));
  into.clear();
  if (encoding == "0x") {
    for (std::size_t at = 2; at < text.size(); at += 2)
      if (!read_digits(text.substr(at, 2), 16, into.emplace_back())) return false;
    return text.size() % 2 == 0;
  }
  if (encoding == "0s") {
    const auto decoded = from_base64(text.substr(2));
    if (decoded) into = *decoded;
    return decoded.has_value();
  }
  if (text.size() >= 2 && text.front() == '"' && text.back() == '"') text = text.substr(1, text.size() - 2);
  into = to_vector(as_bytes(text));
  return true;
}

bool read_parameter(const std::string& name, const std::string& value, Parameters& into) {
  if (name == "data") return read_flag(value, into.data);
  if (name == "noredirect") return read_flag(value, into.noredirect);
  if (name == "overwrite") return read_flag(value, into.overwrite);
  if (name == "recursive") return read_flag(value, into.recursive);
  if (name == "createparent") return read_flag(value, into.createparent);
  if (name == "offset") return read_digits(value, 10, into.offset.emplace());
  if (name == "length") return read_digits(value, 10, into.length.emplace());
  if (name == "newlength") return read_digits(value, 10, into.newlength.emplace());
  if (name == "modificationtime") return read_milliseconds(value, into.modified_ns);
  if (name == "accesstime") return read_milliseconds(value, into.accessed_ns);
  if (name == "permission") return read_digits(value, 8, into.permission.emplace()) && *into.permission <= 01777;
  return name != "xattr.value" || read_xattr_value(value, into.xattr_value);
}

}  // namespace

Result<Parameters> Parameters::parse(const HttpFields& query) {
  Parameters parameters;
  for (const HttpField& field : query) {
    const std::string name = lower_case(field.name);
    if (!read_parameter(name, field.value, parameters))
      return Error(Code::invalid_argument, "invalid value for the parameter " + name + ": " + field.value);
    parameters.fields.push_back({name, field.value});
  }
  return parameters;
}

std::vector<std::string> Parameters::all(std::string_view name) const {
  std::vector<std::string> values;
  for (const HttpField& field : fields)
    if (field.name == name) values.push_back(field.value);
  return values;
}

std::string Parameters::text(std::string_view name) const {
  const std::vector<std::string> values = all(name);
  return values.empty() ? std::string() : values.back();
}

bool Parameters::lists(std::string_view name, std::string_view word) const {
  const std::string list = lower_case(text(name));
  for (const std::string_view one : split_at(list, ','))
    if (trimmed(one) == word) return true;
  return false;
}

Result<std::string> normalized(std::string_view path) {
  ASSIGN_OR_RETURN(const node::Path parsed, node::Path::parse(path));
  return parsed.to_string();
}

}  // namespace vnetfs::gateway::webhdfs
