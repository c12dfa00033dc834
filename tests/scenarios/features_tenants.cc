#include "tests/scenarios/features_tenants.h"

#include "net/messages/tenants.h"
#include "node/client/remote/remote_quotas.h"

namespace vnetfs::sim::features {

namespace {

constexpr std::uint64_t kTenantAttacks = 11;

std::string tenant_file(const Tenants::Tenant& tenant, std::size_t number) {
  return tenant.root + "/" + std::to_string(number);
}

// Every second one has a chunk.
std::string tenant_content(std::size_t number) {
  return std::string(number % 2 == 0 ? kInlineMax + 1 + number : number, 't');
}

template <class Method>
Task<Status> ask_as(FullClient& client, typename Method::Request request) {
  CO_RETURN_IF_ERROR(co_await client.session.ask<Method>(std::move(request), kActorTimeout));
  co_return Status();
}

}  // namespace

Task<Status> Tenants::create(std::string name) {
  FullClient& admin = admin_.client();
  net::ChangeAccountRequest tenant{net::AccountKind::tenant, net::AccountAction::create, name};
  tenant.change.requests_per_s = kRequestsPerSecond;
  tenant.change.bytes_per_s = kBytesPerSecond;
  CO_RETURN_IF_ERROR(co_await ask_as<net::ChangeAccount>(admin, tenant));
  net::ChangeAccountRequest user{net::AccountKind::user, net::AccountAction::create, name + "/boss"};
  user.change.groups.emplace(1, name + "/admins");
  CO_RETURN_IF_ERROR(co_await ask_as<net::ChangeAccount>(admin, user));
  const net::CreateKeyRequest request{.user = user.name};
  CO_ASSIGN_OR_RETURN(const auto key, co_await admin.session.ask<net::CreateKey>(request, kActorTimeout));
  Tenant& made = tenants_.emplace_back(admin.env, plan_, name, *node::AccessKeyText::parse(key.key));
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await admin.names.make_directory(made.root, true, usual, kActorTimeout));
  node::AttributeChange change;
  change.salt = 1 + dice_.below(UINT32_MAX);
  CO_RETURN_IF_ERROR(co_await admin.names.set(made.root, false, std::move(change), kActorTimeout));
  // All its changes then depend on counts of its space.
  if (&made == &first())
    CO_RETURN_IF_ERROR(co_await node::set_quota(admin.names, made.root, 64 * kMiB, std::nullopt, kActorTimeout));
  CO_RETURN_IF_ERROR(co_await made.actor.client().session.connect(kActorTimeout));
  CO_RETURN_IF_ERROR(co_await made.actor.make_symlink("..", made.root + "/up"));
  co_return co_await add_file(made);
}

Task<Status> Tenants::create() {
  CO_RETURN_IF_ERROR(co_await create("acme"));
  co_return co_await create("acme2");
}

Task<void> Tenants::stop() {
  for (Tenant& tenant : tenants_) co_await tenant.actor.client().session.stop();
}

Task<Status> Tenants::add_file(Tenant& tenant) {
  const std::size_t number = tenant.next_file++;
  CO_RETURN_IF_ERROR(co_await tenant.actor.store(tenant_file(tenant, number), tenant_content(number)));
  tenant.files.push_back(number);
  co_return Status();
}

Task<Status> Tenants::attack(Tenant& attacker, std::string victim, std::uint64_t choice) {
  LibraryActor& actor = attacker.actor;
  FullClient& client = actor.client();
  const std::string root = "/tenants/" + victim, loot = attacker.root + "/loot";
  const std::string path = (dice_.one_in(2) ? root : attacker.root + "/up/" + victim) + "/0";
  const net::CreateKeyRequest key{.user = victim + "/boss"};
  const net::ChangeAccountRequest removal{net::AccountKind::user, net::AccountAction::remove, key.user};
  net::ChangeAccountRequest unlimited{net::AccountKind::tenant, net::AccountAction::set, attacker.name};
  unlimited.change.requests_per_s = 0;
  const net::ReportTrafficRequest traffic{{victim}};
  if (choice == 0) CO_RETURN_IF_ERROR(co_await actor.read(path));
  if (choice == 1) co_return co_await actor.store(path, "ransom");
  if (choice == 2) co_return co_await actor.remove(path);
  if (choice == 3) co_return co_await actor.rename(path, loot);
  if (choice == 4) co_return co_await actor.link(path, loot);
  if (choice == 5) co_return co_await actor.copy(path, loot);
  if (choice == 6) co_return co_await ask_as<net::CreateKey>(client, key);
  if (choice == 7) co_return co_await ask_as<net::ChangeAccount>(client, removal);
  if (choice == 8) co_return co_await ask_as<net::ChangeAccount>(client, unlimited);
  if (choice == 9) co_return co_await ask_as<net::ReportTraffic>(client, traffic);
  if (choice == 10) CO_RETURN_IF_ERROR(co_await node::set_quota(client.names, root, 0, 0, kActorTimeout));
  co_return Status();
}

Task<Status> Tenants::step() {
  Tenant& tenant = dice_.one_in(2) ? first() : second();
  if (dice_.one_in(3)) {
    const Status stored = co_await add_file(tenant);
    if (stored.is(Code::permission_denied)) co_return violation(tenant.name + " cannot store a file of its own");
    co_return stored.is(Code::cancelled) ? stored : Status();
  }
  const std::string victim = dice_.one_in(4) ? "missing" : (&tenant == &first() ? second() : first()).name;
  const std::uint64_t choice = dice_.below(kTenantAttacks);
  const Status result = co_await attack(tenant, victim, choice);
  if (result.is(Code::cancelled)) co_return result;
  if (result.is(Code::permission_denied)) {
    run_.measure("attacks of tenants refused", 1);
  } else if (result.ok() || node::depends_on_names(result.error())) {
    co_return violation("attack " + std::to_string(choice) + " of " + tenant.name + " on " + victim + ": " +
                        (result.ok() ? "ok" : result.error().to_string()));
  }
  co_return Status();
}

Task<Status> Tenants::verify_all() {
  std::set<chunker::Etag> manifests;
  for (Tenant& tenant : tenants_)
    for (const std::size_t number : tenant.files) {
      const std::string path = tenant_file(tenant, number);
      const auto found = co_await tenant.actor.read(path);
      const auto inode = co_await admin_.client().names.stat(path, false, kActorTimeout);
      if (found.is(Code::cancelled) || inode.is(Code::cancelled)) co_return Code::cancelled;
      if (!found.ok() || !inode.ok() || found->content != tenant_content(number))
        co_return violation(path + " is lost");
      if (inode->manifest && !manifests.insert(inode->manifest->etag).second)
        co_return violation(path + " shares its chunk with another tenant");
    }
  co_return Status();
}

}  // namespace vnetfs::sim::features
