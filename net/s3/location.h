// Where objects are in an S3 store, and how to get at them.
#pragma once

#include <string>

#include "base/codec.h"

namespace vnetfs::s3_client {

struct Credentials {
  std::string key, secret;  // empty: requests are not signed
  std::string region = "us-east-1";
  std::string session_token;
  VORTEX_FIELDS(key, secret, region, session_token)
};

struct Location {
  std::string endpoint;  // http://HOST[:PORT] or https://HOST[:PORT]
  std::string bucket;
  std::string prefix;  // of all keys; empty, or it ends with a slash
  Credentials credentials;
  std::string authorities;  // certificates in PEM; empty: those of the system

  std::string url() const { return "s3://" + bucket + "/" + prefix; }
  VORTEX_FIELDS(endpoint, bucket, prefix, credentials, authorities)
};

}  // namespace vnetfs::s3_client
