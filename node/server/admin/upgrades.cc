#include "node/server/admin/upgrades.h"

#include <algorithm>
#include <map>

#include "base/bounded_tasks.h"
#include "base/log.h"
#include "net/call_until_accepted.h"
#include "net/typed_handlers.h"
#include "node/model/access/access_events.h"
#include "node/model/ledger/outbox.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kLevelCallsAtOnce = 64;
constexpr Duration kLevelStepTimeout = seconds(4);

Task<Result<net::NodeLevels>> store_level(dht::Membership& membership, net::StoreLevelRequest request) {
  // Until then, this may be a copy of the member's disk.
  if (!membership.takes_part()) co_return Error(Code::busy, "it does not take part in the cluster yet");
  if (request.level) CO_RETURN_IF_ERROR(co_await membership.promise_level(*request.level));
  co_return membership.levels();
}

// One request to all members. They are taken from the decisions, since gossip may not know the latest yet.
class LevelRound {
 public:
  LevelRound(Env& env, dht::Membership& membership) : env_(env), membership_(membership) {}

  Task<Status> run(const dht::ClusterDecisions& decisions, std::optional<net::FormatLevel> level) {
    request_.level = level;
    answers_.clear();
    BoundedTasks calls(env_.loop(), kLevelCallsAtOnce);
    for (const auto& member : decisions.members)
      if (dht::is_member(member.second.state)) (void)co_await calls.start(record_answer(member.first));
    co_return co_await calls.join();
  }

  net::FormatLevel newest() const {
    net::FormatLevel level = net::kFirstLevel;
    for (const auto& [id, levels] : answers_)
      if (levels.ok()) level = std::max(level, levels->supported.newest);
    return level;
  }

  Status check_all_support(net::FormatLevel level) const {
    for (const auto& [id, levels] : answers_) {
      if (!levels.ok()) return about(id, levels.error());
      if (levels->supported.newest < level)
        return about(id, Error(Code::precondition_failed, "its program does not support format level " +
                                                              std::to_string(level) + "; upgrade it first"));
    }
    return Status();
  }

  Status check_responders_use(net::FormatLevel level) const {
    for (const auto& [id, levels] : answers_)
      if (levels.ok() && levels->current < level) return about(id, Error(Code::busy, "it does not use the level yet"));
    return Status();
  }

 private:
  // The client must not take the member's error for one of its own connection.
  Error about(const NodeId& id, const Error& error) const {
    const bool lasts = error.is(Code::precondition_failed) || error.is(Code::unsupported_version);
    return Error(lasts ? Code::precondition_failed : Code::busy, "cannot finish the upgrade because of " +
                                                                     membership_.directory().name(id) + ": " +
                                                                     std::string(error.message()));
  }

  Task<Status> record_answer(NodeId id) {
    Result<net::NodeLevels> levels = co_await ask(id);
    answers_.emplace(id, std::move(levels));
    co_return Status();
  }

  Task<Result<net::NodeLevels>> ask(NodeId id) {
    if (id == membership_.id()) co_return co_await store_level(membership_, request_);
    const auto member = membership_.directory().find(id);
    if (!member) co_return Error(Code::busy, "it has joined, but its address is not known yet");
    if (member->health == dht::Health::dead)
      co_return Error(Code::precondition_failed, "it is dead; start it with the new version, or evict it");
    const net::Target target(id, member->address);
    auto calling =
        net::call_until_accepted<net::StoreLevel>(env_, membership_.peers(), target, request_, kLevelStepTimeout);
    CO_ASSIGN_OR_RETURN(const auto reply, co_await std::move(calling));
    co_return reply.response;
  }

  Env& env_;
  dht::Membership& membership_;
  net::StoreLevelRequest request_;
  std::map<NodeId, Result<net::NodeLevels>> answers_;
};

Task<Result<net::FinishUpgradeResponse>> finish_upgrade(Env& env, dht::Membership& membership, dht::Records& records,
                                                        LedgerEvent event) {
  RecordedAct recorded(env, records, std::move(event));
  dht::DecisionStore store(env, recorded);
  if (!membership.takes_part()) co_return Error(Code::busy, "this node is not ready yet");
  CO_ASSIGN_OR_RETURN(const dht::ClusterDecisions decisions, co_await store.all(kLevelStepTimeout));
  if (!decisions.settings) co_return Error(Code::busy, "the settings of the cluster are not recorded yet");
  LevelRound round(env, membership);
  CO_RETURN_IF_ERROR(co_await round.run(decisions, std::nullopt));
  const net::FormatLevel level = std::max(round.newest(), decisions.settings->format_level);
  if (level > decisions.settings->format_level) {
    // A refusal here leaves all members free to go back.
    CO_RETURN_IF_ERROR(round.check_all_support(level));
    CO_RETURN_IF_ERROR(co_await round.run(decisions, level));
    CO_RETURN_IF_ERROR(round.check_all_support(level));
    CO_ASSIGN_OR_RETURN(const auto settings, co_await store.raise_level(decisions, level, kLevelStepTimeout));
    env.log().info("members", "raised the format level of the cluster", Field("format_level", level));
    CO_RETURN_IF_ERROR(co_await membership.adopt(settings, membership.keys()));
    CO_RETURN_IF_ERROR(co_await round.run(decisions, std::nullopt));
  }
  CO_RETURN_IF_ERROR(round.check_responders_use(level));
  co_return net::FinishUpgradeResponse{level};
}

}  // namespace

void serve_upgrades(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, dht::Records& records) {
  dispatcher.on<net::StoreLevel>(
      [&](net::RequestContext, net::StoreLevelRequest request) { return store_level(membership, request); });
  dispatcher.on<net::FinishUpgrade>([&](net::RequestContext context, net::FinishUpgradeRequest) {
    return finish_upgrade(env, membership, records, event_by(context.peer->rights.get(), "upgrade finish"));
  });
}

}  // namespace vnetfs::node
