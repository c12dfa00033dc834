#include "tools/remote/file_mode.h"

#include "tools/cli/text.h"

namespace vnetfs::remote {

namespace {

constexpr std::uint32_t kAll = 07777, kExecute = 0111;

Error invalid_mode(std::string_view text) {
  return Error(Code::invalid_argument,
               "invalid mode '" + std::string(text) + "': expected a number as in 644, or changes as in u+x,go-w");
}

// The bits of one class of users, with those that take effect through it: setuid, setgid, and the sticky bit.
std::uint32_t bits_of_class(char name) {
  switch (name) {
    case 'u':
      return 04700;
    case 'g':
      return 02070;
    case 'o':
      return 00007;
    case 'a':
      return kAll;
    default:
      return 0;
  }
}

std::uint32_t bits_of_permission(char name) {
  switch (name) {
    case 'r':
      return 0444;
    case 'w':
      return 0222;
    case 'x':
    case 'X':
      return kExecute;
    case 's':
      return 06000;
    case 't':
      return 01000;
    default:
      return 0;
  }
}

// The permissions of one class, for all classes.
std::uint32_t copied_bits(std::uint32_t mode, char from) {
  const unsigned shift = from == 'u' ? 6 : from == 'g' ? 3 : 0;
  return ((mode >> shift) & 7) * 0111;
}

}  // namespace

Status ModeChange::parse_clause(std::string_view clause, std::uint32_t umask, std::vector<Step>& steps) {
  std::size_t at = 0;
  std::uint32_t whose = 0;
  while (at < clause.size() && bits_of_class(clause[at]) != 0) whose |= bits_of_class(clause[at++]);
  if (whose == 0) whose = kAll & ~umask;
  if (at == clause.size()) return Code::invalid_argument;
  while (at < clause.size()) {
    Step& step = steps.emplace_back(Step{.operation = clause[at++], .whose = whose});
    if (step.operation != '+' && step.operation != '-' && step.operation != '=') return Code::invalid_argument;
    const bool copies = at < clause.size() && std::string_view("ugo").contains(clause[at]);
    if (copies) step.copied = clause[at++];
    for (; !copies && at < clause.size() && bits_of_permission(clause[at]) != 0; ++at) {
      if (clause[at] == 'X') {
        step.execute_kept = true;
      } else {
        step.bits |= bits_of_permission(clause[at]);
      }
    }
  }
  return Status();
}

Result<ModeChange> ModeChange::parse(std::string_view text, std::uint32_t umask) {
  ModeChange change;
  if (!text.empty() && text.front() >= '0' && text.front() <= '9') {
    const auto mode = cli::number_in<std::uint32_t>(text, 8);
    if (!mode || *mode > kAll) return invalid_mode(text);
    change.steps_.push_back({.whose = kAll, .bits = *mode});
    return change;
  }
  std::string_view rest = text;
  while (true) {
    const std::size_t comma = rest.find(',');
    if (!parse_clause(rest.substr(0, comma), umask, change.steps_).ok()) return invalid_mode(text);
    if (comma == std::string_view::npos) return change;
    rest.remove_prefix(comma + 1);
  }
}

std::uint32_t ModeChange::apply(std::uint32_t mode, bool directory) const {
  for (const Step& step : steps_) {
    std::uint32_t bits = step.copied != 0 ? copied_bits(mode, step.copied) : step.bits;
    if (step.execute_kept && (directory || (mode & kExecute) != 0)) bits |= kExecute;
    bits &= step.whose;
    if (step.operation == '+') mode |= bits;
    if (step.operation == '-') mode &= ~bits;
    if (step.operation == '=') mode = (mode & ~step.whose) | bits;
  }
  return mode;
}

Result<OwnerChange> OwnerChange::parse(std::string_view text) {
  const std::size_t colon = text.find(':');
  const std::string_view user = text.substr(0, colon);
  std::string_view group;
  if (colon != std::string_view::npos) group = text.substr(colon + 1);
  OwnerChange change;
  if (!user.empty()) change.uid = cli::number_in<std::uint32_t>(user, 10);
  if (!group.empty()) change.gid = cli::number_in<std::uint32_t>(group, 10);
  const bool valid = change.uid.has_value() == !user.empty() && change.gid.has_value() == !group.empty();
  if (!valid || (user.empty() && group.empty()))
    return Error(Code::invalid_argument, "invalid owner '" + std::string(text) +
                                             "': expected numbers, as in 1000, 1000:100 or :100 ('id' shows them)");
  return change;
}

}  // namespace vnetfs::remote
