#include "node/server/checks/observers.h"

#include <algorithm>

namespace vnetfs::node {

namespace {

struct PossibleObserver {
  NodeId id;
  net::FailureDomains domains;
  bool works = true;
};

// Null if there is none. Of two machines, each provides one observer, so a fault between them is blamed on neither.
const PossibleObserver* next_observer(const std::vector<PossibleObserver>& members, std::size_t index,
                                      const PossibleObserver* first) {
  const net::FailureDomains &own = members[index].domains, &taken = first ? first->domains : own;
  auto drawbacks = [&](const PossibleObserver& member) {
    return std::tuple(member.domains.machine == taken.machine, member.domains.machine == own.machine, !member.works);
  };
  const PossibleObserver* best = nullptr;
  for (std::size_t step = 1; step < members.size(); ++step) {
    const PossibleObserver& member = members[(index + step) % members.size()];
    if (member.domains.disk == own.disk || member.domains.disk == taken.disk) continue;
    if (!best || drawbacks(member) < drawbacks(*best)) best = &member;
    if (drawbacks(*best) == std::tuple(false, false, false)) break;
  }
  return best;
}

}  // namespace

CheckDuties check_duties(const dht::MemberDirectory& directory, const NodeId& self) {
  std::vector<PossibleObserver> members;
  for (std::size_t index = 0; index < directory.size(); ++index) {
    const NodeId& id = directory.id_at(index);
    if (dht::is_member(directory.state_at(index))) members.push_back({id, directory.domains(id), directory.works(id)});
  }
  std::ranges::sort(members, {}, &PossibleObserver::id);
  CheckDuties duties;
  for (std::size_t index = 0; index < members.size(); ++index) {
    const PossibleObserver* first = next_observer(members, index, nullptr);
    const PossibleObserver* second = first ? next_observer(members, index, first) : nullptr;
    const NodeId& id = members[index].id;
    if (!second || (id != self && first->id != self && second->id != self)) continue;
    if (id != self) duties.observed[id] = first->id == self ? second->id : first->id;
    duties.peers.insert({id, first->id, second->id});
  }
  duties.peers.erase(self);
  return duties;
}

}  // namespace vnetfs::node
