// Serves a cluster over HTTP from one of its nodes, on a thread of its own.
#pragma once

#include <functional>
#include <memory>

#include "base/corrected_clock.h"
#include "base/pending_result.h"
#include "base/real/loop_thread.h"
#include "base/task_group.h"
#include "net/secure_handshaker.h"
#include "node/gateway/http/guess_limits.h"
#include "node/gateway/http/node_pages.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/trusted_proxies.h"
#include "node/gateway/local_network.h"
#include "node/node.h"

namespace vnetfs::node {
struct OwnNode;
}

namespace vnetfs::gateway {

class BucketCache;
class Gateway;
class HttpService;
class KeyClients;
class HttpServer;

struct GatewayOptions {
  Address listen;
  std::string certificate, key;                     // PEM files; empty: without TLS
  std::string domain;                               // its subdomains are buckets; may be empty
  std::string website_domain;                       // its subdomains are their websites; may be empty
  Duration lifecycle_day = std::chrono::hours(24);  // shorter in tests
  // Where this node accepts clients: the gateway is one, with the access keys of its own clients.
  Address node;
  net::Transport transport = net::Transport::tls;
  RealOptions real;                              // for the thread
  std::function<MakePages(NodeAccounts)> pages;  // may be empty
  // Gets a line for each request, on the gateway's thread; may be empty.
  std::function<void(std::string_view)> access_log;
  // The content of /_/metrics, on the gateway's thread; empty: the metrics of this node.
  std::function<std::string()> metrics_text;
  std::size_t gateways = 1;             // that share the port
  std::size_t threads = 1, thread = 0;  // those among them that belong to this node, and the number of this one
  TrustedProxies proxies;
  // Called on the loop of the node, which has the other gateways count it; may be empty.
  std::function<void(const Gateway& from, const GuessLimits::WrongSecret&)> on_wrong_secret;
};

class Gateway {
 public:
  // All calls are made on the node's loop. `node` must outlive the gateway.
  Gateway(Env& env, node::Node& node, GatewayOptions options);
  // Returns the address with the actual port. After a failure the gateway can only be destroyed.
  Task<Result<Address>> start();
  // Reads the certificate again. After a failure the old one stays in use.
  Status reload_certificate();
  // Finishes requests in progress.
  Task<void> stop();
  // A wrong secret that another gateway of this node has seen.
  void count(GuessLimits::WrongSecret wrong);

 private:
  Result<std::shared_ptr<const TlsCertificate>> load_certificate() const;
  void hand_to_node(std::unique_ptr<Connection> connection);
  node::OwnNode own_node(const std::string& key);
  NodeAccounts accounts();
  void link_to_node(KeyClients& keys, BucketCache& buckets, HttpService& service);
  net::ReportProblems problems_of(const std::string& source);
  Task<void> follow_clock();
  Task<int> run(std::shared_ptr<const TlsCertificate> certificate);
  // Asks the node, from the gateway's thread.
  template <class T>
  Task<Result<T>> ask_node(std::function<Task<Result<T>>()> question);
  // Runs on the node's loop.
  template <class T>
  Task<void> answer(Task<Result<T>> question, std::shared_ptr<PendingResult<T>> into);
  void post_to_node(std::move_only_function<void()> work);

  Env& env_;
  node::Node& node_;
  const NodeId node_id_;
  const GatewayOptions options_;
  PendingResult<Address> started_;
  WaitPoint ended_;
  bool has_ended_ = false;
  // Used on the gateway's thread.
  bool stopping_ = false;
  WaitPoint* stop_ = nullptr;
  HttpServer* server_ = nullptr;
  GuessLimits* guesses_ = nullptr;
  std::optional<CorrectedEnv> corrected_;
  LoopThread thread_;
  LocalNetworkEnv local_;
  TaskGroup lookups_;
};

}  // namespace vnetfs::gateway
