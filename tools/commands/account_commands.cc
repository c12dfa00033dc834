#include "tools/commands/account_commands.h"

#include <nlohmann/json.hpp>

#include "net/messages/access.h"
#include "node/model/access/access_key.h"
#include "node/model/schema/file_description.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using net::AccountAction;
using net::AccountKind;

std::string account_noun(AccountKind kind) { return net::name_of(kind); }

std::string words_or_dash(const std::vector<std::string>& words) {
  return words.empty() ? "-" : cli::joined(words, " ", remote::printable);
}

nlohmann::json account_json(AccountKind kind, const net::AccountReport& account) {
  nlohmann::json fields = {{"name", account.name},
                           {"gid", account.gid},
                           {"rules", account.rules},
                           {"created", node::time_text(account.created_ns)}};
  fields[kind == AccountKind::user ? "groups" : "users"] = account.memberships;
  if (kind == AccountKind::group) return fields;
  fields["uid"] = account.id;
  fields["home"] = account.home.empty() ? nlohmann::json() : nlohmann::json(account.home);
  fields["disabled"] = account.disabled;
  fields["provider"] = account.of_provider;
  fields["password"] = account.has_password;
  return fields;
}

std::string accounts_table(AccountKind kind, const std::vector<net::AccountReport>& accounts) {
  TextTable users{"NAME", ">UID", ">GID", "GROUPS", "HOME", "SIGN-IN", "RULES"},
      groups{"NAME", ">GID", "USERS", "RULES"};
  for (const net::AccountReport& each : accounts) {
    const std::string gid = std::to_string(each.gid), members = words_or_dash(each.memberships);
    const char* sign_in = each.has_password ? "password" : "keys";
    if (each.of_provider) sign_in = each.has_password ? "provider,password" : "provider";
    if (each.disabled) sign_in = "disabled";
    groups.row({each.name, gid, members, words_or_dash(each.rules)});
    users.row({each.name, std::to_string(each.id), gid, members, each.home.empty() ? "-" : remote::printable(each.home),
               sign_in, words_or_dash(each.rules)});
  }
  return (kind == AccountKind::user ? users : groups).to_text();
}

void show_account(AccountKind kind, const net::AccountReport& account, cli::Output& out) {
  out.text(accounts_table(kind, std::vector<net::AccountReport>(1, account)));
  const nlohmann::json fields = account_json(kind, account);
  for (const auto& field : fields.items()) out.put(field.key(), field.value());
}

Task<Status> account_show(AccountKind kind, remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const auto account = co_await find_account(at, kind, invocation.arguments[0]);
  if (!account.ok()) co_return explain_account(kind, account.error(), out);
  show_account(kind, *account, out);
  co_return Status();
}

Task<Status> account_list(AccountKind kind, remote::Remote& at, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const auto all, co_await list_accounts(at, kind));
  nlohmann::json accounts = nlohmann::json::array();
  for (const net::AccountReport& account : all) accounts.push_back(account_json(kind, account));
  out.text(accounts_table(kind, all));
  out.put(account_noun(kind) + "s", accounts);
  co_return Status();
}

std::optional<std::vector<std::string>> names_given(const cli::Invocation& invocation, const std::string& option) {
  std::optional<std::vector<std::string>> all;
  for (const std::string& list : invocation.texts(option)) {
    if (!all) all.emplace();
    std::istringstream names(list);
    for (std::string name; std::getline(names, name, ',');) all->push_back(name);
  }
  return all;
}

Result<std::optional<std::string>> password_given(const cli::Invocation& invocation, const std::string& option) {
  std::optional<std::string> password = invocation.text(option);
  if (const auto file = invocation.text(option + "-file")) {
    ASSIGN_OR_RETURN(password, cli::read_secret_file(*file));
  }
  return password;
}

// The new password itself is not sent.
Result<std::optional<WrappedKey>> wrapped_password(Random& random, const cli::Invocation& invocation) {
  ASSIGN_OR_RETURN(const auto password, password_given(invocation, kPasswordValue));
  if (!password) return std::optional<WrappedKey>();
  if (const Status valid = node::check_password(*password); !valid.ok())
    return Error(Code::invalid_argument, "the password " + std::string(valid.error().message()));
  ASSIGN_OR_RETURN(const UserKey key, UserKey::from_passphrase(*password, random));
  return std::optional<WrappedKey>(wrap(SecretKey::generate(random), key, random));
}

