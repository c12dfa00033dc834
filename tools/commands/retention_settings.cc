#include "tools/commands/retention_settings.h"

#include <nlohmann/json.hpp>

#include "base/units.h"
#include "node/client/remote/remote_trash.h"
#include "tools/cli/output.h"

namespace vnetfs {

Result<bool> RetentionSettings::take(const std::string& setting) {
  const std::string value = setting.substr(setting.find('=') + 1);
  if (setting.starts_with("trash=")) {
    trash_ = true;
    policy_.trash_s.reset();
    if (value == "inherit") return true;
    ASSIGN_OR_RETURN(policy_.trash_s, node::parse_seconds("trash", value, node::kTrashTimeMax));
    return true;
  }
  if (!setting.starts_with("snapshots=")) return false;
  snapshots_ = true;
  ASSIGN_OR_RETURN(policy_.snapshots, node::parse_snapshot_rules(value));
  RETURN_IF_ERROR(validate(policy_));
  return true;
}

Task<Status> RetentionSettings::apply(remote::Remote& at, std::string path) const {
  if (!trash_ && !snapshots_) co_return Status();
  node::RemoteTrash trash(at.env, at.files, at.names, at.timeout);
  auto set = co_await trash.set_policy(path, policy_, trash_, snapshots_);
  if (!set.ok()) co_return at.failed(remote::Attempt::change, path, set.error());
  co_return Status();
}

Task<Status> RetentionSettings::show(remote::Remote& at, std::string path, cli::Output& out) {
  node::RemoteTrash trash(at.env, at.files, at.names, at.timeout);
  auto policy = co_await trash.policy(path);
  if (!policy.ok()) co_return at.failed(remote::Attempt::read, path, policy.error());
  const std::string rules = node::format_snapshot_rules(policy->own.snapshots);
  const std::string time = policy->trash_s == 0 ? "0" : format_duration(seconds(policy->trash_s));
  out.put("trash_s", policy->trash_s);
  out.put("trash_inherited", !policy->own.trash_s);
  out.put("snapshots", rules);
  out.text("trash=" + time + (policy->own.trash_s ? "" : " (inherited)") + " snapshots=" + rules + "\n");
  co_return Status();
}

}  // namespace vnetfs
