#include "dht/groups/term_exchange.h"

#include <limits>

namespace vnetfs::dht::groups {

LeadershipReport TermExchange::leaderships_for(const NodeId& partner) {
  return {.digest = digests_.digest_for(partner), .count = leaderships_.reported()};
}

void TermExchange::on_leaderships(const NodeId& from, const LeadershipReport& report) {
  digests_.compare(from, report.digest);
  leaderships_.on_report(from, report.count);
}

std::vector<GroupTerm> TermExchange::newer_terms_for(const NodeId& leader) {
  std::vector<GroupTerm> newer;
  for (const auto& [id, group] : replicas_.all())
    if (auto term = group->raft().newer_term_for(leader)) newer.push_back({id, group->base().group_epoch, *term});
  return newer;
}

void TermExchange::on_newer_terms(const NodeId& from, const std::vector<GroupTerm>& groups) {
  for (const GroupTerm& one : groups) {
    auto group = replicas_.find(one.group);
    if (!group || group->base().group_epoch != one.group_epoch) continue;
    group->raft().on_newer_term(from, one.term, context_.env.now());
    context_.schedule(*group);
  }
}

void TermExchange::recheck(const NodeId& node) {
  for (const auto& [id, group] : replicas_.all()) {
    auto leader = group->raft().leader();
    if (!leader || leader->node != node) continue;
    group->raft().suspect_leader(node);
    group->recheck(context_.env.now());
    context_.schedule(*group);
  }
}

void TermExchange::replica_missing(const NodeId& node, GroupId id, std::uint64_t generation) {
  auto group = replicas_.find(id);
  if (!group) return;
  raft::Replica replica{.node = node, .generation = generation};
  if (group->raft().is_leader()) {
    if (group->raft().configuration().contains(replica)) group->note_lost(replica);
    return;
  }
  // A replica that does not exist any more does not lead, and never will.
  raft::Message message{.group = id,
                        .group_epoch = group->base().group_epoch,
                        .from = replica,
                        .to = group->base().self,
                        .boot_epoch = std::numeric_limits<std::uint64_t>::max(),
                        .kind = raft::MessageKind::stepped_down,
                        .term = group->raft().term()};
  group->step(message, context_.env.now());
  context_.schedule(*group);
}

}  // namespace vnetfs::dht::groups
