// What a handler answers to a request.
#pragma once

#include <string>

#include "base/result.h"
#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway {

// The error codes of S3: https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
struct S3Error {
  const char* code;
  unsigned status;
  const char* message;
};

namespace s3 {
inline constexpr S3Error kAccessDenied{"AccessDenied", 403, "Access denied"};
inline constexpr S3Error kAccessForbidden{"AccessForbidden", 403, "No CORS rule of the bucket allows this request"};
inline constexpr S3Error kAuthorizationMalformed{"AuthorizationHeaderMalformed", 400, "The signature is malformed"};
inline constexpr S3Error kBadDigest{"BadDigest", 400, "The checksum that was sent does not match the body"};
inline constexpr S3Error kBucketNotEmpty{"BucketNotEmpty", 409, "The bucket is not empty"};
inline constexpr S3Error kEntityTooLarge{"EntityTooLarge", 400, "The body is too large"};
inline constexpr S3Error kEntityTooSmall{"EntityTooSmall", 400, "A part other than the last one is smaller than 5 MiB"};
inline constexpr S3Error kFormFileTooSmall{"EntityTooSmall", 400, "The file is smaller than the policy demands"};
inline constexpr S3Error kIncompleteBody{"IncompleteBody", 400, "The body is shorter than announced"};
inline constexpr S3Error kInternalError{"InternalError", 500, "Internal error; see the log of the node"};
inline constexpr S3Error kInvalidAccessKeyId{"InvalidAccessKeyId", 403, "There is no access key with this id"};
inline constexpr S3Error kInvalidArgument{"InvalidArgument", 400, "Invalid argument"};
inline constexpr S3Error kInvalidBucketName{"InvalidBucketName", 400,
                                            "A bucket's name has 3 to 63 lower-case letters, digits, dots and hyphens"};
inline constexpr S3Error kInvalidDigest{"InvalidDigest", 400, "The Content-MD5 that was sent is malformed"};
inline constexpr S3Error kInvalidPart{"InvalidPart", 400, "A part was not uploaded, or has another ETag"};
inline constexpr S3Error kInvalidPartOrder{"InvalidPartOrder", 400, "The parts must be listed in ascending order"};
inline constexpr S3Error kInvalidPolicyDocument{"InvalidPolicyDocument", 400, "The policy is malformed"};
inline constexpr S3Error kInvalidRange{"InvalidRange", 416, "The range begins behind the end of the object"};
inline constexpr S3Error kInvalidRequest{"InvalidRequest", 400, "Invalid request"};
inline constexpr S3Error kInvalidTag{"InvalidTag", 400, "A tag is malformed"};
inline constexpr S3Error kKeyTooLong{"KeyTooLongError", 400, "The key is too long"};
inline constexpr S3Error kLocked{"Locked", 423, "The resource is locked by another client"};
inline constexpr S3Error kMalformedForm{"MalformedPOSTRequest", 400, "The form in the body is malformed"};
inline constexpr S3Error kMalformedPolicy{"MalformedPolicy", 400, "The policy is malformed"};
inline constexpr S3Error kMalformedXml{"MalformedXML", 400, "The XML in the body is malformed"};
inline constexpr S3Error kMetadataTooLarge{"MetadataTooLarge", 400, "The metadata have more than 8 KiB"};
inline constexpr S3Error kMethodNotAllowed{"MethodNotAllowed", 405, "The method is not allowed here"};
inline constexpr S3Error kNoAcls{"NotImplemented", 501, "Access control lists cannot have grants; use a bucket policy"};
inline constexpr S3Error kNoParent{"Conflict", 409, "The directory above does not exist"};
inline constexpr S3Error kNoSuchBucket{"NoSuchBucket", 404, "The bucket does not exist"};
inline constexpr S3Error kNoSuchKey{"NoSuchKey", 404, "The object does not exist"};
inline constexpr S3Error kNoSuchUpload{"NoSuchUpload", 404, "The upload does not exist"};
inline constexpr S3Error kNoSuchVersion{"NoSuchVersion", 404, "The object has no such version"};
inline constexpr S3Error kNotImplemented{"NotImplemented", 501, "Not implemented"};
inline constexpr S3Error kPreconditionFailed{"PreconditionFailed", 412, "A condition of the request does not hold"};
inline constexpr S3Error kQuotaExceeded{"QuotaExceeded", 507, "The request would exceed a quota"};
inline constexpr S3Error kRequestTimeTooSkewed{"RequestTimeTooSkewed", 403, "The clocks differ too much"};
inline constexpr S3Error kSignatureDoesNotMatch{"SignatureDoesNotMatch", 403, "The signature does not match"};
inline constexpr S3Error kServiceUnavailable{"ServiceUnavailable", 503, "The object cannot be read now"};
inline constexpr S3Error kSlowDown{"SlowDown", 503, "The cluster is busy; try again"};
inline constexpr S3Error kStorageFull{"StorageFull", 507, "The cluster has no space left"};
inline constexpr S3Error kUnverifiableChecksum{
    "InvalidRequest", 400, "Send a single checksum: CRC32, CRC32C, CRC64NVME, MD5, SHA1, SHA256 or SHA512"};
inline constexpr S3Error kContentSha256Mismatch{"XAmzContentSHA256Mismatch", 400,
                                                "The x-amz-content-sha256 that was sent does not match the body"};
}  // namespace s3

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
// Refuses with the message of the cause.
Reply refuse(const S3Error& error, const Error& cause);
Reply xml_reply(std::string xml);
Reply already_sent();
// The reply for a failed operation of the file system. `missing`: what does not exist if the error is `not_found`.
Reply explain(const Error& error, const S3Error& missing);
// The reply for an error of metadata_in().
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