// One that exists stays as it is.
Task<Status> make_home(remote::Remote& at, net::AccountReport user, cli::Output& out) {
  const std::string parent = user.home.substr(0, std::max<std::size_t>(user.home.rfind('/'), 1));
  const node::FileTime now = at.env.clock().wall_now().time_since_epoch().count();
  const node::Attributes usual{.mode = 0755}, own{.mode = 0700, .uid = user.id, .gid = user.gid, .born = now};
  auto made = co_await at.names.make_directory(parent, true, usual, at.timeout);
  if (made.ok()) made = co_await at.names.make_directory(user.home, false, own, at.timeout);
  if (made.is(Code::exists)) made = co_await at.names.stat(user.home, true, at.timeout);
  if (!made.ok()) co_return at.failed(remote::Attempt::create, user.home, made.error());
  if (made->type != node::FileType::directory) {
    out.warn("the home " + remote::printable(user.home) + " is no directory");
  } else if (made->attributes.uid != user.id) {
    out.warn("the home belongs to the user id " + std::to_string(made->attributes.uid) +
             "; 'vortex chown' changes that");
  }
  co_return Status();
}

Task<Status> account_change(AccountKind kind, AccountAction action, remote::Remote& at,
                            const cli::Invocation& invocation, cli::Output& out) {
  net::ChangeAccountRequest request{.kind = kind, .action = action, .name = invocation.arguments[0]};
  CO_ASSIGN_OR_RETURN(request.change, account_change_in(invocation));
  CO_ASSIGN_OR_RETURN(request.change.password, wrapped_password(at.env.random(), invocation));
  CO_ASSIGN_OR_RETURN(request.old_password, password_given(invocation, kOldPasswordValue));
  if (action == AccountAction::set && encode(request.change) == encode(net::AccountChange()))
    co_return Error(Code::invalid_argument, "nothing to change: give rules or an option");
  auto done = co_await at.session.ask<net::ChangeAccount>(request, at.timeout);
  if (!done.ok()) co_return explain_account(kind, done.error(), out);
  // Other changes may have ended the caller's own access.
  if (action != AccountAction::create && !request.change.home) co_return Status();
  CO_ASSIGN_OR_RETURN(const net::AccountReport account, co_await find_account(at, kind, request.name));
  if (!account.home.empty()) CO_RETURN_IF_ERROR(co_await make_home(at, account, out));
  show_account(kind, account, out);
  co_return Status();
}

cli::Command::Run changing(AccountKind kind, AccountAction action) {
  return remote::with_cluster(std::bind_front(account_change, kind, action));
}

}  // namespace

Error explain_account(AccountKind kind, Error error, cli::Output& out) {
  if (error.is(Code::not_found))
    out.hint("'vortex user list', 'vortex group list' and 'vortex tenant list' show the names");
  if (error.is(Code::exists)) out.hint("'vortex " + account_noun(kind) + " list' shows the names and ids");
  return error;
}

Task<Result<net::AccountReport>> find_account(remote::Remote& at, AccountKind kind, std::string name) {
  const net::ListAccountsRequest request{.kind = kind, .from = name, .max = 1};
  CO_ASSIGN_OR_RETURN(auto listed, co_await at.session.ask<net::ListAccounts>(request, at.timeout));
  if (listed.accounts.empty() || listed.accounts.front().name != name)
    co_return Error(Code::not_found, "there is no " + account_noun(kind) + " " + remote::printable(name));
  co_return std::move(listed.accounts.front());
}

