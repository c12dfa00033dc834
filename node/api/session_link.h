// Passes the calls of a Session and its Files, from any thread, to their ProgramSession.
#pragma once

#include "base/event.h"
#include "node/api/convert.h"
#include "node/api/engine.h"
#include "node/api/program_session.h"

namespace vortex {

class Session::Link {
 public:
  template <class T>
  using Call = std::function<Task<vnetfs::Result<T>>(node::ProgramSession&)>;

  Link(std::shared_ptr<node::Engine> engine, node::Path directory, node::ClientDescription program);
  // Waits for the result. `closed` after close().
  template <class T>
  Result<T> call(Call<T> make);
  Status close();

 private:
  // Used on the loop thread only. Null when the session is closed.
  struct Slot {
    node::ProgramSession* session = nullptr;
    Event* closed = nullptr;
  };
  template <class T>
  using Answer = std::shared_ptr<std::promise<Result<T>>>;

  // Owns the session until it is closed, or the client is.
  static Task<vnetfs::Status> live(node::ClientParts& parts, std::shared_ptr<Slot> slot, node::Path directory,
                                   node::ClientDescription program);
  template <class T>
  static Task<vnetfs::Status> begin(std::shared_ptr<Slot> slot, Call<T> make, Answer<T> answer);
  template <class T>
  static Task<void> follow(node::ProgramSession& session, Call<T> make, Answer<T> answer);

  const std::shared_ptr<node::Engine> engine_;
  const std::shared_ptr<Slot> slot_ = std::make_shared<Slot>();
  std::shared_future<vnetfs::Status> ended_;
};

template <class T>
Task<void> Session::Link::follow(node::ProgramSession& session, Call<T> make, Answer<T> answer) {
  auto result = co_await make(session);
  answer->set_value(public_result<T>(std::move(result)));
}

template <class T>
Task<vnetfs::Status> Session::Link::begin(std::shared_ptr<Slot> slot, Call<T> make, Answer<T> answer) {
  if (slot->session == nullptr) co_return vnetfs::Error(vnetfs::Code::closed, "the session has been closed");
  slot->session->calls().spawn(follow<T>(*slot->session, std::move(make), std::move(answer)));
  co_return vnetfs::Status();
}

template <class T>
Result<T> Session::Link::call(Call<T> make) {
  auto answer = std::make_shared<std::promise<Result<T>>>();
  auto future = answer->get_future();
  const vnetfs::Status begun = engine_->run<void>(
      [slot = slot_, make = std::move(make), answer](node::ClientParts&) { return begin<T>(slot, make, answer); });
  if (!begun.ok()) return to_public(begun.error());
  return future.get();
}

}  // namespace vortex
