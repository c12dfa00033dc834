#include "net/basic_service.h"

#include "net/channel.h"
#include "net/messages/basic.h"

namespace vnetfs::net {

void serve_basics(Dispatcher& dispatcher) {
  dispatcher.on<Echo>([](RequestContext& context, EchoRequest& request) -> Result<Reply<Echo>> {
    return Reply<Echo>({std::move(request.data)}, std::move(context.payload));
  });
  dispatcher.on<EchoBulk>([](RequestContext& context, EchoBulkRequest& request) -> Result<Reply<EchoBulk>> {
    const auto size = static_cast<std::uint32_t>(context.payload.size());
    if (request.answer_bytes > size)
      return Error(Code::invalid_argument, "answer_bytes exceeds the size of the payload");
    return Reply<EchoBulk>({.received_bytes = size}, context.payload.slice(0, request.answer_bytes));
  });
}

}  // namespace vnetfs::net
