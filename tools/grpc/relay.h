// Passes the bytes of one client's connection to the gRPC library and back, through a socket pair and a FrameFilter.
#pragma once

#include <functional>
#include <vector>

#include "base/env.h"
#include "base/network.h"
#include "base/task_group.h"
#include "tools/grpc/call_limit.h"
#include "tools/grpc/frame_filter.h"

namespace vnetfs::rpc {

class Relay {
 public:
  // Takes ownership of the socket. The library will report `name` as the peer of its calls.
  using Serve = std::function<void(int socket, const std::string& name)>;

  // The connection is closed when its streams exceed the share that its address has of `streams`.
  Relay(Env& env, std::unique_ptr<Connection> client, CallLimit& streams);
  // Returns when the connection has ended.
  Task<void> run(Serve serve);
  void close();
  // A call has proven a key. From the first one on, the streams count for this party.
  void authenticate(CallLimit& streams, const std::string& party);
  void forget_resets();

  bool has_streams() const { return !slots_.empty(); }
  const std::string& host() const { return host_; }
  // When the connection or its last authenticated call began.
  Instant used() const { return used_; }

 private:
  Status connect_library(const Serve& serve);
  Task<Status> pass_requests(Serve serve);
  Task<void> pass_responses();
  Status count_streams();

  Env& env_;
  std::unique_ptr<Connection> client_, library_;
  const std::string host_;
  Instant used_;
  FrameFilter filter_;
  bool anonymous_ = true;
  CallLimit* streams_;
  std::string party_;
  std::vector<CallLimit::Slot> slots_;  // one for each stream
  TaskGroup responding_;
};

}  // namespace vnetfs::rpc
