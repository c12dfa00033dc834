// Commands that manage join tokens and access keys.
#include <nlohmann/json.hpp>

#include "base/units.h"
#include "node/model/access/access_key.h"
#include "node/model/schema/file_description.h"
#include "tools/cli/local_server.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/file_text.h"
#include "tools/remote/node_names.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using nlohmann::json;
using remote::Remote;

Task<Status> token_create(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::CreateTokenRequest request;
  CO_ASSIGN_OR_RETURN(double uses, invocation.number("--uses", 1, 1));
  request.uses = static_cast<std::uint32_t>(uses);
  CO_ASSIGN_OR_RETURN(Duration life, parse_duration(invocation.text("--expires").value_or("24h")));
  request.life_s = static_cast<std::uint64_t>(to_seconds(life));
  CO_ASSIGN_OR_RETURN(net::CreateTokenResponse made, co_await at.session.ask<net::CreateToken>(request, at.timeout));
  out.text((invocation.has("--command") ? cli::join_command(made.token) : made.token) + "\n");
  out.put("token", made.token);
  out.put("id", made.id);
  out.put("expires", node::time_text(made.expires_ns));
  co_return Status();
}

Task<Status> token_list(Remote& at, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(net::ListTokensResponse all,
                      co_await at.session.ask<net::ListTokens>(net::ListTokensRequest(), at.timeout));
  json tokens = json::array();
  TextTable table{"ID", "EXPIRES", ">USES LEFT", ">USED"};
  for (const net::TokenReport& token : all.tokens) {
    const bool spare = token.expires_ns == INT64_MAX;
    std::optional<std::string> machine;
    for (const net::Member& member : at.session.members().members)
      if (member.id == token.maker) machine = remote::machine_name(member.id, member.location);
    const std::string expires =
        spare ? "never (spare of " + machine.value_or("a machine") + ")" : node::time_text(token.expires_ns);
    tokens.push_back({{"id", token.id},
                      {"expires", spare ? json() : json(expires)},
                      {"spare", spare},
                      {"machine", machine ? json(*machine) : json()},
                      {"uses_left", token.uses_left},
                      {"redeemed", token.redeemed}});
    table.row({token.id, expires, std::to_string(token.uses_left), std::to_string(token.redeemed)});
  }
  out.text(table.to_text());
  out.put("tokens", tokens);
  co_return Status();
}

// Explains an error that concerns this token or key.
Error explain_id(const std::string& kind, const std::string& list, const std::string& id, const Error& error,
                 cli::Output& out) {
  if (!error.is(Code::not_found)) return remote::about(kind + " " + id, error);
  out.hint("'vortex " + list + "' shows the ids");
  return Error(Code::not_found, "there is no " + kind + " with the id " + remote::printable(id));
}

Task<Status> token_revoke(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::RevokeTokenRequest request;
  request.id = invocation.arguments[0];
  auto done = co_await at.session.ask<net::RevokeToken>(request, at.timeout);
  if (!done.ok()) co_return explain_id("join token", "token list", request.id, done.error(), out);
  co_return Status();
}

std::string label_text(const std::string& label) { return label.empty() ? "-" : remote::printable(label); }

std::string rules_text(const std::vector<std::string>& rules) { return cli::joined(rules, " ", remote::printable); }

// What S3 clients need, under the names of their configuration files.
void put_s3(cli::Output& out, const std::string& id, const std::string& secret) {
  out.put("s3_access_key_id", id);
  out.put("s3_secret_access_key", secret);
}

Task<Status> key_create(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::CreateKeyRequest request{.rules = invocation.arguments, .label = invocation.text("--label").value_or("")};
  CO_ASSIGN_OR_RETURN(net::CreateKeyResponse made, co_await at.session.ask<net::CreateKey>(request, at.timeout));
  out.text(made.key + "\n");
  out.put("key", made.key);
  out.put("id", made.id);
  CO_ASSIGN_OR_RETURN(const node::AccessKeyText key, node::AccessKeyText::parse(made.key));
  put_s3(out, made.id, node::s3_secret_of(key.secret));
  co_return Status();
}

