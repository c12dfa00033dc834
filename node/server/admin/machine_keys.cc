#include "node/server/admin/machine_keys.h"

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

// A file that cannot be read or understood is not overwritten.
Task<Status> provide_machine_key(Env& env, dht::Membership& membership, AccessRegistry& registry, std::string label,
                                 const MachineKeyFile& file) {
  const auto saved = co_await file.read();
  if (!saved.is(Code::not_found)) {
    if (!saved.ok()) co_return saved.error();
    CO_ASSIGN_OR_RETURN(const AccessKeyText old, AccessKeyText::parse(*saved));
    const auto found = co_await registry.find_key(old.id(), kMachineKeyTimeout);
    if (found.ok()) co_return Status();
    if (!found.is(Code::not_found)) co_return found.error();
  }
  AccessKeyText key{.cluster = membership.cluster()};
  CO_ASSIGN_OR_RETURN(key.secret, co_await registry.create_machine_key(membership.id(), label, kMachineKeyTimeout));
  const Status written = co_await file.write(key.to_text() + "\n");
  if (written.ok()) env.log().info("node", "created the root key of this machine", Field("key", key.id()));
  if (!written.ok()) env.log().warn("node", "cannot write the root key", Field("error", written.error()));
  co_return written;
}

Task<Status> revoke_abandoned_keys(Env& env, dht::Membership& membership, AccessRegistry& registry) {
  CO_ASSIGN_OR_RETURN(const std::vector<AccessKeyInfo> keys, co_await registry.keys(kMachineKeyTimeout));
  for (const AccessKeyInfo& key : keys) {
    if (!key.holder || !is_former_member(membership, *key.holder)) continue;
    CO_RETURN_IF_ERROR(co_await registry.revoke_key(key.id, kMachineKeyTimeout));
    env.log().info("node", "revoked the root key of a former member", Field("key", key.id), Field("label", key.label));
  }
  co_return Status();
}

}  // namespace

Task<void> keep_machine_key(Env& env, dht::Membership& membership, AccessRegistry& registry, std::string machine,
                            MachineKeyFile file) {
  Status status;
  while (!status.is(Code::cancelled)) {
    if (!is_former_member(membership, membership.id()))
      status = co_await provide_machine_key(env, membership, registry, "root of " + machine, file);
    if (!status.is(Code::cancelled)) status = co_await sleep_for(env, kOwnKeyCheckEvery);
  }
}

Task<void> revoke_keys_of_former_members(Env& env, dht::Membership& membership, AccessRegistry& registry,
                                         std::function<bool()> in_charge) {
  Status status;
  while (!status.is(Code::cancelled)) {
    if (membership.directory().size() > membership.directory().member_count() && in_charge())
      status = co_await revoke_abandoned_keys(env, membership, registry);
    if (!status.is(Code::cancelled)) status = co_await sleep_for(env, kFormerMembersCheckEvery);
  }
}

}  // namespace vnetfs::node
