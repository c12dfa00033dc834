#include "tools/vortex-node/environment.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include "node/gateway/objects/object_path.h"
#include "node/model/access/access_key.h"
#include "node/server/admin/founding.h"
#include "tools/cli/connection.h"
#include "tools/cli/text.h"

namespace vnetfs {

namespace {

// The value of the variable, or the content of the file that NAME_FILE names. Empty if neither is set.
Result<std::string> read_credential_variable(const std::string& name, Status (*check)(std::string_view)) {
  const cli::Environment environment = cli::process_environment();
  std::optional<std::string> value = environment(name);
  const std::optional<std::string> file = environment(name + "_FILE");
  if (value && file) return Error(Code::bad_config, name + " and " + name + "_FILE are both set: remove one");
  if (file) {
    auto text = cli::read_text_file(*file);
    if (!text.ok()) return std::move(text).error().with_context(name + "_FILE");
    value = text->substr(0, text->find_last_not_of("\r\n") + 1);
  }
  if (!value) return std::string();
  Status valid = check(*value);
  if (!valid.ok()) return std::move(valid).error().with_context(file ? "the text in " + name + "_FILE" : name);
  return *value;
}

Result<std::vector<std::string>> parse_first_buckets(std::string list) {
  std::ranges::replace(list, ',', ' ');
  std::istringstream words(list);
  std::vector<std::string> buckets;
  for (std::string name; words >> name; buckets.push_back(name))
    if (!gateway::is_bucket_name(name))
      return Error(Code::bad_config, "VORTEX_BUCKETS: \"" + name +
                                         "\" is not a bucket name: use 3 to 63 lowercase letters, digits, '.' and '-'");
  if (buckets.size() > node::kFirstBucketsMax)
    return Error(Code::bad_config, "VORTEX_BUCKETS: at most " + std::to_string(node::kFirstBucketsMax) +
                                       " buckets; create the others later");
  return buckets;
}

}  // namespace

Result<std::vector<std::string>> read_setting_variables(Settings& settings) {
  const std::string prefix = "VORTEX_NODE_";
  Settings::Variables variables;
  for (char** each = environ; *each != nullptr; ++each) {
    const std::string_view entry = *each;
    const std::size_t equals = entry.find('=');
    if (equals != std::string_view::npos) variables.emplace(entry.substr(0, equals), entry.substr(equals + 1));
  }
  // These options are commands, and build scripts tend to set the first one.
  for (const char* name : {"VERSION", "HELP", "CHECK", "CHECK_SYNTAX"}) variables.erase(prefix + name);
  ASSIGN_OR_RETURN(std::vector<std::string> unknown, settings.read_environment(variables, prefix));
  // Kubernetes sets such variables for a service whose name begins with vortex-node.
  std::erase_if(unknown,
                [](const std::string& name) { return name.contains("_PORT") || name.ends_with("_SERVICE_HOST"); });
  for (const char* name : {"MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"})
    if (variables.contains(name)) unknown.emplace_back(name);
  return unknown;
}

Status read_founding_variables(node::NodeOptions& into) {
  net::Login login;
  ASSIGN_OR_RETURN(login.name, read_credential_variable("VORTEX_ROOT_ACCESS_KEY", node::check_login_name));
  ASSIGN_OR_RETURN(login.password, read_credential_variable("VORTEX_ROOT_SECRET_KEY", node::check_password));
  ::unsetenv("VORTEX_ROOT_SECRET_KEY");
  if (login.name.empty() != login.password.empty())
    return Error(Code::bad_config, "VORTEX_ROOT_ACCESS_KEY and VORTEX_ROOT_SECRET_KEY must be set together");
  if (!login.name.empty()) into.root_login = std::move(login);
  ASSIGN_OR_RETURN(into.buckets, parse_first_buckets(cli::process_environment()("VORTEX_BUCKETS").value_or("")));
  return Status();
}

}  // namespace vnetfs
