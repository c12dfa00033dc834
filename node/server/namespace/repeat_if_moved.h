// Repeats a change until its path leads to the same directory from its resolution to the commit.
#pragma once

#include <functional>
#include "base/backoff.h"
#include "node/server/namespace/namespace.h"

namespace vnetfs::node {

// Pause between attempts, since a directory is rarely renamed twice in a row.
inline constexpr Duration kMovedPause = milliseconds(1);

// `attempt` receives the namespace, and references to the other arguments in this coroutine's frame.
template <class Function, class... Args>
std::invoke_result_t<Function, Namespace&, Caller&, std::string&, Change&, Args&...> repeat_if_moved(
    Namespace& names, Function attempt, Caller caller, std::string path, Change change, Args... args) {
  Backoff backoff(names.tree().env(), names.tree().env().now() + change.timeout, kMovedPause, kMovedPause);
  while (true) {
    auto answer = co_await std::invoke(attempt, names, caller, path, change, args...);
    if (!answer.is(Code::stale)) co_return answer;
    CO_RETURN_IF_ERROR(co_await backoff.pause());
    if (backoff.expired()) co_return Error(Code::busy, "the directory is being renamed all the time");
    change.timeout = backoff.left();
  }
}

}  // namespace vnetfs::node
