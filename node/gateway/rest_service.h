// Files for people, browsers and scripts: GET, HEAD, PUT, PATCH and DELETE on their paths, with an access key as Basic
// or Bearer credentials.
#pragma once

#include "node/gateway/http/key_clients.h"
#include "node/gateway/s3/s3_request.h"
#include "node/gateway/webdav/dav_locks.h"

namespace vnetfs::gateway {

class RestService {
 public:
  // The arguments must outlive it.
  RestService(KeyClients& keys, SharedLimit& memory, FindFile find, VersionedTree::FindBucketVersioning versioning)
      : keys_(keys), memory_(memory), find_(std::move(find)), versioning_(std::move(versioning)) {}
  Task<void> serve(HttpConnection& http);
  // Whether the request has the credentials of such an access key.
  Task<bool> may_read_everything(HttpConnection& http);
  // Like PUT, for a caller that was authenticated in another way.
  Task<Reply> store_body(HttpConnection& http, node::ClientParts& client, net::AccessKey key, std::string path);
  VersionedTree tree_of(node::ClientParts& client) const { return VersionedTree(client, versioning_); }

 private:
  Task<Reply> answer(HttpConnection& http);
  Task<Reply> get(HttpConnection& http, VersionedTree& tree, std::string path);
  Task<Reply> put(HttpConnection& http, VersionedTree& tree, DavGuard& guard, std::string path);

  KeyClients& keys_;
  SharedLimit& memory_;
  const FindFile find_;
  const VersionedTree::FindBucketVersioning versioning_;
};

}  // namespace vnetfs::gateway
