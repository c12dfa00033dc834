// Typed handlers: implements Dispatcher::on(). Separate from dispatcher.h because it needs the definition of Channel;
// included by channel.h.
#pragma once

#include <memory>
#include <type_traits>
#include <utility>

#include "net/channel.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

namespace detail {

template <class Response>
void respond(Channel& channel, const MethodInfo& method, std::uint64_t id, Result<Response>& result) {
  if (!result.ok()) return channel.answer(method, id, result.error());
  channel.answer(method, id, Encodable(*result), Buffer());
}
template <class Method>
void respond(Channel& channel, const MethodInfo& method, std::uint64_t id, Result<Reply<Method>>& result) {
  if (!result.ok()) return channel.answer(method, id, result.error());
  channel.answer(method, id, Encodable(result->response), std::move(result->payload));
}
inline void respond(Channel& channel, const MethodInfo& method, std::uint64_t id, Status& result) {
  if (!result.ok()) return channel.answer(method, id, result.error());
  channel.answer(method, id, Encodable(Empty()), Buffer());
}

template <class Answer>
Task<void> respond_later(Channel& channel, const MethodInfo& method, std::uint64_t id, Task<Answer> task) {
  Answer result = co_await std::move(task);
  if (channel.finish(id)) respond(channel, method, id, result);
}

template <class Answer, class Method>
concept AnswerTo = std::is_convertible_v<typename Answer::value_type, Reply<Method>> ||
                   (std::is_same_v<Answer, Status> && std::is_same_v<typename Method::Response, Empty>);

template <class T>
struct TaskValue : std::false_type {};
template <class T>
struct TaskValue<Task<T>> : std::true_type {};

template <class F, class Request>
constexpr bool is_task_handler() {
  if constexpr (std::is_invocable_v<const F&, RequestContext, Request>) {
    return TaskValue<std::invoke_result_t<const F&, RequestContext, Request>>::value;
  } else {
    return false;
  }
}

template <class Method, class F>
class TypedHandler final : public Handler {
 public:
  explicit TypedHandler(F f) : function_(std::move(f)) {}
  const MethodInfo& method() const override { return Method::kInfo; }
  Status serve(Channel& channel, RequestContext context, ByteView body) const override {
    typename Method::Request request{};
    RETURN_IF_ERROR(Decodable(request).decode(body));
    std::uint64_t id = context.request;
    if constexpr (is_task_handler<F, typename Method::Request>()) {
      Instant deadline = context.deadline;
      auto task = function_(std::move(context), std::move(request));
      static_assert(AnswerTo<typename decltype(task)::value_type, Method>);
      channel.spawn(id, Method::kInfo, deadline, respond_later(channel, Method::kInfo, id, std::move(task)));
    } else {
      auto result = function_(context, request);
      static_assert(!TaskValue<decltype(result)>::value, "a coroutine takes its parameters by value");
      static_assert(AnswerTo<decltype(result), Method>);
      respond(channel, Method::kInfo, id, result);
    }
    return Status();
  }

 private:
  F function_;
};

}  // namespace detail

template <class Method, class F>
void Dispatcher::add_typed(F handler) {
  add(Method::kInfo.number, std::make_unique<detail::TypedHandler<Method, F>>(std::move(handler)));
}

}  // namespace vnetfs::net