Task<Status> key_show(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::ListKeysRequest request;
  request.only = invocation.arguments[0];
  auto found = co_await at.session.ask<net::ListKeys>(request, at.timeout);
  if (found.ok() && found->keys.empty()) found = Code::not_found;
  if (!found.ok()) co_return explain_id("access key", "key list", *request.only, found.error(), out);
  const net::KeyReport& key = found->keys.front();
  TextTable table{"LABEL", "RULES", "S3 ACCESS KEY ID", "S3 SECRET ACCESS KEY"};
  table.row({label_text(key.label), rules_text(key.rules), found->s3_id, found->s3_secret});
  out.text(table.to_text());
  out.put("id", key.id);
  out.put("label", key.label);
  out.put("rules", key.rules);
  put_s3(out, found->s3_id, found->s3_secret);
  co_return Status();
}

Task<Status> key_list(Remote& at, const cli::Invocation&, cli::Output& out) {
  const net::ListKeysRequest request;
  CO_ASSIGN_OR_RETURN(net::ListKeysResponse all, co_await at.session.ask<net::ListKeys>(request, at.timeout));
  json keys = json::array();
  TextTable table{"ID", "LABEL", "RULES"};
  for (const net::KeyReport& key : all.keys) {
    keys.push_back(
        {{"id", key.id}, {"label", key.label}, {"rules", key.rules}, {"created", node::time_text(key.created_ns)}});
    table.row({key.id, label_text(key.label), rules_text(key.rules)});
  }
  out.text(table.to_text());
  out.put("keys", keys);
  co_return Status();
}

Task<Status> key_revoke(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::RevokeKeyRequest request;
  request.id = invocation.arguments[0];
  auto done = co_await at.session.ask<net::RevokeKey>(request, at.timeout);
  if (!done.ok()) co_return explain_id("access key", "key list", request.id, done.error(), out);
  co_return Status();
}

Task<Status> secret_replace(Remote& at, const cli::Invocation&, cli::Output&) {
  CO_RETURN_IF_ERROR(co_await at.session.ask<net::ReplaceSecret>(net::ReplaceSecretRequest(), at.timeout));
  co_return Status();
}

}  // namespace

std::vector<cli::Command> access_commands() {
  std::vector<cli::Command> all;
  all.push_back(cli::declare("Access", "token create", "", "create a token that lets a node join",
                             remote::with_cluster(token_create),
                             {{"--uses", "N", "number of nodes that can join with it (default: 1)"},
                              {"--expires", "TIME", "time until it expires (default: 24h)"},
                              {"--command", "", "print the whole command for the new machine"}}));
  all.push_back(cli::declare("Access", "token list", "", "list join tokens", remote::with_cluster(token_list)));
  all.push_back(
      cli::declare("Access", "token revoke", "ID", "revoke a join token", remote::with_cluster(token_revoke)));
  all.push_back(cli::declare(
      "Access", "key create", "RULE...", "create an access key", remote::with_cluster(key_create),
      {{"--label", "TEXT", "name of the key in lists and error messages"}},
      "A rule is RIGHTS:PATH. The rights are r (read), w (write) and a (administer the cluster, only with the path "
      "/).\n"
      "They apply to the path and everything below it. 'vortex key create r:/ rw:/photos' creates a key that reads\n"
      "all files and writes to /photos."));
  all.push_back(
      cli::declare("Access", "key list", "", "list access keys and their rights", remote::with_cluster(key_list)));
  all.push_back(cli::declare("Access", "key show", "ID", "show an access key and its credentials for S3",
                             remote::with_cluster(key_show)));
  all.push_back(cli::declare(
      "Access", "key revoke", "ID", "revoke an access key", remote::with_cluster(key_revoke), {},
      "The last key that can administer the cluster is not revoked: create another one first. When such a key is\n"
      "revoked, the cluster secret is replaced too."));
  all.push_back(
      cli::declare("Access", "secret replace", "", "replace the cluster secret, which proves that a node is a member",
                   remote::with_cluster(secret_replace), {},
                   "Nodes prove with the cluster secret that they are members. It is replaced within seconds, without\n"
                   "interruption; evicting a node and revoking an administration key do the same."));
  return all;
}

}  // namespace vnetfs
