#include "tools/console/openapi.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "tools/cli/version.h"

namespace vnetfs::console {

namespace {

nlohmann::json component(const std::string& name) { return {{"$ref", "#/components/" + name}}; }

nlohmann::json query_parameter(const std::string& name, const std::string& help, nlohmann::json schema, bool required) {
  return {
      {"name", name}, {"in", "query"}, {"description", help}, {"schema", std::move(schema)}, {"required", required}};
}

nlohmann::json parameters_of(const ApiCommand& offered) {
  const cli::Command& command = offered.command;
  const nlohmann::json text = {{"type", "string"}}, only_true = {{"type", "boolean"}, {"enum", {true}}};
  nlohmann::json parameters = nlohmann::json::array();
  nlohmann::json words = {{"type", "array"}, {"items", text}, {"minItems", command.arguments_min}};
  if (command.arguments_max != cli::Command::kAny) words["maxItems"] = command.arguments_max;
  if (command.arguments_max > 0)
    parameters.push_back(query_parameter("arg", command.arguments, words, command.arguments_min > 0));
  for (const cli::Flag& flag : command.flags) {
    if (std::ranges::count(offered.flags, flag.name) > 0)
      parameters.push_back(
          query_parameter(flag.name.substr(2), flag.help, flag.value.empty() ? only_true : text, false));
    if (flag.name == "--password-file") parameters.push_back(component("parameters/Password"));
    if (flag.name == "--old-password-file") parameters.push_back(component("parameters/OldPassword"));
  }
  return parameters;
}

}  // namespace

std::string openapi_text(std::string_view written, const CommandApi& commands) {
  nlohmann::json api = nlohmann::json::parse(written);
  api["info"]["version"] = cli::version().version;
  for (const auto& [name, offered] : commands.all()) {
    std::string id = name;
    std::ranges::replace(id, '/', '_');
    nlohmann::json result = {{"description", "What `vortex --json " + offered.command.name + "` prints"}};
    result["content"]["application/json"]["schema"] =
        component("schemas/" + (api["components"]["schemas"].contains(id) ? id : "Object"));
    api["paths"]["/_/api/" + name][offered.effect == ApiCommand::Effect::none ? "get" : "post"] = {
        {"operationId", id},
        {"tags", {offered.command.group}},
        {"summary", offered.command.summary},
        {"description", offered.command.details},
        {"parameters", parameters_of(offered)},
        {"responses", {{"200", result}, {"default", component("responses/Error")}}}};
  }
  return api.dump(1) + "\n";
}

}  // namespace vnetfs::console
