// The response to a request that takes long without transferring anything. As with AWS, it has the status 200 and white
// space until the work is done, so that the client keeps waiting; an error follows in the body.
#pragma once

#include <functional>

#include "base/task_group.h"
#include "node/client/transfer/storer.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_cipher.h"
#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

class SlowResponse {
 public:
  SlowResponse(Env& env, HttpConnection& http) : env_(env), http_(http), keepalives_(env.loop()) {}

  // Waits for the work, whose reply must be XML, and sends that. The work does not begin if the client is gone. The
  // response has the header fields of `head`; those of the reply come too late.
  Task<Reply> send(HttpResponse head, Task<Reply> work);
  bool client_gone() const { return client_gone_; }

 private:
  Task<void> send_keepalives();

  Env& env_;
  HttpConnection& http_;
  TaskGroup keepalives_;
  bool client_gone_ = false;
};

// Copies that have to read their source, to compute its MD5 or a checksum, or to change its encryption.

// The response to such a copy begins before the content is stored.
inline bool is_long_copy(const node::SourceRange& range) { return range.length > 64 * kMiB; }

// Calls `store` with the bytes of the range, which fail to be read once the client is gone. Its reply must be XML.
// Refuses more than 5 GiB. `algorithm`: of the checksum; may be empty. `head`: of the response to a long copy;
// without one, that begins only at the end, too.
// With the cipher of the source, the range and the bytes are those of its plaintext.
using StoreCopy = std::function<Task<Reply>(HashedSource& content)>;
Task<Reply> copy_content(S3Request& request, node::SourceRange range, const std::optional<ObjectCipher>& cipher,
                         std::string algorithm, std::optional<HttpResponse> head, StoreCopy store);

}  // namespace vnetfs::gateway
