// What a handler answers to a request.
#pragma once

#include <string>

#include "base/result.h"
#include "node/gateway/http/http_message.h"
#include "node/gateway/http/s3_error.h"

namespace vnetfs::gateway {

struct Reply {
  HttpResponse head;
  std::string body;
  const S3Error* error = nullptr;  // sent as XML in place of the body
  std::string message;             // of the error
  bool sent = false;               // the handler has sent the response, or the connection broke

  explicit Reply(unsigned status = 200) : head(status) {}
};

Reply refuse(const S3Error& error);
Reply refuse(const S3Error& error, std::string message);
// With the message of the cause.
Reply refuse(const S3Error& error, const Error& cause);
Reply xml_reply(std::string xml);
Reply already_sent();
// The reply for a failed operation of the file system. `missing`: what does not exist if the error is `not_found`.
Reply explain(const Error& error, const S3Error& missing);
// The same for an error of metadata_in().
Reply refuse_metadata(const Error& error);
// The body for an error.
std::string error_xml(const Reply& reply, const std::string& resource, const std::string& request_id);

}  // namespace vnetfs::gateway

// As the macros of base/result.h, for coroutines that return a Reply. A step that returns one ends the request if it
// has refused or answered it. `missing`: as for explain().
#define CO_RETURN_IF_REFUSED(step)                                          \
  do {                                                                      \
    Reply vortex_reply_ = step;                                             \
    if (vortex_reply_.error || vortex_reply_.sent) co_return vortex_reply_; \
  } while (false)
#define CO_EXPLAIN_IF_ERROR(step, missing)                                        \
  do {                                                                            \
    auto vortex_status_ = step;                                                   \
    if (!vortex_status_.ok()) co_return explain(vortex_status_.error(), missing); \
  } while (false)
#define CO_ASSIGN_OR_EXPLAIN(target, step, missing) \
  CO_ASSIGN_OR_EXPLAIN_(VORTEX_CAT(vortex_result_, __LINE__), target, step, missing)
#define CO_ASSIGN_OR_EXPLAIN_(result, target, step, missing)    \
  auto result = step;                                           \
  if (!result.ok()) co_return explain(result.error(), missing); \
  target = std::move(result).value()
