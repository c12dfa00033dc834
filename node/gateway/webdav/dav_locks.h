// Locks of WebDAV clients, and their protection. A lock is an attribute of the locked file or directory, so all nodes
// know it, and it is acquired with a conditional change. Only requests of WebDAV and plain HTTP respect it.
#pragma once

#include <string>
#include <vector>

#include "node/client/remote/client_parts.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/objects/object_writer.h"
#include "node/gateway/objects/real_path.h"
#include "node/gateway/webdav/if_header.h"

namespace vnetfs::gateway {

// Attributes that belong to a file, and not to its content.
inline constexpr std::string_view kDavPrefix = "user.dav.";

struct DavLock {
  std::string token;
  std::string path;  // the real path by which the lock was acquired or found
  // The hash of the real path where it was acquired: a copy or a renamed file is not locked. Only this is stored, since
  // others may read the file by another name, and must not learn this one.
  std::string path_hash;
  bool exclusive = true;
  bool infinite = false;       // includes everything below a directory
  std::int64_t expires_s = 0;  // since 1970
  std::string owner;           // an XML element, as the client has sent it; may be empty
};

// The locks of the file at this real path that have not expired. A file with several names is locked under all of them.
std::vector<DavLock> locks_of(const node::Inode& file, const std::string& path, std::int64_t now_s);
// The property lockdiscovery, as XML.
std::string describe_locks(const std::vector<DavLock>& locks, std::int64_t now_s);

enum class DavChange {
  content,  // or properties; also of a file that is created
  name,     // the file is created, removed or renamed, which changes its directory, too
};

// What one request may do. Locks are found with the rights of the node: those of a directory hold for clients that may
// only use a part of it, too. What cannot be read counts as locked.
class DavGuard {
 public:
  // `rights`: of the client's access key.
  DavGuard(node::ClientParts& client, FindFile find, std::shared_ptr<const net::AccessRights> rights,
           IfHeader condition)
      : client_(client),
        paths_(within(rights, std::move(find))),
        rights_(std::move(rights)),
        condition_(std::move(condition)),
        tokens_(condition_.tokens()) {}

  // The reply is an error if the header If does not hold, or if a lock whose token the request does not name protects
  // the file.
  Task<Reply> check(std::string path, DavChange change);
  // Like check(), for everything below a directory.
  Task<Reply> check_below(std::string directory);
  // For replacing the content of a file: it keeps its locks and properties, and must not be locked by another client
  // until it has its new content. Fails with `permission_denied` if it is.
  ObjectWriter::FindPreserved preserved_attributes(std::string path);

  // The real path of a file that the client may change, and all locks that protect it.
  struct Locked {
    std::string path;
    std::vector<DavLock> locks;
  };
  Task<Result<Locked>> find_locks(std::string path);
  const IfHeader& condition() const { return condition_; }

 private:
  // Refuses what neither lies within the rights nor leads there: the reply must not depend on what exists elsewhere.
  static FindFile within(std::shared_ptr<const net::AccessRights> rights, FindFile find);
  // `permission_denied` if the client may not change the file.
  Task<Result<RealPath>> locate(std::string path, bool follow);
  Task<Reply> check_condition(std::string path);
  bool may_change(const std::vector<DavLock>& locks) const;
  Task<Result<PreservedAttributes>> find_preserved(std::string path);

  node::ClientParts& client_;
  PathFinder paths_;
  const std::shared_ptr<const net::AccessRights> rights_;
  const IfHeader condition_;
  const std::set<std::string> tokens_;  // that the header names
  bool checked_ = false;                // the header If holds
};

std::int64_t wall_seconds(Env& env);

// The methods.
Task<Reply> lock_resource(HttpConnection& http, node::ClientParts& client, DavGuard& guard, std::string path);
Task<Reply> unlock_resource(HttpConnection& http, node::ClientParts& client, DavGuard& guard, std::string path);

}  // namespace vnetfs::gateway
