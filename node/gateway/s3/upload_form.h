// A form with which a browser uploads an object (POST). As a source, it returns the content of its file.
#pragma once

#include <string>

#include "node/client/transfer/stream.h"
#include "node/gateway/http/form_parser.h"
#include "node/gateway/s3/form_policy.h"
#include "node/gateway/s3/s3_request.h"

namespace vnetfs::gateway {

class UploadForm final : public node::ByteSource {
 public:
  UploadForm(HttpConnection& http, const std::string& boundary);

  // Reads up to the content of the file. Fails with `bad_message` or `too_large`, or as the connection does.
  Task<Status> read_fields();
  // Empty if there is no such field.
  std::string field(std::string_view name) const;
  // The id of the access key that claims to have signed the policy; empty if there is none.
  std::string signer() const;
  // `secret`: that of the key for S3. Fails with `invalid_argument` if the signature is missing or malformed, and with
  // `unauthenticated` if it is wrong.
  Status verify(const std::string& secret) const;

  // The key of the object; empty if the form has none.
  std::string key() const;
  // The fields as the headers of a request that stores the same object.
  Result<HttpRequest> headers() const;

  // Stores the object if the policy of the form permits it. One that is not signed needs none.
  Task<Reply> store(S3Request& request);
  Task<Result<node::Piece>> read(MutableBytes into) override;

 private:
  // Uses some bytes, or reads more.
  Task<Status> advance();
  Reply success(const S3Request& request, const std::string& etag) const;

  HttpConnection& http_;
  FormParser parser_;
  ByteVector buffer_;  // bytes [begin_, end_) are not parsed yet
  std::size_t begin_ = 0, end_ = 0;
  ByteView content_;  // in the buffer, and not returned yet
  std::uint64_t size_ = 0;
  SizeLimits sizes_;
  const S3Error* refused_ = nullptr;  // why the file was refused
};

}  // namespace vnetfs::gateway
