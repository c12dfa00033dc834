#include "net/basic_service.h"

#include "net/channel.h"
#include "net/messages/basic.h"

namespace vnetfs::net {

namespace {

Result<Reply<Echo>> echo(RequestContext& context, EchoRequest& request) {
  EchoResponse response;
  response.data = std::move(request.data);
  return Reply<Echo>(std::move(response), std::move(context.payload));
}

Result<Reply<EchoBulk>> echo_bulk(RequestContext& context, EchoBulkRequest& request) {
  EchoBulkResponse response;
  response.received_bytes = static_cast<std::uint32_t>(context.payload.size());
  if (request.answer_bytes > context.payload.size())
    return Error(Code::invalid_argument, "answer_bytes exceeds the size of the payload");
  return Reply<EchoBulk>(std::move(response), context.payload.slice(0, request.answer_bytes));
}

}  // namespace

void serve_basics(Dispatcher& dispatcher) {
  dispatcher.on<Echo>(echo);
  dispatcher.on<EchoBulk>(echo_bulk);
}

}  // namespace vnetfs::net
