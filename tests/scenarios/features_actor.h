// The clients of the scenario `all-features`. An actor uses one interface with one access key, and checks only what is
// special to that interface.
#pragma once

#include <set>
#include <string>

#include "base/result.h"
#include "base/task.h"
#include "base/time.h"
#include "tests/scenarios/features_model.h"

namespace vnetfs::sim::features {

// For each request. Longer than any fault, so that most requests have a definite result.
inline constexpr Duration kActorTimeout = seconds(30);

// A broken guarantee. It ends the run.
inline Error violation(std::string text) { return Error(Code::failed, std::move(text)); }

enum class Operation { read, store, copy, make_symlink, link, rename, remove };

class Actor {
 public:
  virtual ~Actor() = default;
  std::string name() const { return interface_ + " of " + name_of(caller_.key); }
  const Caller& caller() const { return caller_; }
  // Operations may be called only if this is true, and only with paths that the actor reaches.
  bool offers(Operation operation) const { return operations_.contains(operation); }
  virtual bool reaches(const std::string&) const { return true; }

  virtual Task<Result<Found>> read(std::string path) = 0;
  virtual Task<Status> remove(std::string path) = 0;
  virtual Task<Status> store(std::string, std::string) { co_return Code::unsupported; }
  // The second path is the new one. Only copy() and rename() replace what is there.
  virtual Task<Status> copy(std::string, std::string) { co_return Code::unsupported; }
  virtual Task<Status> make_symlink(std::string, std::string) { co_return Code::unsupported; }
  virtual Task<Status> link(std::string, std::string) { co_return Code::unsupported; }
  virtual Task<Status> rename(std::string, std::string) { co_return Code::unsupported; }
  // The id of the version that the last store or copy has made; empty if there is none.
  virtual std::string last_version() const { return std::string(); }

 protected:
  Actor(std::string interface, Key key, std::set<Operation> operations)
      : interface_(std::move(interface)), operations_(std::move(operations)) {
    caller_.key = key;
  }
  template <class T>
  static Task<Status> without_value(Task<Result<T>> request) {
    CO_RETURN_IF_ERROR(co_await std::move(request));
    co_return Status();
  }

  Caller caller_;

 private:
  const std::string interface_;
  const std::set<Operation> operations_;
};

}  // namespace vnetfs::sim::features
