#include <algorithm>
#include <nlohmann/json.hpp>

#include "net/messages/access.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/webhdfs/operations.h"

namespace vnetfs::gateway::webhdfs {

namespace {

Answer change_attributes(Call& call, node::AttributeChange change) {
  CO_RETURN_IF_ERROR(co_await call.client.names.set(call.path, true, std::move(change), call.client.timeout));
  co_return Reply();
}

// Nothing for an empty name.
Task<Result<std::optional<std::uint32_t>>> account_id(Call& call, net::AccountKind kind, std::string name) {
  if (name.empty()) co_return std::nullopt;
  if (const auto number = parse_number(name == "root" ? "0" : name); number && *number < UINT32_MAX)
    co_return std::optional(static_cast<std::uint32_t>(*number));
  const node::KeyIdentity& own = call.rights.identity();
  if (kind == net::AccountKind::user && name == own.user) co_return std::optional(own.uid);
  const net::ListAccountsRequest request{kind, name, 1};
  CO_ASSIGN_OR_RETURN(const auto found,
                      co_await call.client.files.call<net::ListAccounts>(request, true, call.client.timeout));
  if (found.accounts.empty() || found.accounts.front().name != name)
    co_return Error(Code::invalid_argument, "the cluster has no user or group " + name);
  co_return std::optional(found.accounts.front().id);
}

// The other namespaces belong to mounts and nodes, and those of S3 would be wrong for a copy.
bool is_for_hadoop(const std::string& xattr) { return xattr.starts_with("user.") && !xattr.starts_with("user.s3."); }

Result<std::string> xattr_name(const Call& call) {
  const std::string name = call.parameters.text("xattr.name");
  if (!is_for_hadoop(name)) return Error(Code::invalid_argument, "xattr.name must begin with user., but not user.s3.");
  return name;
}

nlohmann::json xattr_json(const node::Xattr& xattr, const std::string& encoding) {
  std::string value;
  if (encoding == "text") {
    value.append("\"").append(as_text(xattr.value)).append("\"");
  } else {
    value = encoding == "hex" ? "0x" + to_hex(xattr.value) : "0s" + to_base64(xattr.value);
  }
  return {{"name", xattr.name}, {"value", value}};
}

}  // namespace

Answer check_access(Call& call) {
  CO_RETURN_IF_ERROR(co_await call.tree.stat(call.path, true));
  if (call.parameters.text("fsaction").contains('w'))
    CO_RETURN_IF_ERROR(call.require(node::Permission::write, call.path));
  co_return Reply();
}

Answer set_permission(Call& call) {
  node::AttributeChange change;
  change.mode = call.parameters.permission.value_or(0755);
  return change_attributes(call, std::move(change));
}

Answer set_owner(Call& call) {
  node::AttributeChange change;
  CO_ASSIGN_OR_RETURN(change.uid, co_await account_id(call, net::AccountKind::user, call.parameters.text("owner")));
  CO_ASSIGN_OR_RETURN(change.gid, co_await account_id(call, net::AccountKind::group, call.parameters.text("group")));
  if (change.empty()) co_return Error(Code::invalid_argument, "the parameter owner or group is required");
  co_return co_await change_attributes(call, std::move(change));
}

Answer set_times(Call& call) {
  node::AttributeChange change;
  change.modified = call.parameters.modified_ns;
  change.accessed = call.parameters.accessed_ns;
  return change_attributes(call, std::move(change));
}

// The policy of the directory decides. Jobs call this for their own files, and would fail with an exception.
Answer set_replication(Call&) { co_return json_reply("boolean", false); }

Answer get_xattrs(Call& call) {
  CO_ASSIGN_OR_RETURN(const node::Inode file, co_await call.tree.stat(call.path, true));
  const std::vector<std::string> wanted = call.parameters.all("xattr.name");
  for (const std::string& name : wanted)
    if (!is_for_hadoop(name) || std::ranges::count(file.attributes.xattrs, name, &node::Xattr::name) == 0)
      co_return Error(Code::failed, "there is no attribute " + name);
  nlohmann::json found = nlohmann::json::array();
  for (const node::Xattr& xattr : file.attributes.xattrs)
    if (wanted.empty() ? is_for_hadoop(xattr.name) : std::ranges::count(wanted, xattr.name) > 0)
      found.push_back(xattr_json(xattr, lower_case(call.parameters.text("encoding"))));
  co_return json_reply("XAttrs", std::move(found));
}

Answer list_xattrs(Call& call) {
  CO_ASSIGN_OR_RETURN(const node::Inode file, co_await call.tree.stat(call.path, true));
  nlohmann::json names = nlohmann::json::array();
  for (const node::Xattr& xattr : file.attributes.xattrs)
    if (is_for_hadoop(xattr.name)) names.push_back(xattr.name);
  co_return json_reply("XAttrNames", json_text(names));
}

Answer set_xattr(Call& call) {
  CO_ASSIGN_OR_RETURN(const std::string name, xattr_name(call));
  const bool creates = call.parameters.lists("flag", "create"), replaces = call.parameters.lists("flag", "replace");
  node::AttributeChange change;
  change.xattrs.push_back({name, call.parameters.xattr_value});
  change.xattrs_new = creates && !replaces;
  change.xattrs_there = replaces && !creates;
  co_return co_await change_attributes(call, std::move(change));
}

Answer remove_xattr(Call& call) {
  CO_ASSIGN_OR_RETURN(const std::string name, xattr_name(call));
  node::AttributeChange change;
  change.xattrs_gone.push_back(name);
  co_return co_await change_attributes(call, std::move(change));
}

}  // namespace vnetfs::gateway::webhdfs
