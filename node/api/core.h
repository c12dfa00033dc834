// Shared by a Client and the objects that use its connection.
#pragma once

#include "node/api/convert.h"
#include "node/api/engine.h"

namespace vortex {

class Client::Core {
 public:
  explicit Core(std::shared_ptr<node::Engine> e) : engine(std::move(e)) {}
  const std::shared_ptr<node::Engine> engine;

  // Runs the task that `make` returns on the loop thread. `make` and its captures live until the task has ended.
  template <class T, class Make, class Convert = std::identity>
  void start(Done<T> done, Make make, Convert convert = Convert()) {
    using Internal = typename std::invoke_result_t<Make, node::ClientParts&>::value_type;
    auto answer = [done = std::move(done), convert](Internal result) {
      done(public_result<T>(std::move(result), convert));
    };
    engine->start<typename Internal::value_type>(std::move(make), std::move(answer));
  }

  // Makes a blocking call of an asynchronous one, which `begin` starts with the given callback.
  template <class T>
  Result<T> wait(const std::function<void(Done<T>)>& begin) {
    if (engine->in_callback()) return to_public(node::Engine::would_deadlock());
    auto answer = std::make_shared<std::promise<Result<T>>>();
    auto future = answer->get_future();
    begin([answer](Result<T> result) { answer->set_value(std::move(result)); });
    return future.get();
  }

  // Like start(), and waits for the result.
  template <class T, class Make, class Convert = std::identity>
  Result<T> run(Make make, Convert convert = Convert()) {
    return wait<T>([&](Done<T> done) { start(std::move(done), make, convert); });
  }
};

}  // namespace vortex
