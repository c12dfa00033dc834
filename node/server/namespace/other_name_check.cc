#include "node/server/namespace/other_name_check.h"

namespace vnetfs::node {

namespace {

// Each one costs reads, and conditions in the batch.
constexpr std::size_t kOtherNameStepsMax = 8;

struct OtherName {
  std::size_t up = 0;
  std::vector<std::string> names;
};

Result<OtherName> parse_other_name(std::string_view text) {
  OtherName other;
  for (; text.starts_with("../"); text.remove_prefix(3)) ++other.up;
  ASSIGN_OR_RETURN(Path path, Path::parse("/" + std::string(text)));
  if (path.root() || other.up + path.names.size() > kOtherNameStepsMax)
    return Error(Code::invalid_argument, "the other name of the file is empty or too far away");
  other.names = std::move(path.names);
  return other;
}

}  // namespace

bool permits_other_name(const Caller& caller, const Path& path, std::string_view other_name) {
  if (other_name.empty()) return true;
  const auto other = parse_other_name(other_name);
  if (!other.ok()) return true;  // the change will be refused
  if (other->up >= path.names.size()) return false;
  Path named = path;
  named.names.resize(path.names.size() - other->up - 1);
  named.names.insert(named.names.end(), other->names.begin(), other->names.end());
  return caller.may(Permission::create, named);
}

Task<Status> plan_other_name(Tree& tree, NamespacePlan& plan, Id directory, std::string other_name, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const OtherName other, parse_other_name(other_name));
  for (std::size_t up = 0; up < other.up; ++up) {
    CO_ASSIGN_OR_RETURN(directory, co_await tree.parent(directory, timeout));
  }
  for (const std::string& name : other.names) {
    CO_ASSIGN_OR_RETURN(const Slot slot, co_await tree.slot(directory, name, timeout));
    if (!slot.exists()) {
      plan.require_exists(key_of(slot.location.partition_key, RecordKind::part));
      plan.name_free(slot.location);
      break;
    }
    if (&name == &other.names.back() && slot.entry.type == FileType::regular)
      co_return Error(Code::exists, "the file exists under its other name");
    plan.require_version(slot.location.key(), slot.version);
    if (slot.entry.kind != EntryKind::directory) break;
    directory = slot.entry.id;
  }
  co_return Status();
}

}  // namespace vnetfs::node
