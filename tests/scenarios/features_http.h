// The gateway of the scenario `all-features`, and the actors that send it requests of S3 and WebDAV.
#pragma once

#include <map>

#include "node/gateway/http/http_server.h"
#include "node/gateway/http_service.h"
#include "tests/scenarios/features_actor.h"
#include "tests/scenarios/full_node.h"

namespace vnetfs::sim::features {

using KeyTexts = std::map<Key, node::AccessKeyText>;

// Serves HTTP as a node does, but on the machine of the clients, where no fault ends a request halfway.
class SimulatedGateway {
 public:
  // `admin` must outlive it, and takes the place of the node for look-ups.
  SimulatedGateway(Env& env, const ClusterPlan& plan, KeyTexts keys, FullClient& admin);
  Result<Address> listen(const std::string& host);
  Task<void> stop();

 private:
  Task<Result<net::AccessKey>> find_key(std::string id);

  const KeyTexts keys_;
  const gateway::FindFile find_file_;
  gateway::KeyClients clients_;
  gateway::BucketCache buckets_;
  gateway::HttpService service_;
  gateway::HttpServer server_;
};

// S3 and WebDAV read, store and remove files with the same methods.
class HttpActor : public Actor {
 public:
  // Also checks that the ETag and the client's metadata describe the content that comes with them.
  Task<Result<Found>> read(std::string path) override;
  Task<Status> store(std::string path, std::string content) override;
  Task<Status> remove(std::string path) override;
  std::string last_version() const override { return last_version_; }

 protected:
  struct Response {
    std::map<std::string, std::string> headers;  // names in lower case
    std::string body;
  };
  HttpActor(std::string interface, Key key, std::set<Operation> operations, Env& env, Address gateway);
  virtual void authorize(gateway::HttpRequest& request) const = 0;
  static gateway::HttpRequest request_for(std::string method, std::string target);
  // A status from 300 on is an error.
  Task<Result<Response>> send(gateway::HttpRequest request, std::string body);

  Env& env_;

 private:
  Task<Result<std::string>> exchange(std::string request);

  const Address gateway_;
  std::string last_version_;
};

class S3Actor final : public HttpActor {
 public:
  S3Actor(Env& env, Address gateway, Key key, const node::AccessKeyText& text);
  Task<Status> copy(std::string from, std::string to) override;
  Task<Status> enable_versions(std::string bucket);

 private:
  void authorize(gateway::HttpRequest& request) const override;
  const node::AccessKeyText text_;
};

class WebDavActor final : public HttpActor {
 public:
  WebDavActor(Env& env, Address gateway, Key key, const node::AccessKeyText& text);
  Task<Status> copy(std::string from, std::string to) override { return transfer("COPY", from, to); }
  Task<Status> rename(std::string from, std::string to) override { return transfer("MOVE", from, to); }

 private:
  void authorize(gateway::HttpRequest& request) const override;
  Task<Status> transfer(std::string method, std::string from, std::string to);
  const node::AccessKeyText text_;
};

}  // namespace vnetfs::sim::features
