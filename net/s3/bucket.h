// The objects below a prefix in a bucket of any S3 store.
#pragma once

#include <memory>
#include <string>

#include "net/s3/client.h"
#include "net/s3/listing.h"

namespace vnetfs::s3_client {

// Keys are relative to the prefix. Calls may overlap, and are retried and fail as those of Client.
class Bucket {
 public:
  // Sends nothing. Fails with `invalid_argument` or `bad_config`.
  static Result<std::unique_ptr<Bucket>> open(Env& env, const Location& location, ClientOptions options);
  ~Bucket();

  // The store verifies the bytes, which must stay valid during the call.
  Task<Status> put(std::string key, ByteView bytes);
  // `too_large` if the object has more than `size_max` bytes.
  Task<Result<Buffer>> get(std::string key, std::size_t size_max);
  // Exactly these bytes, with one request. `damaged` if the object ends earlier, or the store sends another range.
  Task<Result<Buffer>> get_range(std::string key, std::uint64_t offset, std::size_t length);
  // Succeeds also if there is no such object.
  Task<Status> erase(std::string key);
  // A page of the keys that begin with `prefix`. `token` is empty, or `next` of the page before.
  Task<Result<Listing>> list(std::string prefix, std::string token);
  // The same for versions and delete markers. The markers are empty, or `next` and `next_version` of the page before.
  Task<Result<Listing>> list_versions(std::string prefix, std::string key_marker, std::string version_marker);

  // For other requests.
  Client& client() { return client_; }
  Request for_bucket(std::string method, http::HttpFields query) const;
  Request for_object(std::string method, const std::string& key) const;

 private:
  class Window;
  Bucket(Env& env, const Location& location, http::Url endpoint, ClientOptions options);
  // Sends a request that moves so many bytes, when the link has room for it.
  Task<Result<Response>> transfer(Request& request, std::size_t bytes);
  Task<Result<Listing>> list_page(Request request, std::string marker, std::string version_marker);

  Env& env_;
  const std::string name_, prefix_;
  Client client_;
  const std::unique_ptr<Window> uploads_, downloads_;
};

}  // namespace vnetfs::s3_client
