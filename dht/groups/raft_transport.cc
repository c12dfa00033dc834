#include "dht/groups/raft_transport.h"

#include <algorithm>
#include <utility>

#include "base/endian.h"
#include "dht/groups/limits.h"
#include "net/limits.h"

namespace vnetfs::dht::groups {

namespace {
constexpr std::size_t kMessageHead = 192;  // approximate size of a message without its entries
// A frame that the peer refuses is sent again. Raft would notice the loss only after half a second, and a group that
// needs this peer for its majority would commit nothing meanwhile.
constexpr unsigned kBusyTries = 3;
constexpr std::size_t kEntryOverhead = 32;

// A response would tell that the replica does not exist. Raft follows up a lost append with other messages.
bool is_replication(const raft::Message& message) {
  return !message.entries.empty() || (message.kind == raft::MessageKind::append_reply && !message.refused);
}
}  // namespace

RaftTransport::RaftTransport(Env& env, net::Peers& peers, AddressOf address_of, const Starts& starts,
                             OnAnswer on_answer)
    : env_(env), peers_(peers), address_of_(std::move(address_of)), starts_(starts), on_answer_(std::move(on_answer)) {}

std::size_t RaftTransport::cost(const raft::Message& message) {
  std::size_t bytes = kMessageHead;
  for (const raft::Entry& entry : message.entries) bytes += kEntryOverhead + entry.data.size();
  return bytes;
}

void RaftTransport::post(raft::Message message) {
  NodeId node = message.to.node;
  PeerQueues& box = peers_queues_[node];
  // Appends with entries stay in order. All other messages are small and may overtake them.
  Queue& queue = box.lanes[message.entries.empty() ? urgent : bulky];
  queue.bytes += cost(message);
  queue.messages.push_back(std::move(message));
  while (queue.bytes > kPeerQueueBytes && queue.messages.size() > 1) drop_oldest(queue);
  if (!std::exchange(box.listed, true)) ready_.push_back(node);
}

std::size_t RaftTransport::queued_bytes(const NodeId& node) const {
  const auto box = peers_queues_.find(node);
  return box == peers_queues_.end() ? 0 : box->second.lanes[bulky].bytes;
}

void RaftTransport::drop_oldest(Queue& queue) {
  queue.bytes -= cost(queue.messages.front());
  queue.messages.pop_front();
  dropped_.add();
}

template <class Method>
bool RaftTransport::send_unanswered(const NodeId& node, Queue& queue) {
  if (queue.bytes > kUrgentFrameBytes || (queue.unanswered_left == 0 && env_.now() >= queue.unanswered_until))
    return false;
  net::Channel* channel = peers_.connected(node, net::purpose_of(Method::kInfo));
  if (!channel || channel->queued_bytes() >= kUnansweredQueueBytes) return false;
  // It must not overtake a call that waits for space.
  if (!channel->has_space(queue.bytes, Method::kInfo.priority)) return false;
  if (!std::ranges::all_of(queue.messages, is_replication)) return false;
  if (queue.unanswered_left > 0) --queue.unanswered_left;
  net::SendRaftMessagesRequest request;
  Buffer payload = pack(queue, kUrgentFrameBytes, request);
  if (!channel->notify<Method>(request, std::move(payload)).ok()) lost_.add();
  return true;
}

void RaftTransport::flush() {
  for (const NodeId& node : std::exchange(ready_, {})) {
    PeerQueues& box = peers_queues_[node];
    box.listed = false;
    for (Lane lane : {urgent, bulky}) {
      Queue& queue = box.lanes[lane];
      if (queue.messages.empty() || queue.calls >= kPeerCallsMax) continue;
      const bool sent = lane == urgent ? send_unanswered<net::SendUrgentRaftMessages>(node, queue)
                                       : send_unanswered<net::SendRaftMessages>(node, queue);
      if (sent) continue;
      ++queue.calls;
      tasks_.spawn(carry(node, box, lane));
    }
  }
}

Result<net::Target> RaftTransport::target(const NodeId& node) const {
  std::optional<Address> address = address_of_(node);
  if (!address) return Error(Code::unreachable, "the address of node " + node.short_hex() + " is unknown");
  return net::Target(node, *address);
}

Buffer RaftTransport::pack(Queue& queue, std::size_t bytes_max, net::SendRaftMessagesRequest& request) {
  // Everything that the messages acknowledge is durable by now.
  request = {.start = starts_.id(), .position = starts_.position()};
  packing_.clear();
  Encoder encoder(packing_);
  std::size_t taken = 0;
  while (!queue.messages.empty()) {
    std::size_t next = cost(queue.messages.front());
    if (request.messages != 0 && taken + next > bytes_max) break;
    taken += next;
    queue.bytes -= next;
    std::size_t at = packing_.size();
    encoder.put(std::uint32_t(0));
    encoder.put(queue.messages.front());
    store_le(packing_.data() + at, static_cast<std::uint32_t>(packing_.size() - at - 4));
    queue.messages.pop_front();
    ++request.messages;
  }
  sent_.add(request.messages);
  frames_.add();
  return Buffer::copy_of(packing_);
}

template <class Method>
Task<Status> RaftTransport::send_frame(net::Target to, Queue& queue, std::size_t bytes_max, Duration timeout) {
  net::SendRaftMessagesRequest request;
  const net::CallOptions options(timeout, pack(queue, bytes_max, request));
  for (unsigned tries = 1;; ++tries) {
    auto reply = co_await peers_.call<Method>(to, request, options);
    queue.unanswered_left = reply.ok() ? kUnansweredFrames : 0;
    if (reply.ok()) {
      queue.unanswered_until = env_.now() + kUnansweredTime;
      on_answer_(to.id, reply->response);
      co_return Status();
    }
    if (!reply.is(Code::busy) || tries == kBusyTries) co_return std::move(reply).error();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(net::kBusyRetryMs)));
  }
}

Task<void> RaftTransport::carry(NodeId node, PeerQueues& box, Lane lane) {
  Queue& queue = box.lanes[lane];
  while (!queue.messages.empty()) {
    auto to = target(node);
    if (!to.ok()) {
      while (!queue.messages.empty()) drop_oldest(queue);
      break;
    }
    auto sending = lane == urgent
                       ? send_frame<net::SendUrgentRaftMessages>(*to, queue, kUrgentFrameBytes, kUrgentSendTimeout)
                       : send_frame<net::SendRaftMessages>(*to, queue, kFrameMessagesBytes, kSendTimeout);
    Status outcome = co_await std::move(sending);
    if (outcome.is(Code::cancelled)) break;
    if (!outcome.ok()) lost_.add();
    // Small messages arrive within this time unless the connection is broken.
    if (lane == urgent && outcome.is(Code::timed_out)) peers_.renew(node, net::Purpose::control, outcome.error());
  }
  --queue.calls;
}

Status unpack_messages(ByteView payload, std::uint32_t count, const std::function<void(const raft::Message&)>& to) {
  Decoder decoder(payload);
  for (std::uint32_t i = 0; i < count; ++i) {
    std::uint32_t length = 0;
    decoder.get(length);
    ByteView bytes = decoder.take(length);
    if (!decoder.ok()) return Error(Code::bad_message, "truncated group messages");
    ASSIGN_OR_RETURN(raft::Message message, decode<raft::Message>(bytes));
    to(message);
  }
  if (!decoder.finished()) return Error(Code::bad_message, "unexpected data after the last message");
  return Status();
}

}  // namespace vnetfs::dht::groups
