#include "dht/partition/sessions.h"

#include <algorithm>

#include "dht/partition/limits.h"

namespace vnetfs::dht {

std::vector<std::uint64_t> Sessions::open(std::uint64_t session) {
  std::vector<std::uint64_t> gone;
  while (sessions_.size() >= kSessionsMax) {
    gone.push_back(by_use_.front());
    close(by_use_.front());
  }
  Session& made = sessions_[session];
  made.position = by_use_.insert(by_use_.end(), session);
  return gone;
}

bool Sessions::close(std::uint64_t session) {
  auto at = sessions_.find(session);
  if (at == sessions_.end()) return false;
  by_use_.erase(at->second.position);
  outcomes_ -= at->second.outcomes.size();
  sessions_.erase(at);
  return true;
}

void Sessions::resume(std::uint64_t session, std::uint64_t acknowledged) {
  if (known(session) && acknowledged <= sessions_.at(session).base + kSessionWindow) return;
  close(session);
  open(session);
  sessions_.at(session).base = acknowledged;
}

std::uint64_t Sessions::acknowledged(std::uint64_t session) const {
  auto at = sessions_.find(session);
  return at == sessions_.end() ? 0 : at->second.base;
}

std::optional<Outcome> Sessions::lookup(OperationId operation, std::uint64_t acknowledged) {
  auto at = sessions_.find(operation.session);
  if (at == sessions_.end()) return Outcome{.kind = OutcomeKind::unknown_session};
  Session& session = at->second;
  by_use_.splice(by_use_.end(), by_use_, session.position);
  // Clients number operations only within the window, so they cannot have acknowledged more.
  acknowledged = std::min(acknowledged, session.base + kSessionWindow);
  for (; session.base < acknowledged; ++session.base) {
    if (session.outcomes.empty()) continue;
    session.outcomes.pop_front();
    --outcomes_;
  }
  if (operation.sequence < session.base) return Outcome{.kind = OutcomeKind::without_effect};
  const std::uint64_t ahead = operation.sequence - session.base;
  if (ahead >= kSessionWindow) return Outcome{.kind = OutcomeKind::busy};
  if (ahead >= session.outcomes.size() || session.outcomes[ahead] == kFresh) return std::nullopt;
  const Version version = session.outcomes[ahead];
  return Outcome{.kind = version == 0 ? OutcomeKind::without_effect : OutcomeKind::done, .version = version};
}

void Sessions::remember(OperationId operation, Version version) {
  auto at = sessions_.find(operation.session);
  CHECK(at != sessions_.end() && operation.sequence >= at->second.base);
  Session& session = at->second;
  const std::uint64_t ahead = operation.sequence - session.base;
  CHECK(ahead < kSessionWindow);
  if (session.outcomes.size() <= ahead) {
    outcomes_ += ahead + 1 - session.outcomes.size();
    session.outcomes.resize(ahead + 1, kFresh);
  }
  session.outcomes[ahead] = version;
}

void Sessions::encode(Encoder& out) const {
  out.put(static_cast<std::uint32_t>(by_use_.size()));
  for (std::uint64_t number : by_use_) {
    const Session& session = sessions_.at(number);
    out(number, session.base, static_cast<std::uint32_t>(session.outcomes.size()));
    for (Version version : session.outcomes) out.put(version);
  }
}

bool Sessions::decode(Decoder& in) {
  sessions_.clear();
  by_use_.clear();
  outcomes_ = 0;
  std::uint32_t count = 0;
  in.get(count);
  if (count > kSessionsMax) return false;
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
    std::uint64_t number = 0;
    std::uint32_t outcomes = 0;
    Session session;
    in(number, session.base, outcomes);
    if (!in.ok() || number == 0 || outcomes > kSessionWindow || sessions_.contains(number)) return false;
    for (std::uint32_t k = 0; k < outcomes; ++k) in.get(session.outcomes.emplace_back());
    outcomes_ += outcomes;
    session.position = by_use_.insert(by_use_.end(), number);
    sessions_.emplace(number, std::move(session));
  }
  return in.ok();
}

}  // namespace vnetfs::dht
