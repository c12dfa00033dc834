#include "node/model/schema/storage_class.h"

#include <algorithm>
#include <tuple>

#include "base/units.h"
#include "net/messages/location.h"

namespace vnetfs::node {

ClassPolicy ClassPolicy::always(const std::string& storage_class) {
  ClassPolicy policy;
  if (!storage_class.empty()) policy.transitions.push_back({0, storage_class});
  return policy;
}

std::string ClassPolicy::at(std::int64_t age_s) const {
  std::string reached;
  for (const Transition& transition : transitions)
    if (transition.age_s <= age_s) reached = transition.storage_class;
  return reached;
}

std::optional<std::uint32_t> ClassPolicy::next(std::int64_t age_s) const {
  for (const Transition& transition : transitions)
    if (transition.age_s > age_s) return transition.age_s;
  return std::nullopt;
}

Status ClassPolicy::set_class(const std::string& text) {
  std::erase_if(transitions, [](const Transition& transition) { return transition.age_s == 0; });
  if (text != "any") transitions.insert(transitions.begin(), {0, text});
  return validate(*this);
}

Status ClassPolicy::set_after(std::string_view text) {
  std::erase_if(transitions, [](const Transition& transition) { return transition.age_s > 0; });
  if (text == "none") return Status();
  for (std::size_t from = 0; from <= text.size();) {
    const std::string_view one = text.substr(from, text.find(',', from) - from);
    from += one.size() + 1;
    const std::size_t colon = one.find(':');
    const Result<Duration> age = parse_duration(one.substr(0, colon));
    if (colon == one.npos || !age.ok() || *age < seconds(1) || *age / seconds(1) > UINT32_MAX)
      return Error(Code::bad_config, "invalid value '" + std::string(one) +
                                         "' for after: expected an age and a class, as in after=30d:hdd,180d:cold");
    transitions.push_back({static_cast<std::uint32_t>(*age / seconds(1)), std::string(one.substr(colon + 1))});
  }
  return validate(*this);
}

std::string ClassPolicy::after_text() const {
  std::string text;
  for (const auto& [age_s, name] : transitions)
    if (age_s > 0) text += (text.empty() ? "" : ",") + format_duration(seconds(age_s)) + ":" + name;
  return text.empty() ? "none" : text;
}

Status validate(const ClassPolicy& policy) {
  const std::vector<Transition>& all = policy.transitions;
  if (all.size() > kTransitionsMax)
    return Error(Code::bad_config, "class and after can name at most " + std::to_string(kTransitionsMax) + " classes");
  auto allowed = [](unsigned char c) { return c < 128 && (std::isalnum(c) || c == '.' || c == '_' || c == '-'); };
  for (std::size_t i = 0; i < all.size(); ++i) {
    const std::string& name = all[i].storage_class;
    if (name.empty() || name.size() > kClassNameMax || !std::ranges::all_of(name, allowed))
      return Error(Code::bad_config, "the name of a class or tier has 1 to " + std::to_string(kClassNameMax) +
                                         " letters, digits, '.', '_' and '-'");
    if (i > 0 && all[i].age_s <= all[i - 1].age_s) return Error(Code::bad_config, "the ages of after must increase");
  }
  return Status();
}

std::string class_of_s3(std::string_view name) {
  std::string lower(name.size() > kClassNameMax ? std::string_view() : name);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

std::string faster_class(const std::string& a, const std::string& b, const IsClass& has_disks) {
  if (a == b) return a;
  if (!has_disks(a)) return has_disks(b) ? b : std::string();
  auto order = [](const std::string& name) { return std::tuple(net::speed_rank(name), name == "hdd", name); };
  return has_disks(b) && order(b) < order(a) ? b : a;
}

}  // namespace vnetfs::node
