#include "node/gateway/s3/slow_response.h"

#include "node/gateway/http/xml.h"

namespace vnetfs::gateway {

namespace {

// The second one after a client has closed its connection cannot be written.
constexpr Duration kSignOfLife = milliseconds(500);

}  // namespace

Task<void> SlowResponse::show_signs_of_life() {
  Status alive = co_await sleep_for(env_, kSignOfLife);
  while (alive.ok()) {
    alive = co_await http_.write(as_bytes(" "));
    client_gone_ = !alive.ok();
    if (alive.ok()) alive = co_await sleep_for(env_, kSignOfLife);
  }
}

Task<Reply> SlowResponse::send(HttpResponse head, Task<Reply> work) {
  head.add("Content-Type", "application/xml");
  Status begun = co_await http_.begin_response(std::move(head), std::nullopt);
  const std::string declaration = XmlWriter::declaration();
  if (begun.ok()) begun = co_await http_.write(as_bytes(declaration));
  if (!begun.ok()) co_return already_sent();
  signs_of_life_.spawn(show_signs_of_life());
  Reply reply = co_await std::move(work);
  co_await signs_of_life_.stop();
  if (reply.error) reply.body = error_xml(reply, http_.request().path, std::string());
  std::string_view body = reply.body;
  if (body.starts_with(declaration)) body.remove_prefix(declaration.size());
  Status sent = co_await http_.write(as_bytes(body));
  if (sent.ok()) sent = co_await http_.end_body();
  if (!sent.ok()) http_.close();
  co_return already_sent();
}

}  // namespace vnetfs::gateway
