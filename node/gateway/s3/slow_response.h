// The response to a request that takes long without transferring anything. As with AWS, it has the status 200 and white
// space until the work is done, so that the client keeps waiting; an error follows in the body.
#pragma once

#include "base/task_group.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"

namespace vnetfs::gateway {

class SlowResponse {
 public:
  SlowResponse(Env& env, HttpConnection& http) : env_(env), http_(http), signs_of_life_(env.loop()) {}

  // Waits for the work, whose reply must be XML, and sends that. The work does not begin if the client is gone. The
  // response has the header fields of `head`; those of the reply come too late.
  Task<Reply> send(HttpResponse head, Task<Reply> work);
  bool client_gone() const { return client_gone_; }

 private:
  Task<void> show_signs_of_life();

  Env& env_;
  HttpConnection& http_;
  TaskGroup signs_of_life_;
  bool client_gone_ = false;
};

}  // namespace vnetfs::gateway