Result<net::AccountChange> account_change_in(const cli::Invocation& invocation) {
  net::AccountChange change;
  for (const char* flag : {"--uid", "--gid"}) {
    const auto text = invocation.text(flag);
    if (text) change.id = cli::number_in<std::uint32_t>(*text);
    if (text && !change.id) return cli::invalid_value(flag, *text, "a number");
  }
  if (invocation.arguments.size() > 1 || invocation.has("--no-rules"))
    change.rules.emplace(invocation.arguments.begin() + 1, invocation.arguments.end());
  change.groups = names_given(invocation, "--groups");
  change.tiers = names_given(invocation, "--tiers");
  if (change.tiers) std::erase(*change.tiers, "none");
  change.home = invocation.text("--home");
  if (invocation.has("--disable") && invocation.has("--enable"))
    return Error(Code::invalid_argument, "--disable and --enable exclude each other");
  if (invocation.has("--disable") || invocation.has("--enable")) change.disabled = invocation.has("--disable");
  change.removes_password = invocation.has("--no-password");
  return change;
}

Task<Result<std::vector<net::AccountReport>>> list_accounts(remote::Remote& at, AccountKind kind) {
  std::vector<net::AccountReport> all;
  net::ListAccountsRequest request{.kind = kind};
  do {
    CO_ASSIGN_OR_RETURN(auto listed, co_await at.session.ask<net::ListAccounts>(request, at.timeout));
    std::ranges::move(listed.accounts, std::back_inserter(all));
    request.from = std::move(listed.next);
  } while (!request.from.empty());
  co_return all;
}

std::vector<cli::Command> account_commands() {
  const cli::Flag no_rules{"--no-rules", "", "remove its rules"};
  const cli::Flag gid{"--gid", "N", "numeric id in mounts (default: the next free one from 10000)"};
  std::vector<cli::Flag> user_flags = {
      {"--uid", "N", gid.help},
      {"--groups", "NAME,...", "groups whose rights it has; the first one owns its new files"},
      {"--home", "PATH", "directory that it may read and write; created if it is missing"},
      {"--password-file", "FILE", "file with its password for the console and WebDAV; - for standard input"}};
  std::vector<cli::Command> all;
  all.push_back(cli::declare("Access", "user create", "NAME [RULE...]", "create a user",
                             changing(AccountKind::user, AccountAction::create), user_flags,
                             "A user has the rights of its rules ('vortex help key create' explains them), of its "
                             "groups, and rw for its home.\n"
                             "It signs in with a password, or uses keys: 'vortex key create --user NAME'. It owns the "
                             "files that it creates."));
  user_flags.insert(user_flags.end(),
                    {no_rules,
                     {"--old-password-file", "FILE", "file with the old password, to change your own"},
                     {"--no-password", "", "remove its password"},
                     {"--disable", "", "refuse its password and all its keys"},
                     {"--enable", "", "accept them again"}});
  all.push_back(
      cli::declare("Access", "user set", "NAME [RULE...]", "change a user",
                   changing(AccountKind::user, AccountAction::set), user_flags,
                   "Rules and groups replace the present ones, also for clients that are connected. Files keep their "
                   "numeric owner.\n"
                   "Users who know their password can change it, which ends the sessions that were opened with it."));
  all.push_back(cli::declare("Access", "user remove", "NAME", "remove a user and revoke its keys",
                             changing(AccountKind::user, AccountAction::remove), {}, "Its files stay."));
  all.push_back(cli::declare("Access", "group create", "NAME [RULE...]", "create a group",
                             changing(AccountKind::group, AccountAction::create), {gid},
                             "'vortex user set USER --groups NAME' gives a user its rights."));
  all.push_back(cli::declare("Access", "group set", "NAME [RULE...]", "change a group",
                             changing(AccountKind::group, AccountAction::set), {gid, no_rules}));
  all.push_back(cli::declare("Access", "group remove", "NAME", "remove a group",
                             changing(AccountKind::group, AccountAction::remove)));
  for (const AccountKind kind : {AccountKind::user, AccountKind::group}) {
    const std::string noun = account_noun(kind);
    all.push_back(cli::declare("Access", noun + " list", "", "list " + noun + "s and their rights",
                               remote::with_cluster(std::bind_front(account_list, kind))));
    all.push_back(cli::declare("Access", noun + " show", "NAME", "show a " + noun,
                               remote::with_cluster(std::bind_front(account_show, kind))));
  }
  std::ranges::stable_partition(all, [](const cli::Command& command) { return command.name.starts_with("user"); });
  std::ranges::move(tenant_commands(), std::back_inserter(all));
  return all;
}

}  // namespace vnetfs
