// Shares the time of an event loop among clients, by what their requests really use (docs/design/tenants.md).
// A step is what a coroutine does between two waits. Work that is charged to no client never waits here.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/loop.h"

namespace vnetfs {

class ProcessorShares;

// Parties get equal shares of a loop, and the users of a party equal shares of that.
struct LoopClient {
  std::string party;  // empty: an administrator, who competes with the others but never waits
  std::string user;
};

// Tells another process for whom it works: a hash of the party, and whether its request is expensive. 0: no client.
using LoopPayer = std::uint16_t;

// Measures the processor time of one step at a time.
class StepTimer {
 public:
  virtual ~StepTimer() = default;
  virtual void start() = 0;
  virtual Duration stop() = 0;
};

// Schedules the loop while it exists. It must outlive the tasks that are charged, and the arguments must outlive it.
class LoopScheduler {
 public:
  // Without `processors`, it takes no account of other loops.
  LoopScheduler(Loop& loop, Clock& clock, std::unique_ptr<StepTimer> timer, ProcessorShares* processors = nullptr);
  ~LoopScheduler();
  LoopScheduler(const LoopScheduler&) = delete;
  LoopScheduler& operator=(const LoopScheduler&) = delete;

  // For a process whose timers no longer fire: from now on, no step waits for one.
  void end_pauses();

  // Ends the present step, and charges what follows to `work`, which may be null. Returns the previous work.
  static std::shared_ptr<LoopWork> switch_to(Loop& loop, std::shared_ptr<LoopWork> work);
  static bool must_wait(const LoopWork& work);
  // The present request moves the content of a file. Its time follows the bytes, so it does not count as expensive.
  static void note_transfer(Loop& loop);
  // For the calls and commits that the present step makes.
  static LoopPayer payer(Loop& loop);
  // As the RemoteStep of such a call has asked for.
  static void pause(Loop& loop, LoopPayer payer, Duration time);
  // Whether the party has used more than its share of time, and must pause now.
  static bool pauses(Loop& loop, const std::string& party);
  // Requires that nothing is being charged. Ignores cancellation: many cancelled steps must not run at once either.
  static Task<void> wait_for_turn(const LoopWork& work);

 private:
  friend class LoopCharge;
  friend class RemoteStep;
  friend struct LoopWork;
  struct State;
  class Party;

  // Null if the loop has no scheduler.
  static State* state_of(Loop& loop);

  const std::unique_ptr<State> state_;
  LoopScheduler* const replaced_;
};

// A local variable of a coroutine. While it exists, the steps of that coroutine are charged to the client, as are those
// of the tasks in TaskGroups that it creates.
class LoopCharge {
 public:
  LoopCharge(Loop& loop, const LoopClient& client);
  // For a read of another process that takes several steps. They never wait, and count like RemoteSteps, of which the
  // next one reports the pause. The RemoteStep that has begun the read must have ended.
  LoopCharge(Loop& loop, LoopPayer payer);
  // Charges no client: for work that other clients may wait for.
  explicit LoopCharge(Loop& loop);
  ~LoopCharge();
  LoopCharge(const LoopCharge&) = delete;
  LoopCharge& operator=(const LoopCharge&) = delete;

 private:
  Loop& loop_;
  std::shared_ptr<LoopWork> own_, outer_;
};

// Measures a step for a client of another process. It cannot wait here, where it would fill the window of a connection
// that all clients share. So the party pauses at its origin instead.
class RemoteStep {
 public:
  enum class Effect { reads, commits };
  // Requires that nothing is being charged.
  RemoteStep(Loop& loop, LoopPayer payer);
  // Returns for how long the party should pause.
  Duration end(Effect effect);
  // The step has applied a commit. One without a payer competes for the loop like a request of an administrator.
  void end_commit();

 private:
  LoopScheduler::State* const state_;
  std::shared_ptr<LoopScheduler::Party> party_;  // null: no client pays
  const LoopPayer payer_;
};

// Ends a step, and waits if its client has used its share. Fails only with `cancelled`.
Task<Status> next_turn(Loop& loop);

}  // namespace vnetfs
