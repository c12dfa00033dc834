// Namespace::repeat_if_moved() repeats a change until its path leads to the same directory from its resolution to the
// commit. Included only by Namespace's source files.
#pragma once

#include "base/backoff.h"
#include "node/server/namespace/namespace.h"

namespace vnetfs::node {

// Pause between attempts, since a directory is rarely renamed twice in a row.
inline constexpr Duration kMovedPause = milliseconds(1);

template <class Answer, class... Params, class... Args>
Task<Answer> Namespace::repeat_if_moved(Task<Answer> (Namespace::*attempt)(const Caller&, std::string, const Change&,
                                                                           Params...),
                                        Caller caller, std::string path, Change change, Args... args) {
  Backoff backoff(tree_.env(), change.timeout, kMovedPause, kMovedPause);
  while (true) {
    Answer answer = co_await (this->*attempt)(caller, path, change, args...);
    if (!answer.is(Code::stale)) co_return answer;
    CO_RETURN_IF_ERROR(co_await backoff.pause());
    change.timeout = backoff.left();
    if (backoff.expired()) co_return Error(Code::busy, "the directory is being renamed all the time");
  }
}

}  // namespace vnetfs::node
