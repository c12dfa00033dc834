// Sends files as responses, with ranges and conditions.
#pragma once

#include "node/client/client_parts.h"
#include "tools/gateway/byte_ranges.h"
#include "tools/gateway/http_connection.h"
#include "tools/gateway/reply.h"
#include "tools/gateway/transfer_limits.h"

namespace vnetfs::gateway {

struct DownloadOptions {
  bool plain_http = false;        // several ranges and gzip are possible, which S3 does not have
  std::optional<ByteRange> part;  // in place of the header Range

  DownloadOptions() {}
};

// `response` has the headers that describe the file.
Task<Reply> send_file(HttpConnection& http, node::ClientParts& client, TransferLimits& limits, node::OpenedFile file,
                      HttpResponse response, DownloadOptions options);

// The status if the conditions of the request forbid a normal response, or else 0. `prefix`: of the headers' names.
unsigned failed_condition(const HttpRequest& request, const node::Inode& file, const std::string& prefix);

}  // namespace vnetfs::gateway
