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
Reply xml_reply(std::string xml);
Reply already_sent();
// The reply for a failed operation of the file system. `missing`: what does not exist if the error is `not_found`.
Reply explain(const Error& error, const S3Error& missing);
// The same for an error of metadata_in().
Reply refuse_metadata(const Error& error);
// The body for an error.
std::string error_xml(const Reply& reply, const std::string& resource, const std::string& request_id);

}  // namespace vnetfs::gateway
