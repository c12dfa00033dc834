// Commands that manage join tokens and access keys.
#include <nlohmann/json.hpp>

#include "base/units.h"
#include "net/messages/access.h"
#include "node/client/health/node_names.h"
#include "node/client/remote/list_keys.h"
#include "node/model/access/access_key.h"
#include "node/model/schema/file_description.h"
#include "tools/cli/local_server.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/file_text.h"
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
      if (member.id == token.maker) machine = node::machine_name(member.id, member.location);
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

// Nothing without --expires, and 0 for "never".
Result<std::optional<std::uint64_t>> key_life(const cli::Invocation& invocation) {
  const std::optional<std::string> text = invocation.text("--expires");
  if (!text || text == "never") return text ? std::optional<std::uint64_t>(0) : std::nullopt;
  const Result<Duration> life = parse_duration(*text);
  if (!life.ok() || *life < seconds(1)) return cli::invalid_value("--expires", *text, "a time such as 30d, or never");
  return std::optional<std::uint64_t>(*life / seconds(1));
}

Task<Status> key_create(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::CreateKeyRequest request{invocation.arguments, invocation.text("--label").value_or(""),
                                invocation.text("--user").value_or("")};
  CO_ASSIGN_OR_RETURN(const std::optional<std::uint64_t> life, key_life(invocation));
  request.life_s = life.value_or(0);
  if (invocation.has("--s3-id") != invocation.has("--s3-secret-file"))
    co_return Error(Code::invalid_argument, "--s3-id and --s3-secret-file belong together");
  if (const auto file = invocation.text("--s3-secret-file")) {
    request.login.name = *invocation.text("--s3-id");
    CO_ASSIGN_OR_RETURN(request.login.password, cli::read_secret_file(*file));
  }
  CO_ASSIGN_OR_RETURN(net::CreateKeyResponse made, co_await at.session.ask<net::CreateKey>(request, at.timeout));
  out.text(made.key + "\n");
  out.put("key", made.key);
  out.put("id", made.id);
  CO_ASSIGN_OR_RETURN(const node::AccessKeyText key, node::AccessKeyText::parse(made.key));
  const bool imported = !request.login.name.empty();
  put_s3(out, imported ? request.login.name : made.id,
         imported ? request.login.password : node::s3_secret_of(key.secret));
  co_return Status();
}

Task<Status> key_set(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::ChangeKeyRequest request{.id = invocation.arguments[0]};
  if (invocation.arguments.size() > 1 || invocation.has("--no-rules"))
    request.change.rules.emplace(invocation.arguments.begin() + 1, invocation.arguments.end());
  request.change.label = invocation.text("--label");
  CO_ASSIGN_OR_RETURN(request.change.life_s, key_life(invocation));
  if (!request.change.rules && !request.change.label && !request.change.life_s)
    co_return Error(Code::invalid_argument, "nothing to change: give rules, --label or --expires");
  auto done = co_await at.session.ask<net::ChangeKey>(request, at.timeout);
  if (!done.ok()) co_return explain_id("access key", "key list", request.id, done.error(), out);
  co_return Status();
}

json key_json(const net::KeyReport& key) {
  return {{"id", key.id},
          {"label", key.label},
          {"rules", key.rules},
          {"user", key.user.empty() ? json() : json(key.user)},
          {"parent", key.parent.empty() ? json() : json(key.parent)},
          {"created", node::time_text(key.created_ns)},
          {"expires", key.expires_ns == 0 ? json() : json(node::time_text(key.expires_ns))}};
}

std::string key_rules_text(const net::KeyReport& key) {
  if (!key.rules.empty()) return rules_text(key.rules);
  return key.user.empty() ? "-" : "(those of the user)";
}

std::string expiry_text(const net::KeyReport& key) {
  return key.expires_ns == 0 ? "never" : node::time_text(key.expires_ns);
}

Task<Status> key_show(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::ListKeysRequest request;
  request.only = invocation.arguments[0];
  auto found = co_await at.session.ask<net::ListKeys>(request, at.timeout);
  if (found.ok() && found->keys.empty()) found = Code::not_found;
  if (!found.ok()) co_return explain_id("access key", "key list", *request.only, found.error(), out);
  const net::KeyReport& key = found->keys.front();
  TextTable table{"LABEL", "RULES", "S3 ACCESS KEY ID", "S3 SECRET ACCESS KEY"};
  table.row({label_text(key.label), key_rules_text(key), found->s3_id,
             found->s3_secret.empty() ? "(hidden)" : found->s3_secret});
  out.text(table.to_text());
  const json fields = key_json(key);
  for (const auto& field : fields.items()) out.put(field.key(), field.value());
  put_s3(out, found->s3_id, found->s3_secret);
  co_return Status();
}

Task<Status> key_list(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const auto all, co_await node::list_access_keys(at.session, at.timeout));
  json keys = json::array();
  TextTable table{"ID", "LABEL", "USER", "EXPIRES", "RULES"};
  for (const net::KeyReport& key : all) {
    if (key.user != invocation.text("--user").value_or(key.user)) continue;
    keys.push_back(key_json(key));
    table.row({key.id, label_text(key.label), label_text(key.user), expiry_text(key), key_rules_text(key)});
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
      "Access", "key create", "[RULE...]", "create an access key", remote::with_cluster(key_create),
      {{"--label", "TEXT", "name of the key in lists and error messages"},
       {"--user", "NAME", "user whose rights it has, limited by the rules if there are any"},
       {"--expires", "TIME", "time until it expires (default: never)"},
       {"--s3-id", "ID", "access key id that an S3 application has already"},
       {"--s3-secret-file", "FILE", "file with the secret for that id; - for standard input"}},
      "A rule is RIGHTS:PATH, and applies to the path and everything below it. The rights are:\n"
      "\n"
      "r   read\n"
      "w   write: create, change and remove files\n"
      "c   create files, but neither change nor remove any (in a mount: ten minutes after the last write)\n"
      "m   manage, together with w: change policies, delete snapshots and versions, empty the trash\n"
      "a   administer the cluster; only with the path /, and includes m\n"
      "\n"
      "'vortex key create r:/ rw:/photos' creates a key that reads all files and writes to /photos. A key "
      "that has all\n"
      "rights of its user can create, list and revoke the keys of that user."));
  all.push_back(cli::declare("Access", "key set", "ID [RULE...]", "change the rules, label or expiry of an access key",
                             remote::with_cluster(key_set),
                             {{"--label", "TEXT", "new label"},
                              {"--expires", "TIME", "time from now until it expires, or never"},
                              {"--no-rules", "", "give it all rights of its user"}},
                             "The rules replace the present ones, also for clients that are connected."));
  all.push_back(cli::declare("Access", "key list", "", "list access keys and their rights",
                             remote::with_cluster(key_list), {{"--user", "NAME", "only the keys of this user"}}));
  all.push_back(cli::declare("Access", "key show", "ID", "show an access key and its credentials for S3",
                             remote::with_cluster(key_show), {},
                             "Only administrators of the cluster see the secrets of other keys."));
  all.push_back(cli::declare(
      "Access", "key revoke", "ID", "revoke an access key", remote::with_cluster(key_revoke), {},
      "Keys that a user has created with it are revoked too, unless that user is an administrator.\n"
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
