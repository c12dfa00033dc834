#include "tools/grpc/dispatcher.h"

#include "base/hash.h"
#include "net/member_hosts.h"
#include "node/model/access/key_use.h"

namespace vnetfs::rpc {

namespace {

constexpr Duration kCheckKeyEvery = seconds(10);
constexpr std::size_t kOperationIdMin = 16, kOperationIdMax = 128;

// The id is mixed with the secret, so that no client can take the id of another one, or learn its result.
Result<std::optional<node::OperationId>> operation_of(const Call& call, const net::AccessKey& key) {
  std::optional<node::OperationId> operation;
  const std::string id(call.header("vortex-operation-id"));
  if (id.empty()) return operation;
  if (id.size() < kOperationIdMin || id.size() > kOperationIdMax)
    return Error(Code::invalid_argument, "vortex-operation-id must have 16 to 128 characters");
  const Id mixed = hmac_sha256(encode(key.secret), as_bytes(call.method() + " " + id));
  std::copy_n(mixed.bytes.begin(), sizeof(node::OperationId), operation.emplace().begin());
  return operation;
}

Task<Status> ping(const ParentNode* parent, Context& context) {
  pb::Empty empty;
  CO_RETURN_IF_ERROR(co_await context.call.receive(empty));
  if (!parent->ready()) co_return Error(Code::too_few_nodes, "this node cannot read the metadata now");
  co_return co_await context.call.send(empty);
}

}  // namespace

Dispatcher::Dispatcher(Env& env, ParentNode& parent, gateway::KeyClients& keys, Connections& connections,
                       const ServerLimits& limits)
    : parent_(parent),
      keys_(keys),
      connections_(connections),
      public_methods_(standard_methods([&parent] { return parent.ready(); })),
      memory_(env.loop(), limits.memory),
      anonymous_(limits.calls / 4, "calls without a key are in progress"),
      authenticating_(limits.calls, "calls wait for the check of their key"),
      authenticated_(limits.calls, "calls are in progress") {
  const Methods own = {{"Files/Ping", std::bind_front(ping, &parent)}};
  for (const Methods& group : {own, name_methods(), content_methods(), admin_methods()})
    for (const auto& [name, handler] : group) methods_["/vortex.v1." + name] = handler;
}

Task<void> Dispatcher::serve(std::unique_ptr<Call> call) {
  const Status result = co_await call->serve(handle(*call));
  const std::string& method = call->method();
  parent_.count({.method = methods_.contains(method) ? method.substr(method.rfind('/') + 1) : "other",
                 .result = result.ok() ? "ok" : error_name(result.error()),
                 .calls = 1,
                 .received = call->received(),
                 .sent = call->sent()});
}

Task<Status> Dispatcher::handle(Call& call) {
  CO_ASSIGN_OR_RETURN(const gateway::RequestOrigin origin, connections_.origin_of(call));
  const std::string& host = origin.address;
  if (const auto open = public_methods_.find(call.method()); open != public_methods_.end()) {
    CO_ASSIGN_OR_RETURN(const auto slot, anonymous_.admit(net::host_key(host)));
    co_return co_await open->second(call);
  }
  const auto method = methods_.find(call.method());
  if (method == methods_.end()) co_return Code::unknown_method;
  CO_ASSIGN_OR_RETURN(const net::AccessKey key, co_await authenticate(call, host));
  const std::string id = node::AccessKeyText::id_of(key.secret), tenant(key.rights->tenant());
  const std::string party = net::share_of(key.rights.get(), id);
  CO_ASSIGN_OR_RETURN(const auto slot, authenticated_.admit(party, key.rights->administrator()));
  const auto connection = connections_.protect(call.peer(), party);
  const node::KeyUse use = origin.uses_tls ? node::KeyUse::ordinary : node::KeyUse::without_tls;
  CO_ASSIGN_OR_RETURN(const auto client, co_await keys_.client(node::credential_for(id, use), key.secret, tenant));
  CO_ASSIGN_OR_RETURN(const auto operation, operation_of(call, key));
  Context context{call, host, client->parts, memory_, {call.env(), client->parts.files, operation}};
  call.allow_large_messages();
  TaskGroup checking(call.env().loop());
  checking.spawn(cancel_when_revoked(call, id));
  const Status result = co_await method->second(context);
  co_await checking.stop();
  co_return result;
}

// Nodes refuse such a key. But an idle open file and the read of a hole ask no node, and would keep their shares.
Task<void> Dispatcher::cancel_when_revoked(Call& call, std::string key) {
  while (true) {
    const Status slept = co_await sleep_for(call.env(), kCheckKeyEvery);
    if (!slept.ok()) co_return;
    const auto found = co_await parent_.find_key(key);
    if (found.is(Code::not_found)) co_return call.cancel();
  }
}

Task<Result<net::AccessKey>> Dispatcher::authenticate(Call& call, std::string host) {
  constexpr std::string_view kBearer = "Bearer ";
  const std::string_view header = call.header("authorization");
  if (!header.starts_with(kBearer))
    co_return Error(Code::unauthenticated, "send an access key in the metadata, as 'authorization: Bearer KEY'");
  const auto given = node::AccessKeyText::parse(header.substr(kBearer.size()));
  if (!given.ok()) co_return Error(Code::unauthenticated, std::string(given.error().message()));
  CO_ASSIGN_OR_RETURN(const auto slot, authenticating_.admit(net::host_key(host)));
  auto key = co_await keys_.find(given->id(), host);
  if (key.is(Code::not_found) || (key.ok() && !(key->secret == given->secret)))
    co_return Error(Code::unauthenticated, "the access key is unknown to this cluster, was revoked or has expired");
  co_return key;
}

}  // namespace vnetfs::rpc
