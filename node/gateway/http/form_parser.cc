#include "node/gateway/http/form_parser.h"

#include <algorithm>

#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kBoundaryMax = 70;

Error bad_form(const std::string& why) { return Error(Code::bad_message, "the form is malformed: " + why); }

// The parameter of a header such as `form-data; name="a;b"`. Browsers encode quotes in values with percent signs.
std::optional<std::string> header_parameter(std::string_view header, std::string_view name) {
  for (std::size_t at = header.find(';'); at != std::string_view::npos; at = header.find(';')) {
    const std::size_t equals = header.find('=', at);
    if (equals == std::string_view::npos) break;
    const bool wanted = lower_case(trimmed(header.substr(at + 1, equals - at - 1))) == name;
    header.remove_prefix(equals + 1);
    const bool quoted = header.starts_with('"');
    header.remove_prefix(quoted ? 1 : 0);
    const std::size_t end = std::min(header.find(quoted ? '"' : ';'), header.size());
    if (wanted) return std::string(header.substr(0, end));
    header.remove_prefix(end);
  }
  return std::nullopt;
}

std::string_view disposition_in(std::string_view headers) {
  for (std::string_view line : split_at(headers, '\n'))
    if (lower_case(line).starts_with("content-disposition:")) return line.substr(0, line.find('\r'));
  return std::string_view();
}

}  // namespace

std::optional<std::string> form_boundary(std::string_view type) {
  if (!lower_case(type).starts_with("multipart/form-data")) return std::nullopt;
  auto boundary = header_parameter(type, "boundary");
  return boundary && !boundary->empty() && boundary->size() <= kBoundaryMax ? boundary : std::nullopt;
}

Result<std::size_t> FormParser::parse_field(std::string_view text) {
  if (state_ == State::begin) {
    const std::string_view first = std::string_view(delimiter_).substr(2);
    const std::size_t at = text.find(first);
    if (at == std::string_view::npos) return std::size_t(0);
    state_ = State::fields;
    return at + first.size();
  }
  if (text.starts_with("--")) return bad_form("it has no field \"file\"");
  const std::size_t blank = text.find("\r\n\r\n");
  if (blank == std::string_view::npos) return std::size_t(0);
  const std::string_view disposition = disposition_in(text.substr(0, blank));
  const std::string name = lower_case(header_parameter(disposition, "name").value_or(""));
  if (name.empty()) return bad_form("a field has no name");
  const std::size_t begin = blank + 4;
  if (name == "file") {
    file_name_ = header_parameter(disposition, "filename").value_or("");
    file_name_.erase(0, file_name_.find_last_of("/\\") + 1);
    state_ = State::file;
    return begin;
  }
  const std::size_t end = text.find(delimiter_, begin);
  if (end == std::string_view::npos) return std::size_t(0);
  // A policy could be checked with one value, and the other one used.
  if (std::ranges::count(fields_, name, &HttpField::name) > 0) return bad_form("it has the field " + name + " twice");
  fields_.push_back(HttpField{name, std::string(text.substr(begin, end - begin))});
  return end + delimiter_.size();
}

Result<FormParser::Step> FormParser::parse(ByteView input) {
  const std::string_view text = as_text(input);
  Step step;
  if (!has_fields()) {
    const std::size_t free_space = kFormFieldsMax - used_;
    ASSIGN_OR_RETURN(step.used, parse_field(text.substr(0, free_space)));
    if (step.used == 0 && text.size() >= free_space)
      return Error(Code::too_large, "the fields of the form are too long");
    used_ += step.used;
  } else if (!ended()) {
    const std::size_t end = text.find(delimiter_);
    // The last bytes may be the beginning of the delimiter.
    const std::size_t certain = text.size() - std::min(text.size(), delimiter_.size() - 1);
    step.data = input.first(std::min(end, certain));
    step.used = step.data.size();
    if (end != std::string_view::npos) {
      state_ = State::ended;
      step.used += delimiter_.size();
    }
  }
  return step;
}

}  // namespace vnetfs::gateway
