#include "node/gateway/webdav/if_header.h"

#include <algorithm>

#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

namespace {

// Each can name another resource, whose locks must be found.
constexpr std::size_t kIfListsMax = 16;

Error bad_if(const char* what) { return Error(Code::bad_message, std::string("the header If is malformed: ") + what); }

void skip_spaces(std::string_view& text) { text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size())); }

// Takes what stands between the brackets at the front.
Result<std::string> take_enclosed(std::string_view& text, char end) {
  const std::size_t at = text.find(end);
  if (at == std::string_view::npos) return bad_if("a bracket is not closed");
  std::string inside(text.substr(1, at - 1));
  text.remove_prefix(at + 1);
  return inside;
}

Result<std::string> path_in(std::string url) {
  HttpRequest resource{.target = std::move(url)};
  if (!parse_target(resource).ok()) return bad_if("a resource is not an address on this server");
  return std::move(resource.path);
}

// "W/"abc"" and ""abc"" as the ETag without quotes.
std::string without_quotes(std::string etag) {
  if (etag.starts_with("W/")) etag.erase(0, 2);
  std::erase(etag, '"');
  return etag;
}

Result<IfList> take_list(std::string_view& text) {
  IfList list;
  text.remove_prefix(1);
  while (true) {
    skip_spaces(text);
    if (text.empty()) return bad_if("a list is not closed");
    if (text.front() == ')') break;
    IfCondition condition{.negated = text.size() > 3 && lower_case(text.substr(0, 3)) == "not"};
    if (condition.negated) text.remove_prefix(3);
    skip_spaces(text);
    condition.etag = text.starts_with('[');
    if (!condition.etag && !text.starts_with('<')) return bad_if("a condition is neither a token nor an ETag");
    ASSIGN_OR_RETURN(condition.value, take_enclosed(text, condition.etag ? ']' : '>'));
    if (condition.etag) condition.value = without_quotes(std::move(condition.value));
    list.conditions.push_back(std::move(condition));
  }
  text.remove_prefix(1);
  if (list.conditions.empty()) return bad_if("a list is empty");
  return list;
}

}  // namespace

std::set<std::string> IfHeader::tokens() const {
  std::set<std::string> found;
  for (const IfList& list : lists)
    for (const IfCondition& condition : list.conditions)
      if (!condition.etag) found.insert(condition.value);
  return found;
}

Result<IfHeader> parse_if(std::string_view header) {
  IfHeader parsed;
  std::string path;
  skip_spaces(header);
  while (!header.empty()) {
    if (header.front() == '<') {
      ASSIGN_OR_RETURN(std::string url, take_enclosed(header, '>'));
      ASSIGN_OR_RETURN(path, path_in(std::move(url)));
    } else if (header.front() == '(') {
      if (parsed.lists.size() == kIfListsMax) return bad_if("it has more than 16 lists");
      ASSIGN_OR_RETURN(IfList list, take_list(header));
      list.path = path;
      parsed.lists.push_back(std::move(list));
    } else {
      return bad_if("a list does not begin with a bracket");
    }
    skip_spaces(header);
  }
  return parsed;
}

}  // namespace vnetfs::gateway
