// Runs a client on its own thread and accepts calls from any thread.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>

#include "base/real/loop_thread.h"
#include "base/task_group.h"
#include "node/client/remote/client_parts.h"

namespace vnetfs::node {

class Engine {
 public:
  // Makes the task to run on the loop thread. It must end when it is cancelled.
  template <class T>
  using Make = std::function<Task<Result<T>>(ClientParts&)>;

  // Reads the access key from `key_file` unless that is empty.
  static Result<std::shared_ptr<Engine>> connect(SessionOptions options, std::string key_file, Duration timeout);
  ~Engine() { stop(); }

  // Calls `done` exactly once: on the loop thread, or immediately with `closed` when the engine has stopped.
  template <class T>
  void start(Make<T> make, std::function<void(Result<T>)> done);
  // Runs the task and waits for its result. Fails with `failed` on the loop thread, where it would deadlock.
  template <class T>
  Result<T> run(Make<T> make) {
    return begin<T>(std::move(make)).get();
  }
  // Starts the task and returns a future for its result.
  template <class T>
  std::future<Result<T>> begin(Make<T> make);
  // Runs `work` on the loop thread, unless the engine has stopped.
  void on_loop(std::move_only_function<void()> work) { (void)post(std::move(work)); }
  bool in_callback() const { return state_->thread.is_current_thread(); }
  static Error would_deadlock() {
    return Error(Code::failed, "blocking calls are not allowed in callbacks; use the asynchronous ones");
  }
  Loop& loop() { return state_->thread.env().loop(); }
  // Cancels all calls. Returns when they have ended, except on the loop thread.
  void stop();

 private:
  struct State {
    explicit State(const RealOptions& options) : thread(options), ended(thread.env().loop()) {}
    LoopThread thread;
    std::mutex mutex;
    bool closed = false;  // guarded by `mutex`: no more work is posted
    // Used on the loop thread only.
    std::unique_ptr<ClientParts> parts;
    std::unique_ptr<TaskGroup> calls;
    bool ending = false;
    WaitPoint ended;
  };
  explicit Engine(std::shared_ptr<State> state) : state_(std::move(state)) {}

  static Task<int> live(std::shared_ptr<State> state, SessionOptions options, std::string key_file, Duration timeout,
                        std::shared_ptr<std::promise<Status>> connected);
  static Task<Status> open(State& state, SessionOptions options, std::string key_file, Duration timeout);
  template <class T>
  static Task<void> follow(State& state, Make<T> make, std::function<void(Result<T>)> done);
  // False when the engine has stopped.
  bool post(std::move_only_function<void()> work);

  const std::shared_ptr<State> state_;
};

template <class T>
Task<void> Engine::follow(State& state, Make<T> make, std::function<void(Result<T>)> done) {
  auto result = co_await make(*state.parts);
  done(std::move(result));
}

template <class T>
void Engine::start(Make<T> make, std::function<void(Result<T>)> done) {
  State* state = state_.get();
  auto work = [state, make = std::move(make), done] { state->calls->spawn(follow<T>(*state, make, done)); };
  if (!post(std::move(work))) done(Error(Code::closed, "the client has been closed"));
}

template <class T>
std::future<Result<T>> Engine::begin(Make<T> make) {
  auto answer = std::make_shared<std::promise<Result<T>>>();
  auto future = answer->get_future();
  if (state_->thread.is_current_thread()) {
    answer->set_value(would_deadlock());
  } else {
    start<T>(std::move(make), [answer](Result<T> result) { answer->set_value(std::move(result)); });
  }
  return future;
}

}  // namespace vnetfs::node
