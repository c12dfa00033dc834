#include "node/server/namespace/tier_rules.h"

#include <algorithm>

#include "node/model/schema/content_attributes.h"

namespace vnetfs::node {

namespace {

Error tier_not_offered(const Caller& caller, const std::string& name) {
  return Error(Code::permission_denied,
               "permission denied: the tenant " + std::string(caller.rights->tenant()) + " cannot use the tier " +
                   name + "; an administrator of the cluster can allow that with 'vortex tenant set --tiers'");
}

std::vector<Transition> own_transitions(const std::optional<Inode>& directory) {
  return directory && directory->settings ? directory->settings->policy().classes.transitions
                                          : std::vector<Transition>();
}

// An unknown name is refused too, since a tier may get it later.
Status check_transitions(const Tree& tree, const Caller& caller, const PlannedChange& change) {
  const std::vector<Transition> before = own_transitions(change.before);
  for (const Transition& each : own_transitions(change.after)) {
    const std::string& name = each.storage_class;
    if (std::ranges::count(before, each) > 0 || caller.rights->allow_tier(name)) continue;
    if (!tree.contents.has_disks || !tree.contents.has_disks(name)) return tier_not_offered(caller, name);
  }
  return Status();
}

}  // namespace

Status check_tier(const Tree& tree, const Caller& caller, const std::string& storage_class) {
  const bool is_tier = tree.contents.has_tier && tree.contents.has_tier(storage_class);
  return is_tier && !caller.rights->allow_tier(storage_class) ? tier_not_offered(caller, storage_class) : Status();
}

Task<Result<std::string>> permitted_class_of(const Tree& tree, const Inode& file, TenantTag tenant, Duration timeout) {
  const std::string name = own_class_of(file);
  if (name.empty() || !tenant || !tree.offers_tier) co_return name;
  const bool is_tier = tree.contents.has_tier && tree.contents.has_tier(name);
  bool permitted = tree.contents.has_disks && tree.contents.has_disks(name);
  if (is_tier) {
    CO_ASSIGN_OR_RETURN(permitted, co_await tree.offers_tier(tenant, name, timeout));
  }
  co_return permitted ? name : std::string();
}

Status check_tiers(const Tree& tree, const NamespacePlan& plan) {
  for (const PlannedChange& change : plan.changes()) {
    const Caller& caller = change.at.target->caller;
    const bool is_new = change.action == Action::create || change.action == Action::replace;
    const bool is_changed = change.action == Action::write || change.action == Action::attributes;
    if (!caller.belongs_to_tenant() || (!is_new && !is_changed)) continue;
    if (change.of_directory()) {
      RETURN_IF_ERROR(check_transitions(tree, caller, change));
    } else if (const std::string name = own_class_of(*change.after); is_new || name != own_class_of(*change.before)) {
      RETURN_IF_ERROR(check_tier(tree, caller, name));
    }
  }
  return Status();
}

}  // namespace vnetfs::node
