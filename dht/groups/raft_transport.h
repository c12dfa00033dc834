// Sends the Raft messages of all groups. Messages to the same node share frames, and small ones are sent before appends
// with entries. Under load most frames get no response; the others limit the queues, and find broken connections.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/groups/starts.h"
#include "dht/raft/types.h"
#include "net/messages/raft.h"
#include "net/peers.h"

namespace vnetfs::dht::groups {

class RaftTransport {
 public:
  using AddressOf = std::function<std::optional<Address>(const NodeId&)>;
  // Called when a node has received messages.
  using OnAnswer = std::function<void(const NodeId& node, const net::SendRaftMessagesResponse& response)>;

  RaftTransport(Env& env, net::Peers& peers, AddressOf address_of, const Starts& starts, OnAnswer on_answer);

  // Queues the message for the next flush(). Delivery is not guaranteed: messages to an unreachable or slow node are
  // dropped.
  void post(raft::Message message);
  void flush();
  // The size of the appends that wait to be sent to this node.
  std::size_t queued_bytes(const NodeId& node) const;
  Task<void> stop() { return tasks_.stop(); }

  // `unreachable` if the address of the node is unknown.
  Result<net::Target> target(const NodeId& node) const;
  template <class Method>
  Task<Result<net::Reply<Method>>> call(NodeId node, typename Method::Request request, Duration timeout) {
    CO_ASSIGN_OR_RETURN(net::Target to, target(node));
    co_return co_await peers_.call<Method>(std::move(to), std::move(request), net::CallOptions(timeout));
  }

 private:
  enum Lane { urgent, bulky };
  struct Queue {
    std::deque<raft::Message> messages;
    std::size_t bytes = 0;
    std::size_t calls = 0;
    Instant unanswered_until{};    // frames need no response until then
    unsigned unanswered_left = 0;  // nor do so many
  };
  struct PeerQueues {
    std::array<Queue, 2> lanes;
    bool listed = false;
  };
  static std::size_t cost(const raft::Message& message);
  Buffer pack(Queue& queue, std::size_t bytes_max, net::SendRaftMessagesRequest& request);
  // Empties the queue into a frame that gets no response, if none is needed.
  template <class Method>
  bool send_unanswered(const NodeId& node, Queue& queue);
  void drop_oldest(Queue& queue);
  Task<void> carry(NodeId node, PeerQueues& box, Lane lane);
  template <class Method>
  Task<Status> send_frame(net::Target to, Queue& queue, std::size_t bytes_max, Duration timeout);

  Env& env_;
  net::Peers& peers_;
  AddressOf address_of_;
  const Starts& starts_;
  OnAnswer on_answer_;
  std::map<NodeId, PeerQueues> peers_queues_;  // nodes that ever shared a group with this one; few
  std::vector<NodeId> ready_;                  // nodes with queued messages, in order
  ByteVector packing_;                         // buffer for the current frame, reused
  Counter& sent_ = env_.metrics().counter("vortex_raft_messages_sent_total", "Raft messages sent to other nodes");
  Counter& frames_ =
      env_.metrics().counter("vortex_raft_frames_sent_total", "Frames with Raft messages sent to other nodes");
  Counter& lost_ =
      env_.metrics().counter("vortex_raft_frames_failed_total", "Frames with Raft messages that were not acknowledged");
  Counter& dropped_ = env_.metrics().counter("vortex_raft_messages_dropped_total",
                                             "Raft messages dropped because their queue was full");
  TaskGroup tasks_{env_.loop()};
};

// Calls `to` for each message in the payload. Returns an error at the first invalid one.
Status unpack_messages(ByteView payload, std::uint32_t count, const std::function<void(const raft::Message&)>& to);

}  // namespace vnetfs::dht::groups
