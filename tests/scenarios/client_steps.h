// Runs the steps of a scenario one after the other, each with a new client.
#pragma once

#include "node/client/remote/client_parts.h"
#include "tests/scenarios/full_node.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

template <class Steps>
class ClientSteps {
 public:
  using Step = Task<Status> (Steps::*)(node::ClientParts&);

  // The references must outlive it. The first step adds the machine of the client.
  ClientSteps(Run& run, World& world, Steps& steps, const ClusterPlan& plan, Duration timeout)
      : run_(run), world_(world), steps_(steps), plan_(plan), timeout_(timeout) {}

  Status attempt(Step step) {
    if (!machine_) machine_ = &world_.add_machine();
    return world_.run(*machine_, [this, step](Env& env) { return as_client(env, step); });
  }

  // Repeats the step until it succeeds, and reports a violation if that takes too long.
  bool eventually(Step step, FailureKind kind, const std::string& what) {
    const Duration end = world_.now() + seconds(400);
    Status status = attempt(step);
    while (!status.ok() && world_.now() < end && world_.failure() == FailureKind::none) {
      world_.run_for(seconds(5));
      status = attempt(step);
    }
    return run_.expect(status.ok(), kind, status.ok() ? "" : what + ": " + status.error().to_string());
  }

  node::AccessKeyText key;

 private:
  Task<Status> as_client(Env& env, Step step) {
    const auto client = std::make_unique<node::ClientParts>(env, session_options(plan_, key), timeout_);
    Status status = co_await client->session.connect(timeout_);
    if (status.ok()) status = co_await std::invoke(step, steps_, *client);
    co_await client->session.stop();
    co_return status;
  }

  Run& run_;
  World& world_;
  Steps& steps_;
  const ClusterPlan& plan_;
  const Duration timeout_;
  Machine* machine_ = nullptr;
};

}  // namespace vnetfs::sim
