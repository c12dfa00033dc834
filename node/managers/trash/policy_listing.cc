#include "node/managers/trash/policy_listing.h"

#include <algorithm>

#include "net/messages/policies.h"
#include "net/typed_handlers.h"
#include "node/model/schema/quota.h"
#include "node/server/quotas/ancestry.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

namespace {

constexpr std::uint32_t kPoliciesAtOnce = 256;
// A request reads from every partition, so only a few of one access key run at once.
constexpr std::size_t kPolicyListingBytes = ResponseMemory::kKeyBytesMax / 4;

// Moves the position behind the page.
Task<Result<dht::Page>> read_policies(Tree& tree, net::PolicyPosition& at, Duration timeout) {
  const bool quotas = at.range == tree.trash().bins().size();
  const dht::Key first = quotas ? quota_key(Id()) : key_of(tree.trash().bins()[at.range], RecordKind::retention);
  const ByteVector end = quotas ? quotas_changed_key().name : end_of(RecordKind::retention);
  ByteVector from = std::clamp(at.name, first.name, end);
  const dht::ScanLimits limits{.records = kPoliciesAtOnce};
  CO_ASSIGN_OR_RETURN(dht::Page page,
                      co_await tree.records().scan(first.partition_key, std::move(from), end, limits, timeout));
  at.name = page.next;
  if (at.name.empty()) ++at.range;
  co_return page;
}

Task<Result<bool>> may_read_directory(const Caller& caller, Ancestry& ancestry, Id directory, Duration timeout) {
  if (caller.may(Permission::read, Path())) co_return true;
  auto path = co_await ancestry.path_of(directory, timeout);
  if (!path.ok() && !path.is(Code::not_found)) co_return path.error();
  co_return path.ok() && caller.may(Permission::read, *path);
}

Task<Result<net::ListPoliciesResponse>> list_policies(FileService& files, ResponseMemory& memory,
                                                      net::RequestContext context, net::PolicyPosition at) {
  const Caller caller = files.caller_of(context);
  if (at.name.size() > kNameMax) co_return Error(Code::invalid_argument, "not a position in the list of policies");
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve(caller.key, kPolicyListingBytes));
  Env& env = files.env();
  Tree& tree = files.names().tree();
  const std::size_t bins = tree.trash().bins().size();
  if (bins == 0) co_return Error(Code::busy, "the node is starting");
  const Instant enough = env.now() + time_left(env, context) / 4;
  Ancestry ancestry(env, tree.records());
  net::ListPoliciesResponse response;
  while (at.range <= bins && !response.next) {
    const bool quota = at.range == bins;
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await read_policies(tree, at, time_left(env, context)));
    for (dht::Record& record : page.records) {
      if (record.key.name.size() != 1 + Id::kSize) continue;
      net::ListedPolicy listed{.quota = quota, .record = std::move(record.value)};
      std::copy(record.key.name.begin() + 1, record.key.name.end(), listed.directory.bytes.begin());
      CO_ASSIGN_OR_RETURN(const bool shown,
                          co_await may_read_directory(caller, ancestry, listed.directory, time_left(env, context)));
      if (shown) response.policies.push_back(std::move(listed));
    }
    if (at.range <= bins && (response.policies.size() >= kPoliciesAtOnce || env.now() >= enough)) response.next = at;
  }
  co_return response;
}

}  // namespace

void serve_policy_listing(net::Dispatcher& dispatcher, FileService& files) {
  auto memory = std::make_shared<ResponseMemory>(files.env().loop());
  dispatcher.on<net::ListPolicies>([&files, memory](net::RequestContext context, net::ListPoliciesRequest request) {
    return list_policies(files, *memory, std::move(context), std::move(request.from));
  });
}

}  // namespace vnetfs::node
