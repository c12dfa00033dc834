#include "node/server/tenants/footprint_counter.h"

#include <set>

#include "node/model/access/access_changes.h"
#include "node/model/schema/summary.h"
#include "node/server/admin/ask_members.h"

namespace vnetfs::node {

namespace {

// Members get half of it to respond.
constexpr Duration kFootprintCountedWithin = seconds(1);

Task<void> review_shared(std::shared_ptr<UnrecordedChunks> chunks, bool reclaim) { co_await chunks->review(reclaim); }

}  // namespace

void CountedFootprint::take(const net::CountFootprintResponse& response) {
  unrecorded_[response.node] = response.unrecorded;
  if (response.least) least = std::min(least.value_or(*response.least), *response.least);
  if (response.least) first_counter = std::min(first_counter.value_or(response.node), response.node);
  for (const net::PartitionFootprint& each : response.partitions) {
    if (each.partition >= partitions_.size()) partitions_.resize(each.partition + 1);
    partitions_[each.partition] = each.bytes;
  }
}

void CountedFootprint::forget_members_except(const std::function<bool(const NodeId&)>& stays) {
  std::erase_if(unrecorded_, [&stays](const auto& each) { return !stays(each.first); });
}

std::uint64_t CountedFootprint::bytes() const {
  std::uint64_t sum = 0;
  for (const auto& partition : partitions_) sum += partition.value_or(0);
  for (const auto& [node, unrecorded] : unrecorded_) sum += unrecorded;
  return sum;
}

bool CountedFootprint::covers(std::size_t partitions) const {
  return partitions_.size() == partitions &&
         std::ranges::all_of(partitions_, [](auto bytes) { return bytes.has_value(); });
}

FootprintCounter::FootprintCounter(net::Dispatcher& dispatcher, dht::Membership& membership, dht::groups::Host& host,
                                   FreeSpace& space, UnrecordedChunks::Node node)
    : node_(std::move(node)),
      membership_(membership),
      led_(host),
      space_(space),
      unrecorded_(2 * kAccountsMax),
      reviews_(node_.env.loop()) {
  dispatcher.on<net::CountFootprint>(
      [this](net::RequestContext, net::CountFootprintRequest request) { return answer(request); });
}

std::shared_ptr<UnrecordedChunks> FootprintCounter::unrecorded(std::uint64_t tenant) {
  std::shared_ptr<UnrecordedChunks>& chunks = unrecorded_[tenant];
  if (!chunks) chunks = std::make_shared<UnrecordedChunks>(node_);
  return chunks;
}

void FootprintCounter::review_unrecorded(std::uint64_t tenant, bool reclaim) {
  if (!reviews_.cancelled()) reviews_.spawn(review_shared(unrecorded(tenant), reclaim));
}

std::uint64_t FootprintCounter::share_of_copy(std::uint64_t bytes) const {
  return bytes / std::max<std::uint64_t>(std::min<std::uint64_t>(membership_.settings().replicas, members()), 1);
}

Task<Result<net::CountFootprintResponse>> FootprintCounter::answer(net::CountFootprintRequest request) {
  const bool waits = request.need == net::SpaceNeed::now;
  if (request.need != net::SpaceNeed::none) space_.shorten_for(request.tenant, waits ? Duration(0) : kShortestGrace);
  const std::shared_ptr<UnrecordedChunks> chunks = unrecorded(request.tenant);
  net::CountFootprintResponse response{.node = node_.id};
  if (least_count) response.least = least_count(request);
  response.unrecorded =
      share_of_copy(chunks->bytes(UnrecordedChunks::Kind::copy)) + chunks->bytes(UnrecordedChunks::Kind::stripe);
  review_unrecorded(request.tenant, waits);
  // Nothing tells which tenant has sent them.
  node_.report_earlier_orphans();
  const dht::Key key = footprint_key(request.tenant);
  dht::RecordRange range = all_of_kind(key.partition_key, RecordKind::footprint);
  range.from = dht::RecordRange::between(key).from;
  for (const dht::PartitionNumber partition : led_.led()) {
    std::uint64_t total = 0;
    VisitRecord visit = [&](const dht::PackedRecord& record) {
      if (equal(record.key().name, key.name)) total = footprint_in(record.value());
      return false;
    };
    const Status read = co_await walk_records(node_.env, led_, partition, range, visit);
    if (read.is(Code::cancelled)) co_return read.error();
    if (read.ok()) response.partitions.push_back({partition, total});
  }
  co_return response;
}

Task<void> FootprintCounter::count(net::CountFootprintRequest request, CountedFootprint& counted) {
  auto take = [&counted](const net::CountFootprintResponse& response) { counted.take(response); };
  counted.least.reset();
  counted.first_counter.reset();
  const auto own = co_await answer(request);
  if (own.ok()) take(*own);
  const Instant deadline = node_.env.now() + kFootprintCountedWithin;
  co_await ask_members<net::CountFootprint>(node_.env, membership_, request, deadline, take);
  std::set<NodeId> alive{node_.id};
  membership_.directory().for_each([&alive](const dht::Member& member) {
    if (dht::is_member(member.state) && member.health != dht::Health::dead) alive.insert(member.id);
  });
  counted.forget_members_except([&alive](const NodeId& node) { return alive.contains(node); });
}

}  // namespace vnetfs::node
