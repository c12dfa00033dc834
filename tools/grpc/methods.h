// The handlers of the methods in vortex.proto.
#pragma once

#include <vortex.pb.h>

#include <functional>
#include <map>

#include "node/client/remote/client_parts.h"
#include "node/gateway/http/shared_limit.h"
#include "tools/grpc/call.h"
#include "tools/grpc/names.h"

namespace vnetfs::rpc {

namespace pb = ::vortex::v1;

// The maximum size of the data in one message.
inline constexpr std::size_t kMessageDataMax = 1 * kMiB;

// A call that has proven an access key.
struct Context {
  Call& call;
  const std::string& host;    // of the client
  node::ClientParts& client;  // of that key
  gateway::SharedLimit& memory;
  node::RemoteNamespace names;  // for one change, with the caller's operation id
  const Duration timeout = client.timeout;

  node::Change change_if(const auto& request) {
    node::Change conditional = names.change(timeout);
    if (request.has_if_version()) conditional.only_if.version = request.if_version();
    return conditional;
  }
};

using Handler = std::function<Task<Status>(Context&)>;
using Methods = std::map<std::string, Handler>;  // by names like "Files/Stat"

template <class Request, class Response>
Task<Status> serve_unary(Task<Status> (*answer)(Context&, const Request&, Response&), Context& context) {
  Request request;
  Response response;
  CO_RETURN_IF_ERROR(co_await context.call.receive(request));
  CO_RETURN_IF_ERROR(co_await answer(context, request, response));
  co_return co_await context.call.send(response);
}

template <class Request, class Response>
Handler unary(Task<Status> (*answer)(Context&, const Request&, Response&)) {
  return [answer](Context& context) { return serve_unary(answer, context); };
}

Methods name_methods();
Methods content_methods();
Methods admin_methods();
Task<Status> serve_open_file(Context& context);

void set_time(google::protobuf::Timestamp& into, std::int64_t nanoseconds);
Result<node::FileTime> time_of(const google::protobuf::Timestamp& time);
void describe(const node::Inode& inode, pb::FileInfo& into);
Task<Status> describe(Task<Result<node::Inode>> operation, pb::FileInfo& into);
Result<node::Attributes> attributes_of(Env& env, const pb::NewAttributes& given, std::uint32_t default_mode);
inline std::uint64_t length_of(const pb::Range& range) { return range.has_length() ? range.length() : UINT64_MAX; }

}  // namespace vnetfs::rpc
