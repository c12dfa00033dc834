// Tree::run_with_retries() retries an operation until it has a result. Included only by Tree's source files.
#pragma once

#include "node/server/namespace/tree.h"

namespace vnetfs::node {

// The result of an operation that was executed before on this name. Its record has id, version, size and ETag; type and
// attributes are the present ones, if the file can be found.
Task<Inode> earlier_result(Tree& tree, Id directory, std::string name, OperationRecord operation, Duration timeout);

// `attempt` receives references to objects in this coroutine's frame.
template <class... Params, class... Args>
Task<Result<Inode>> Tree::run_with_retries(FoundDirectory directory, std::string name, Change change,
                                           Task<Attempt> (Tree::*attempt)(const FoundDirectory&, std::string,
                                                                          const Change&, RetryState&, Params...),
                                           Args... args) {
  RetryState retry = begin(change.timeout);
  while (true) {
    std::optional<OperationRecord> before;
    bool named = change.operation.has_value();
    if (named && (change.is_retry || retry.unknown)) {
      CO_ASSIGN_OR_RETURN(before, co_await executed(directory.id, name, change, retry));
    }
    if (!before) {
      auto outcome = co_await (this->*attempt)(directory, name, change, retry, args...);
      if (outcome.ok() && outcome->has_value()) co_return std::move(**outcome);
      // An error may be caused by an earlier attempt that succeeded: look for its record.
      bool doubtful = !outcome.ok() && named && (change.is_retry || retry.unknown);
      if (doubtful) {
        auto looked = co_await executed(directory.id, name, change, retry);
        if (looked.ok()) before = *looked;
        // An earlier attempt may also still be executed. If the directory was renamed, it cannot: it required that the
        // directory has its old place.
        const bool unsure = !looked.ok() || outcome.is(Code::busy) || outcome.is(Code::timed_out) || retry.removed;
        if (!before && unsure) co_return Code::outcome_unknown;
      }
      if (!before && !outcome.ok()) co_return std::move(outcome).error();
    }
    if (before) co_return co_await earlier_result(*this, directory.id, std::move(name), *before, time_left(retry));
    CO_RETURN_IF_ERROR(co_await back_off(retry));
  }
}

}  // namespace vnetfs::node
