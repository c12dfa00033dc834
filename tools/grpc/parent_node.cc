#include "tools/grpc/parent_node.h"

#include <unistd.h>

#include <algorithm>

#include "base/deadline.h"

namespace vnetfs::rpc {

namespace {

constexpr Duration kAnswerTimeout = seconds(15), kProbeEvery = seconds(1);

// What the limits of this server depend on. The nodes check all other rights.
class KeyClass final : public net::AccessRights {
 public:
  explicit KeyClass(Answer answer) : answer_(std::move(answer)) {}
  bool administrator() const override { return answer_.administrator; }
  std::string_view tenant() const override { return answer_.tenant; }

 private:
  const Answer answer_;
};

}  // namespace

Task<void> ParentNode::receive_answers() {
  while (true) {
    const auto answer = co_await link_.receive<Answer>();
    if (answer.is(Code::cancelled)) co_return;
    if (!answer.ok()) ::_exit(1);
    if (const auto asked = waiting_.find(answer->number); asked != waiting_.end()) asked->second->set(answer);
  }
}

Task<void> ParentNode::report_and_probe() {
  for (Status slept; slept.ok();) {
    const auto answer = co_await ask(std::string());
    ready_ = answer.ok();
    slept = co_await sleep_for(env_, kProbeEvery);
  }
}

Task<Result<Answer>> ParentNode::ask(std::string key) {
  const std::uint64_t number = ++last_question_;
  PendingResult<Answer> pending(env_.loop());
  waiting_[number] = &pending;
  link_.send(Question{number, std::move(key), std::exchange(counts_, {})});
  auto answer = co_await with_timeout(env_, kAnswerTimeout, pending.wait());
  waiting_.erase(number);
  if (answer.ok() && answer->code != 0) co_return code_from_number(answer->code);
  co_return answer;
}

Task<Result<net::AccessKey>> ParentNode::find_key(std::string id) {
  CO_ASSIGN_OR_RETURN(const Answer answer, co_await ask(std::move(id)));
  const net::AccessKey key{.secret = answer.secret, .rights = std::make_shared<KeyClass>(answer)};
  co_return key;
}

void ParentNode::count(const CallCounts& ended) {
  const auto same = std::ranges::find_if(
      counts_, [&ended](const CallCounts& each) { return each.method == ended.method && each.result == ended.result; });
  if (same == counts_.end()) return counts_.push_back(ended);
  same->calls += ended.calls;
  same->received += ended.received;
  same->sent += ended.sent;
}

}  // namespace vnetfs::rpc
