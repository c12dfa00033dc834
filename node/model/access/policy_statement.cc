#include "node/model/access/policy_statement.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>

namespace vnetfs::node {

namespace {

constexpr unsigned kMappedBits = 96;

Applies certainly(bool value) { return value ? Applies::yes : Applies::no; }
Applies inverted_if(bool invert, Applies value) {
  return !invert || value == Applies::maybe ? value : certainly(value == Applies::no);
}

std::string without_tenant(const std::string& account) { return account.substr(account.find('/') + 1); }

// Nothing for keys that say nothing about the principal.
ConditionValues values_of_principal(std::string_view key, const KeyIdentity* who) {
  std::vector<std::string> values;
  const bool user = who && !who->user.empty();
  if (key == "aws:principaltype") {
    values.emplace_back(who ? "User" : "Anonymous");
  } else if (key == "aws:userid") {
    if (who) values.push_back(user ? without_tenant(who->user) : who->key);
  } else if (key == "aws:username") {
    if (user) values.push_back(without_tenant(who->user));
  } else if (key == "aws:principalarn") {
    if (who)
      values.push_back("arn:aws:iam::" + who->tenant +
                       (user ? ":user/" + without_tenant(who->user) : ":key/" + who->key));
  } else {
    return std::nullopt;
  }
  return values;
}

ConditionValues values_for(const std::string& key, const PolicyQuestion& question) {
  if (ConditionValues known = values_of_principal(key, question.who)) return known;
  if (question.request) return question.request(key);
  if (key == kSecureTransportKey && question.uses_tls)
    return std::vector<std::string>(1, *question.uses_tls ? "true" : "false");
  // Reading a directory is a listing with its prefix.
  if ((question.actions & kObjectActions) != 0 || (key != "s3:prefix" && key != "s3:delimiter")) return std::nullopt;
  return std::vector<std::string>(1, std::string(key == "s3:prefix" ? question.key : "/"));
}

Applies passes(PolicyCondition::Test test, const std::string& value, const std::string& wanted, bool open) {
  using Test = PolicyCondition::Test;
  if (test == Test::like) return match_wildcards(wanted, value, open);
  if (open) return Applies::maybe;
  if (test == Test::equal) return certainly(value == wanted);
  if (test == Test::equal_any_case)
    return certainly(value.size() == wanted.size() && ascii_lower(value) == ascii_lower(wanted));
  if (test == Test::address) {
    const auto host = IpNetwork::parse(value), network = IpNetwork::parse(wanted);
    return certainly(host && network && network->contains(*host));
  }
  const auto number = policy_number(value), limit = policy_number(wanted);
  if (!number || !limit) return Applies::no;
  if (*number < *limit) return certainly(test == Test::less || test == Test::at_most);
  if (*number > *limit) return certainly(test == Test::more || test == Test::at_least);
  return certainly(test != Test::less && test != Test::more);
}

// As with AWS, a network of more than /8, or /32 for IPv6, counts as everyone.
bool confines(const PolicyCondition& condition) {
  if (condition.negated || condition.if_absent) return false;
  if (condition.test == PolicyCondition::Test::equal)
    return condition.key != "aws:principaltype" && values_of_principal(condition.key, nullptr);
  auto narrow = [](const std::string& text) {
    const auto network = IpNetwork::parse(text);
    const bool of_ipv4 = network->address[0] == 0;
    return network->bits >= (of_ipv4 ? kMappedBits + 8 : 32);
  };
  return condition.test == PolicyCondition::Test::address && condition.key == "aws:sourceip" &&
         std::ranges::all_of(condition.values, narrow);
}

}  // namespace

std::string ascii_lower(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

std::optional<std::int64_t> policy_number(std::string_view text) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

Applies match_wildcards(std::string_view pattern, std::string_view text, bool open) {
  std::size_t at = 0, behind_star = 0, retry = 0;
  for (std::size_t next = 0; next < text.size();) {
    if (at < pattern.size() && pattern[at] == '*') {
      behind_star = ++at;
      retry = next;
      if (at == pattern.size()) return Applies::yes;
    } else if (at < pattern.size() && (pattern[at] == '?' || pattern[at] == text[next])) {
      ++next;
      // A question mark stands for a whole character of UTF-8.
      while (pattern[at] == '?' && next < text.size() && (text[next] & 0xc0) == 0x80) ++next;
      ++at;
    } else if (behind_star == 0) {
      return Applies::no;
    } else {
      at = behind_star;
      next = ++retry;
    }
  }
  const bool matches = pattern.find_first_not_of('*', at) == std::string_view::npos;
  return open && !(matches && pattern.ends_with('*')) ? Applies::maybe : certainly(matches);
}

std::optional<std::string> with_variables(std::string_view text, const KeyIdentity* who) {
  std::string replaced;
  for (std::size_t at = text.find("${"); at != text.npos; at = text.find("${")) {
    const std::size_t end = text.find('}', at);
    if (end == text.npos) return std::nullopt;
    const ConditionValues values = values_of_principal(ascii_lower(text.substr(at + 2, end - at - 2)), who);
    if (!values || values->empty()) return std::nullopt;
    replaced.append(text.substr(0, at)).append(values->front());
    text.remove_prefix(end + 1);
  }
  replaced.append(text);
  return replaced;
}

std::string_view directory_in_resource(std::string_view resource) {
  resource.remove_prefix(resource.find('/') + 1);
  return resource.substr(0, resource.rfind('/', resource.find_first_of("*?")) + 1);
}

std::optional<IpNetwork> IpNetwork::parse(const std::string& text) {
  const std::size_t slash = text.find('/');
  const bool ipv4 = !text.contains(':');
  IpNetwork network;
  const std::string host = (ipv4 ? "::ffff:" : "") + text.substr(0, slash);
  if (ipv4 && !host.contains('.')) return std::nullopt;
  if (inet_pton(AF_INET6, host.c_str(), network.address.data()) != 1) return std::nullopt;
  if (slash == std::string::npos) return network;
  const auto bits = policy_number(std::string_view(text).substr(slash + 1));
  if (!bits || *bits < 0 || *bits > (ipv4 ? 32 : 128)) return std::nullopt;
  network.bits = static_cast<unsigned>(*bits) + (ipv4 ? kMappedBits : 0);
  return network;
}

bool IpNetwork::contains(const IpNetwork& host) const {
  for (unsigned bit = 0; bit < bits; ++bit)
    if (((address[bit / 8] ^ host.address[bit / 8]) & (0x80 >> bit % 8)) != 0) return false;
  return true;
}

Applies PolicyCondition::holds(const PolicyQuestion& question) const {
  const ConditionValues given = values_for(key, question);
  if (!given) return Applies::maybe;
  if (test == Test::null) return certainly(std::ranges::count(values, given->empty() ? "true" : "false") > 0);
  if (given->empty()) return certainly(if_absent);
  Applies result = certainly(for_all);
  for (const std::string& value : *given) {
    Applies any = Applies::no;
    for (const std::string& text : values)
      if (const auto wanted = with_variables(text, question.who))
        any = std::max(any, passes(test, value, *wanted, question.open && key == "s3:prefix"));
    any = inverted_if(negated, any);
    result = for_all ? std::min(result, any) : std::max(result, any);
  }
  return result;
}

bool PolicyStatement::names(const KeyIdentity* who) const {
  auto is_caller = [who](std::string_view principal) {
    if (principal == "*" || !who) return principal == "*";
    const std::string_view name = principal.substr(principal.find('/') + 1);
    auto has_name = [name](std::string_view account) { return account.substr(account.find('/') + 1) == name; };
    if (principal.starts_with("user/")) return has_name(who->user);
    if (principal.starts_with("group/")) return std::ranges::any_of(who->groups, has_name);
    return principal == "root" || name == who->key;
  };
  return std::ranges::any_of(principals, is_caller) != not_principal;
}

Applies PolicyStatement::applies(const PolicyQuestion& question) const {
  if ((actions & question.actions) == 0 || !names(question.who)) return Applies::no;
  const bool object = (question.actions & kObjectActions) != 0;
  std::string resource(question.bucket);
  if (object) resource.append("/").append(question.key);
  Applies result = Applies::no;
  for (const std::string& text : resources)
    if (const auto pattern = with_variables(text, question.who))
      result = std::max(result, match_wildcards(*pattern, resource, object && question.open));
  result = inverted_if(not_resource, result);
  for (const PolicyCondition& condition : conditions)
    if (result != Applies::no) result = std::min(result, condition.holds(question));
  return result;
}

bool PolicyStatement::is_public() const { return allows_everyone() && std::ranges::none_of(conditions, confines); }

}  // namespace vnetfs::node
