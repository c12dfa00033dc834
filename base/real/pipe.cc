#include "base/real/pipe.h"

#include <algorithm>
#include <array>
#include <mutex>

#include "base/limits.h"
#include "base/yield.h"

namespace vnetfs {

namespace {

// What one direction holds at most, and the memory that it keeps while it is empty.
constexpr std::size_t kPipeBytesMax = 256 * kKiB, kPipeBytesKept = 16 * kKiB;

// A coroutine that waits for the other thread.
struct PipeWaiter {
  Loop* loop = nullptr;
  bool waits = false;          // under the mutex; while it is set, the loop exists
  WaitPoint* point = nullptr;  // used on that loop only; null when the end is gone
};

struct PipeDirection {
  ByteVector bytes;
  std::size_t taken = 0;
  PipeWaiter reader, writer;

  std::size_t unread() const { return bytes.size() - taken; }
};

struct PipeState {
  std::mutex mutex;
  std::array<PipeDirection, 2> directions;
  bool closed = false;  // by either end
};

class PipeEnd final : public Connection {
 public:
  PipeEnd(Loop& loop, std::shared_ptr<PipeState> state, std::size_t side, Address address)
      : loop_(loop),
        state_(std::move(state)),
        in_(state_->directions[side]),
        out_(state_->directions[1 - side]),
        address_(std::move(address)) {
    in_.reader = {.loop = &loop, .point = &readable_};
    out_.writer = {.loop = &loop, .point = &writable_};
  }
  ~PipeEnd() override {
    close();
    in_.reader.point = out_.writer.point = nullptr;
  }

  // Each read goes through the run queue, so that a busy pipe does not delay others.
  Task<Result<std::size_t>> read_some(MutableBytes into) override {
    bool waits = begin_wait(in_.reader);
    if (!waits) co_await yield(loop_);
    for (; waits; waits = begin_wait(in_.reader)) {
      const bool woken = co_await readable_.wait();
      if (!woken) co_return cancel_wait(in_.reader);
    }
    const auto state = co_await asio::this_coro::cancellation_state;
    if (state.cancelled() != asio::cancellation_type::none) co_return Code::cancelled;
    co_return take(into);
  }

  Task<Status> write(std::span<const ByteView> pieces) override {
    for (ByteView rest : pieces) {
      while (!rest.empty()) {
        rest = rest.subspan(write_now(std::span(&rest, 1)));
        if (rest.empty()) break;
        if (is_closed()) co_return Code::closed;
        if (!begin_wait(out_.writer)) continue;
        const bool woken = co_await writable_.wait();
        if (!woken) co_return cancel_wait(out_.writer);
      }
    }
    co_return Status();
  }

  bool writes_now() const override { return true; }

  std::size_t write_now(std::span<const ByteView> pieces) override {
    const std::lock_guard lock(state_->mutex);
    if (state_->closed) return 0;
    const std::size_t before = out_.bytes.size();
    for (const ByteView& piece : pieces) {
      const ByteView fitting = piece.first(std::min(piece.size(), kPipeBytesMax - out_.bytes.size()));
      out_.bytes.insert(out_.bytes.end(), fitting.begin(), fitting.end());
    }
    if (out_.unread() > 0) wake(out_.reader);
    return out_.bytes.size() - before;
  }

  void close() override {
    closed_here_ = true;
    const std::lock_guard lock(state_->mutex);
    state_->closed = true;
    for (PipeWaiter* waiter : {&in_.reader, &in_.writer, &out_.reader, &out_.writer}) wake(*waiter);
  }

  bool is_private() const override { return true; }
  Address peer() const override { return address_; }
  Address local() const override { return address_; }

 private:
  // Returns false if there is no need to wait. Otherwise the caller must suspend before its loop does anything else.
  bool begin_wait(PipeWaiter& waiter) {
    const std::lock_guard lock(state_->mutex);
    const bool is_ready = &waiter == &in_.reader ? in_.unread() > 0 : out_.bytes.size() < kPipeBytesMax;
    return waiter.waits = !is_ready && !state_->closed;
  }
  Code cancel_wait(PipeWaiter& waiter) {
    const std::lock_guard lock(state_->mutex);
    waiter.waits = false;
    return Code::cancelled;
  }
  bool is_closed() {
    const std::lock_guard lock(state_->mutex);
    return state_->closed;
  }
  // With the mutex.
  void wake(PipeWaiter& waiter) {
    if (!std::exchange(waiter.waits, false)) return;
    asio::post(waiter.loop->context(), [state = state_, &waiter] {
      if (waiter.point != nullptr) waiter.point->wake_now();
    });
  }

  // What the peer has written before it closed its end is still read.
  Result<std::size_t> take(MutableBytes into) {
    if (closed_here_) return Code::closed;
    const std::lock_guard lock(state_->mutex);
    const std::size_t count = std::min(into.size(), in_.unread());
    if (count == 0) return Code::end_of_stream;
    std::copy_n(in_.bytes.data() + in_.taken, count, into.data());
    in_.taken += count;
    if (in_.unread() > 0) return count;
    in_.taken = 0;
    in_.bytes.clear();
    if (in_.bytes.capacity() > kPipeBytesKept && !in_.writer.waits) in_.bytes.shrink_to_fit();
    wake(in_.writer);
    return count;
  }

  Loop& loop_;
  const std::shared_ptr<PipeState> state_;
  PipeDirection &in_, &out_;
  const Address address_;
  WaitPoint readable_{loop_}, writable_{loop_};
  bool closed_here_ = false;
};

}  // namespace

std::pair<std::unique_ptr<Connection>, std::unique_ptr<Connection>> make_pipe(Loop& first, Loop& second,
                                                                              const Address& address) {
  const auto state = std::make_shared<PipeState>();
  return {std::make_unique<PipeEnd>(first, state, 0, address), std::make_unique<PipeEnd>(second, state, 1, address)};
}

}  // namespace vnetfs
