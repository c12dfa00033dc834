// Sends files as responses, with ranges and conditions.
#pragma once

#include "node/client/remote/client_parts.h"
#include "node/gateway/http/byte_ranges.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/objects/object_cipher.h"

namespace vnetfs::gateway {

struct DownloadOptions {
  bool plain_http = false;             // several ranges and gzip are possible, which S3 does not have
  std::optional<ByteRange> part;       // in place of the header Range
  std::optional<ObjectCipher> cipher;  // required for a file that is encrypted with its client's key
  bool part_as_whole = false;          // the status is 200, and the headers of the request do not count
};

// `response` has the headers that describe the file.
Task<Reply> send_file(HttpConnection& http, node::ClientParts& client, RequestMemory memory, node::OpenedFile file,
                      HttpResponse response, DownloadOptions options);

// The status if the conditions of the request forbid a normal response, or else 0. `prefix`: of the headers' names.
unsigned failed_condition(const HttpRequest& request, const node::Inode& file, const std::string& prefix);
// Whether If-Match, If-None-Match and If-Unmodified-Since permit to change this file or directory.
bool conditions_hold(const HttpRequest& request, const node::Inode& file);
// Whether the request has one of them.
bool has_conditions(const HttpRequest& request);

}  // namespace vnetfs::gateway
