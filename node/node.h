// A complete node. Used by vortex-node, by simulations, and by programs that embed a node.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "dht/records.h"
#include "net/credentials.h"
#include "net/messages/problem.h"
#include "node/model/access/confirmed_settings.h"
#include "node/options.h"

namespace vnetfs::net {
struct EncodeChunkRequest;
struct EncodedChunk;
struct JobReport;
struct PutChunkRequest;
struct PutChunkResponse;
struct ReadChunk;
struct ReadChunkRequest;
template <class Method>
struct Reply;
}  // namespace vnetfs::net

namespace vnetfs::node {

struct Inode;
struct ProviderUser;

class Node {
 public:
  // Returns when the node has joined its cluster and serves requests. Fails when the data directory cannot be used (it
  // belongs to another cluster, has a newer format or is in use) and when the cluster cannot be joined.
  static Task<Result<std::unique_ptr<Node>>> start(Env& env, NodeOptions options);
  // Call stop() first.
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  // Finishes requests in flight, transfers leaderships and makes everything durable.
  Task<void> stop();

  // The node's Env, whose wall clock follows the other machines if that of this one is far off. It ends with the node.
  Env& env();
  NodeId id() const;
  ClusterId cluster() const;
  // During this start, which may have completed an earlier attempt.
  bool has_created_cluster() const;
  // As far as this node knows, including itself.
  std::size_t member_count() const;
  bool is_encrypted() const;
  // The text of "root.key" or "join.token" in the data directory, decrypted if necessary.
  Task<Result<std::string>> read_credential(std::string name);
  // The address for other nodes, with the actual port.
  Address address() const;
  // Serves a client in this process as if it had connected to that address.
  void adopt(std::unique_ptr<Connection> connection);
  // Why the node does not take part in its cluster yet, for administrators; empty if it does.
  const std::string& waits_for() const;
  // Why the other nodes avoid this one; empty if they do not. An impaired node is not ready.
  std::string_view impairment() const;
  // A token that admits one node within the next minutes.
  Task<Result<std::string>> create_join_token();
  // A token that admits one node as long as this one is a member. Returns `old` if it is one, and otherwise revokes it.
  Task<Result<std::string>> provide_spare_token(std::string old);
  // Returns the token with the addresses of other machines that are alive.
  Result<std::string> with_current_addresses(const std::string& token) const;
  // Looks up a key for programs that serve clients in their own way. `not_found` if the key does not exist or was
  // revoked. `id` may be the name of its login.
  Task<Result<net::AccessKey>> find_access_key(std::string id);
  Task<Result<std::shared_ptr<const BucketPolicies>>> bucket_policies();
  // For a cache of buckets that is in use. Needs no request; nothing if the node has not begun to watch them yet.
  std::optional<ConfirmedSettings> confirm_settings();
  // Like find_access_key(), but it may miss a change of the last second, and then usually needs no request.
  Task<Result<net::AccessKey>> recall_access_key(std::string id);
  // The key for a person whom the caller has authenticated with an identity provider. Creates or updates the user.
  Task<Result<net::AccessKey>> sign_in(ProviderUser person);
  // Ends a session of the console at all nodes.
  Task<Status> sign_out(std::string key, std::uint64_t session);
  // Returns a function that reports problems to `status` and `doctor`. Those of the first `source` by name come first.
  net::ReportProblems problems_of(const std::string& source);
  // Adds to what `vortex events` shows.
  void add_event(std::string kind, std::string text);
  // Shows a job that runs on another thread among those of the node.
  void report_job(const net::JobReport& report);
  // A file or directory; symbolic links at the end are not followed. The caller decides who may see it.
  Task<Result<Inode>> find_file(std::string path);
  // The next names in a directory, in their order; none at its end. The caller decides who may see them.
  Task<Result<std::vector<std::string>>> list_names(std::string path, std::string after);
  // Commits records that belong to the caller, and not to files.
  Task<Result<dht::Commit>> commit_records(dht::Batch batch);
  // Stages the shards of a chunk whose id the caller has computed from `stored`. The caller decides who may write.
  Task<Result<net::EncodedChunk>> encode_chunk(std::string key, net::EncodeChunkRequest request, Buffer stored,
                                               Duration timeout);
  // These serve a request as if it came from a client with this access key. `unreachable` if no such client is
  // connected.
  Task<Result<net::PutChunkResponse>> put_chunk(std::string key, net::PutChunkRequest request, Buffer stored,
                                                Duration timeout);
  Task<Result<net::Reply<net::ReadChunk>>> read_chunk(std::string key, net::ReadChunkRequest request, Duration timeout);
  // Whether the cluster admits only nodes that encrypt their disks.
  bool requires_encryption() const;

 private:
  struct Parts;
  explicit Node(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace vnetfs::node
