#include "node/server/admin/machine_keys.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/log.h"

namespace vnetfs::node {

namespace {

constexpr Duration kMachineKeyTimeout = seconds(10);
constexpr Duration kOwnKeyCheckEvery = seconds(10), kFormerMembersCheckEvery = seconds(5);

// False for a node that is not known here yet.
bool is_former_member(dht::Membership& membership, const NodeId& id) {
  const auto member = membership.directory().find(id);
  return member && !dht::is_member(member->state);
}

// `not_found` if the machine needs a new key.
Task<Status> check_machine_key(AccessRegistryAdapter& registry, const MachineKeyFile& file) {
  CO_ASSIGN_OR_RETURN(const std::string saved, co_await file.read());
  const auto key = AccessKeyText::parse(saved);
  if (!key.ok()) co_return Code::not_found;
  registry.set_machine_key(key->secret);
  CO_RETURN_IF_ERROR(co_await registry.access().find_key(key->id(), kMachineKeyTimeout));
  co_return Status();
}

Task<Status> replace_machine_key(Env& env, dht::Membership& membership, AccessRegistryAdapter& registry,
                                 std::string label, const MachineKeyFile& file) {
  AccessKeyText key{.cluster = membership.cluster()};
  CO_ASSIGN_OR_RETURN(key.secret,
                      co_await registry.access().create_machine_key(membership.id(), label, kMachineKeyTimeout));
  registry.set_machine_key(key.secret);
  while (true) {
    const Status written = co_await file.write(key.to_text() + "\n");
    if (written.ok()) break;
    if (written.is(Code::cancelled)) co_return written;
    env.log().warn("node", "cannot write the root key", Field("error", written.error()));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, kOwnKeyCheckEvery));
  }
  env.log().info("node", "created the root key of this machine", Field("key", key.id()));
  co_return Status();
}

Task<Status> revoke_abandoned_keys(Env& env, dht::Membership& membership, AccessRegistry& registry,
                                   std::vector<net::Problem>& spared) {
  CO_ASSIGN_OR_RETURN(const std::vector<AccessKeyInfo> keys, co_await registry.keys(kMachineKeyTimeout));
  // A key on the disk of a member, or one that an administrator has created.
  const bool has_successor = std::ranges::any_of(keys, [&membership](const AccessKeyInfo& key) {
    if (key.holder) return !is_former_member(membership, *key.holder);
    return key.label != kRootKeyLabel && to_strings(key.rules) == to_strings(Rights::everything().rules());
  });
  for (const AccessKeyInfo& key : keys) {
    if (!key.holder || !is_former_member(membership, *key.holder)) continue;
    if (key.label == kRootKeyLabel || !has_successor) {
      spared.push_back(
          {"the access key " + key.id + " has all rights, and is still on the disk of the removed node " +
               key.holder->short_hex(),
           "give its users a key from 'vortex key create rwa:/', and then revoke it: vortex key revoke " + key.id});
      continue;
    }
    CO_RETURN_IF_ERROR(co_await registry.revoke_key(key.id, kMachineKeyTimeout));
    env.log().info("node", "revoked the root key of a former member", Field("key", key.id), Field("label", key.label));
  }
  co_return Status();
}

Task<JobRun> provide_machine_key(Env& env, dht::Membership& membership, AccessRegistryAdapter& registry,
                                 const std::string& machine, const MachineKeyFile& file) {
  Status status = co_await check_machine_key(registry, file);
  if (!membership.takes_part() || is_former_member(membership, membership.id()))
    co_return JobRun::skipped(env.now() + kOwnKeyCheckEvery);
  if (status.is(Code::not_found))
    status = co_await replace_machine_key(env, membership, registry, machine_key_label(machine), file);
  co_return JobRun(env.now() + kOwnKeyCheckEvery, status);
}

Task<JobRun> check_former_members(Env& env, dht::Membership& membership, AccessRegistry& registry,
                                  const std::function<bool()>& in_charge, const net::ReportProblems& report) {
  const dht::MemberDirectory& nodes = membership.directory();
  std::vector<net::Problem> spared;
  Status status;
  const bool has_former = nodes.size() > nodes.member_count();
  if (has_former && membership.takes_part() && in_charge())
    status = co_await revoke_abandoned_keys(env, membership, registry, spared);
  report(std::move(spared));
  co_return JobRun(has_former ? env.now() + kFormerMembersCheckEvery : kWhenWoken, status);
}

}  // namespace

Job keep_machine_key(Env& env, dht::Membership& membership, AccessRegistryAdapter& registry, std::string machine,
                     MachineKeyFile file) {
  auto run_once = [&, machine, file] { return provide_machine_key(env, membership, registry, machine, file); };
  return {.name = "machine-key", .run_once = run_once, .stalled_after = 6 * kMachineKeyTimeout};
}

void revoke_keys_of_former_members(Env& env, JobScheduler& jobs, dht::Membership& membership, AccessRegistry& registry,
                                   std::function<bool()> in_charge, net::ReportProblems report) {
  auto run_once = [&, in_charge, report] { return check_former_members(env, membership, registry, in_charge, report); };
  const JobHandle job = jobs.start({.name = "former-member-keys", .run_once = run_once});
  membership.directory().observe([job](const dht::Member& member, const dht::MemberChange&) {
    if (!dht::is_member(member.state)) job.wake(kFormerMembersCheckEvery);
  });
}

}  // namespace vnetfs::node
