// The gateway of the scenario `all-features`, and the actors that send it requests of S3 and WebDAV.
#pragma once

#include <map>

#include "node/gateway/http/http_server.h"
#include "node/gateway/http_service.h"
#include "tests/scenarios/features_actor.h"
#include "tests/scenarios/full_node.h"

namespace vnetfs::sim::features {

using KeyTexts = std::map<Key, node::AccessKeyText>;
// What the nodes know about the access keys, by their ids.
struct KeyRecords {
  std::map<std::string, net::AccessKey> keys;
  node::SharedPolicies policies = std::make_shared<const node::BucketPolicies>();
};

// Serves HTTP as a node does, but on the machine of the clients, where no fault ends a request halfway.
class SimulatedGateway {
 public:
  // `keys` and `admin` must outlive it, and take the place of the node for look-ups.
  SimulatedGateway(Env& env, node::SessionOptions options, const KeyRecords& keys, FullClient& admin);
  // A gateway on the machine of this node, which must not stop before it.
  SimulatedGateway(Env& env, node::SessionOptions options, node::Node& node);
  Result<Address> listen(const std::string& host);
  gateway::SharedLimit& memory() { return service_.memory(); }
  Task<void> stop();

 private:
  SimulatedGateway(Env& env, node::SessionOptions options, gateway::KeyClients::FindKey find_key,
                   gateway::FindFile find_file, gateway::BucketCache::ReadPolicies policies);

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
  // Every other request sends and receives at about this many bytes per second; 0: none.
  std::int64_t slow_rate = 0;

 protected:
  struct Response {
    std::map<std::string, std::string> headers;  // names in lower case
    std::string body;
  };
  HttpActor(std::string interface, Key key, std::set<Operation> operations, Env& env, Address gateway);
  virtual void authorize(http::HttpRequest& request) const = 0;
  static http::HttpRequest request_for(std::string method, std::string target);
  // A status from 300 on is an error.
  Task<Result<Response>> send(http::HttpRequest request, std::string body);

  // With the metadata that rclone sends for this content.
  static http::HttpRequest request_to_store(std::string method, std::string target, const std::string& content);

  Env& env_;
  std::string last_version_;

 private:
  Task<Result<std::string>> exchange(std::string request);

  const Address gateway_;
};

class S3Actor : public HttpActor {
 public:
  S3Actor(Env& env, Address gateway, Key key, const node::AccessKeyText& text);
  Task<Status> copy(std::string from, std::string to) override;
  Task<Status> enable_versions(std::string bucket);
  Task<Status> publish(std::string bucket);

 protected:
  S3Actor(std::string interface, std::set<Operation> operations, Env& env, Address gateway, Key key,
          const node::AccessKeyText& text);

 private:
  void authorize(http::HttpRequest& request) const override;
  const node::AccessKeyText text_;
};

// Stores objects with uploads in parts. Each has a single part, since all but the last must have 5 MiB.
class MultipartActor final : public S3Actor {
 public:
  MultipartActor(Env& env, Address gateway, Key key, const node::AccessKeyText& text);
  Task<Status> store(std::string path, std::string content) override;

 private:
  Task<Status> complete(std::string upload, std::string content);
};

// Reads objects without credentials.
class PublicActor final : public HttpActor {
 public:
  PublicActor(Env& env, Address gateway) : HttpActor("S3", Key::everyone, {Operation::read}, env, std::move(gateway)) {}
  Task<Result<Found>> read(std::string path) override;

 private:
  void authorize(http::HttpRequest&) const override {}
};

class WebDavActor final : public HttpActor {
 public:
  WebDavActor(Env& env, Address gateway, Key key, const node::AccessKeyText& text);
  Task<Status> copy(std::string from, std::string to) override { return transfer("COPY", from, to); }
  Task<Status> rename(std::string from, std::string to) override { return transfer("MOVE", from, to); }

 private:
  void authorize(http::HttpRequest& request) const override;
  Task<Status> transfer(std::string method, std::string from, std::string to);
  const node::AccessKeyText text_;
};

// Sends only the second step of each transfer.
class WebHdfsActor final : public HttpActor {
 public:
  WebHdfsActor(Env& env, Address gateway, Key key, const node::AccessKeyText& text);
  Task<Result<Found>> read(std::string path) override;
  Task<Status> store(std::string path, std::string content) override;
  Task<Status> rename(std::string from, std::string to) override;
  Task<Status> remove(std::string path) override;

 private:
  void authorize(http::HttpRequest& request) const override;
  Task<Result<Response>> call(std::string method, std::string path, std::string operation, std::string body);
  const node::AccessKeyText text_;
};

}  // namespace vnetfs::sim::features
