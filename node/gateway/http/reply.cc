#include "node/gateway/http/reply.h"

#include <utility>

#include "node/gateway/http/xml.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/quota.h"

namespace vnetfs::gateway {

namespace {

const S3Error& s3_error_for(Code code, const S3Error& missing) {
  switch (code) {
    case Code::not_found:
      return missing;
    case Code::permission_denied:
    case Code::unauthenticated:
    case Code::expired:
    case Code::unsupported:  // a change in a snapshot
      return s3::kAccessDenied;
    case Code::exists:
    case Code::precondition_failed:
      return s3::kPreconditionFailed;
    case Code::too_large:
      return s3::kKeyTooLong;
    case Code::invalid_path:
    case Code::invalid_argument:
    case Code::is_directory:
    case Code::not_directory:
    case Code::not_empty:
      return s3::kInvalidRequest;
    case Code::no_space:
      return s3::kStorageFull;
    default:
      return code_info(code).retry_may_help || code == Code::outcome_unknown ? s3::kSlowDown : s3::kInternalError;
  }
}

// Errors of the nodes contain paths, and the name of a private upload is a secret (private_uploads.h).
std::string without_upload_names(std::string message) {
  const std::string uploads = std::string(node::kUploadsDirectory) + "/";
  for (std::size_t at = message.find(uploads); at != message.npos; at = message.find(uploads, at)) {
    at += uploads.size();
    if (node::is_upload_id(message.substr(at, node::kUploadIdDigits))) message.replace(at, node::kUploadIdDigits, "ID");
  }
  return message;
}

}  // namespace

Reply refuse(const S3Error& error) { return refuse(error, error.message); }

Reply refuse(const S3Error& error, std::string message) {
  Reply reply(error.status);
  reply.error = &error;
  reply.message = without_upload_names(std::move(message));
  return reply;
}

Reply refuse(const S3Error& error, const Error& cause) { return refuse(error, std::string(cause.message())); }

Reply xml_reply(std::string xml) {
  Reply reply;
  reply.head.add("Content-Type", "application/xml");
  reply.body = std::move(xml);
  return reply;
}

Reply already_sent() {
  Reply reply;
  reply.sent = true;
  return reply;
}

Reply explain(const Error& error, const S3Error& missing) {
  if (node::is_quota_exceeded(error)) return refuse(s3::kQuotaExceeded, error);
  const S3Error& kind = s3_error_for(error.code(), missing);
  if (&kind == &missing) return refuse(kind);
  return refuse(kind, error);
}

Reply refuse_metadata(const Error& error) {
  if (error.is(Code::too_large)) return refuse(s3::kMetadataTooLarge);
  return refuse(s3::kInvalidTag, error);
}

std::string error_xml(const Reply& reply, const std::string& resource, const std::string& request_id) {
  XmlWriter xml("Error", std::string_view());
  xml.add("Code", reply.error->code).add("Message", reply.message);
  xml.add("Resource", resource).add("RequestId", request_id);
  return xml.finish();
}

}  // namespace vnetfs::gateway
