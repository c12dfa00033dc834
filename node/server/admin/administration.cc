#include "node/server/admin/administration.h"

#include "base/backoff.h"
#include "net/channel.h"
#include "net/typed_handlers.h"
#include "node/model/access/access_events.h"
#include "node/model/ledger/outbox.h"
#include "node/server/admin/upgrades.h"
#include "node/server/scan/led_records.h"
#include "node/server/tiers/tier_list.h"

namespace vnetfs::node {
namespace {

constexpr std::size_t kBytesAtOnce = 512 * kKiB;
constexpr std::size_t kRecordsAtOnce = 4096;

Task<Result<net::ReadRecordsResponse>> read_page_of_records(Env& env, dht::RecordCursor& cursor) {
  net::ReadRecordsResponse page;
  for (std::size_t bytes = 0;; cursor.next()) {
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env));
    if (cursor.done()) co_return page;
    dht::PackedRecordPtr record = cursor.record();
    dht::Key key = record->key().copy();
    if (bytes >= kBytesAtOnce || page.records.size() == kRecordsAtOnce) {
      page.more = true;
      page.next_partition_key = key.partition_key;
      page.next_name = std::move(key.name);
      co_return page;
    }
    if (AccessRegistry::keeps(key.partition_key) || dht::DecisionStore::is_secret(key) ||
        key == TierList::record_key() || record->size() == 0)
      continue;
    if (record->in_file()) {
      CO_ASSIGN_OR_RETURN(record, co_await dht::with_value(cursor.tables(), record));
    }
    bytes += record->size() + key.name.size() + sizeof(Id);
    page.records.push_back({key.partition_key, std::move(key.name), to_vector(record->value())});
  }
}

// The records lack the writes of a transaction until it is finished here, though other partitions may have theirs. If
// its coordinator has died, that takes two passes of the resolver.
Task<Status> await_transactions(Env& env, const LedRecords& led, dht::PartitionNumber partition, Instant deadline) {
  std::vector<dht::TransactionId> awaited;
  if (const dht::Partition* state = led.state(partition))
    for (const auto& prepared : state->intents().prepared()) awaited.push_back(prepared.first);
  for (Backoff backoff(env, deadline, milliseconds(5), milliseconds(500)); !awaited.empty();) {
    if (backoff.expired()) co_return Error(Code::busy, "the partition has unfinished transactions");
    CO_RETURN_IF_ERROR(co_await backoff.pause());
    const dht::Partition* state = led.state(partition);
    std::erase_if(awaited, [state](const auto& id) { return !state || !state->intents().prepared().contains(id); });
  }
  co_return Status();
}

}  // namespace

// Returns raw records, for the consistency check in node/server/namespace/audit.h. Those that contain secrets are left
// out, and so is the ledger.
Task<Result<net::ReadRecordsResponse>> Administration::answer(net::ReadRecordsRequest request, Duration timeout) {
  Instant deadline = env_.now() + timeout;
  HostRecords led(metadata_.host());
  if (request.name.empty()) CO_RETURN_IF_ERROR(co_await await_transactions(env_, led, request.partition, deadline));
  const dht::Partition* state = led.state(request.partition);
  if (!state) co_return Code::not_leader;
  dht::CursorOptions options{.caching = dht::Caching::bypass};
  if (request.epoch != 0) {
    // A new leader may not have applied the epoch yet.
    const std::optional<dht::Version> position = state->epochs().position_of(request.epoch);
    if (!position) co_return Error(Code::busy, "the partition does not have the snapshot");
    options.positions.front() = *position;
  }
  const dht::Key from{request.partition_key, std::move(request.name)};
  const dht::RecordRange range =
      dht::RecordRange::between(from, dht::first_key_of(section_of(RecordKind::pending_events)));
  const auto cursor = std::make_unique<dht::RecordCursor>(state->records().view(), range, std::move(options));
  auto page = co_await read_page_of_records(env_, *cursor);
  if (!page.is(Code::cancelled) && !led.state(request.partition)) co_return Code::not_leader;
  co_return std::move(page);
}

Task<Result<net::CreateTokenResponse>> Administration::act(LedgerEvent event, net::CreateTokenRequest request,
                                                           Duration timeout) {
  dht::TokenLimits limits;
  limits.uses = request.uses;
  if (request.life_s > static_cast<std::uint64_t>(to_seconds(kTokenLifeMax)))
    co_return Error(Code::invalid_argument, "a token can be valid for at most one year");
  limits.lifetime = seconds(request.life_s);
  const net::JoinToken token = dht::draft_token(membership_, env_.random());
  event.with("id", token.id()).with("uses", request.uses).with("seconds", request.life_s).action = "token create";
  RecordedAct recorded(env_, metadata_.records(), std::move(event));
  AccessRegistry registry(env_, recorded);
  CO_RETURN_IF_ERROR(co_await registry.add_token(token.secret, limits, timeout));
  const WallTime expires = env_.clock().wall_now() + limits.lifetime;
  co_return net::CreateTokenResponse{token.to_text(), token.id(), expires.time_since_epoch().count()};
}

Task<Result<net::ListTokensResponse>> Administration::answer(net::ListTokensRequest, Duration timeout) {
  CO_ASSIGN_OR_RETURN(std::vector<JoinTokenInfo> tokens, co_await registry_.tokens(timeout));
  net::ListTokensResponse response;
  for (const JoinTokenInfo& info : tokens) {
    const auto redeemed = static_cast<std::uint32_t>(info.redeemed_by.size());
    response.tokens.push_back({info.id, info.created_ns, info.expires_ns, info.uses_left, redeemed, info.maker});
  }
  co_return response;
}

Task<Status> Administration::act(LedgerEvent event, net::RevokeTokenRequest request, Duration timeout) {
  event.with("id", request.id).action = "token revoke";
  RecordedAct recorded(env_, metadata_.records(), std::move(event));
  AccessRegistry registry(env_, recorded);
  co_return co_await registry.revoke_token(std::move(request.id), timeout);
}

Task<Status> Administration::act(LedgerEvent event, net::ReplaceSecretRequest, Duration timeout) {
  event.action = "secret replace";
  RecordedAct recorded(env_, metadata_.records(), std::move(event));
  dht::DecisionStore decisions(env_, recorded);
  co_return co_await decisions.request_secret(timeout);
}

void Administration::serve(net::Dispatcher& dispatcher) {
  serve_upgrades(env_, dispatcher, membership_, metadata_.records());
  dispatcher.on<net::CreateToken, net::RevokeToken, net::ReplaceSecret>(
      [this](net::RequestContext context, auto request) {
        return act(event_by(context.peer->rights.get(), ""), std::move(request), context.deadline - env_.now());
      });
  dispatcher.on<net::ListTokens, net::ReadRecords>([this](net::RequestContext context, auto request) {
    return answer(std::move(request), context.deadline - env_.now());
  });
}

}  // namespace vnetfs::node
