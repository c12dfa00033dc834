// The operations of WebHDFS. Their errors become exceptions of Java.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "node/gateway/http/authentication.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/objects/versioned_tree.h"
#include "node/gateway/s3/bucket_cache.h"
#include "node/gateway/webhdfs/parameters.h"
#include "node/gateway/webhdfs/retry_cache.h"
#include "node/model/access/rights.h"

namespace vnetfs::gateway::webhdfs {

// Jobs divide files by this size. It is the default of HDFS, whose checksums depend on it.
inline constexpr std::uint64_t kBlockBytes = 128 * kMiB;
inline constexpr std::uint32_t kBytesPerCrc = 512;

struct Call {
  HttpConnection& http;
  const Authenticated& caller;
  const node::Rights& rights;
  node::ClientParts& client;
  VersionedTree& tree;
  SharedLimit& memory;
  BucketCache& buckets;
  RetryCacheEntry& retries;
  const std::string path;
  const Parameters& parameters;

  // The nodes check rights anyway. This refuses a stream when it is opened, and before the settings of a bucket count.
  Status require(node::Permission permission, const std::string& at) const;
  // Leads to the second step of a transfer, at the same address.
  Reply redirect() const;
};
using Answer = Task<Result<Reply>>;

std::string json_text(const nlohmann::json& value);
// An object with one field.
Reply json_reply(const char* name, nlohmann::json value);

// contents.cc
Status check_regular(const node::Inode& file);
Answer open(Call& call);
Answer create(Call& call);
Answer append(Call& call);
Answer truncate(Call& call);
Answer concat(Call& call);
// file_checksum.cc
Answer get_file_checksum(Call& call);

// names.cc
Answer make_directories(Call& call);
Answer rename(Call& call);
Answer remove(Call& call);
Answer create_symlink(Call& call);
Answer create_snapshot(Call& call);
Answer delete_snapshot(Call& call);

// statuses.cc
Answer get_file_status(Call& call);
Answer get_link_status(Call& call);
Answer list_status(Call& call);
Answer list_status_batch(Call& call);
Answer get_block_locations(Call& call);
Answer get_located_blocks(Call& call);
Answer get_content_summary(Call& call);
Answer get_quota_usage(Call& call);
Answer get_space(Call& call);
Answer get_server_defaults(Call& call);
Answer get_home_directory(Call& call);
Answer get_trash_root(Call& call);

// attributes.cc
Answer check_access(Call& call);
Answer set_permission(Call& call);
Answer set_owner(Call& call);
Answer set_times(Call& call);
Answer set_replication(Call& call);
Answer get_xattrs(Call& call);
Answer list_xattrs(Call& call);
Answer set_xattr(Call& call);
Answer remove_xattr(Call& call);

}  // namespace vnetfs::gateway::webhdfs
