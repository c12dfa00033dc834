// A cluster of one node, which runs in this process.
#pragma once

#include <cstdlib>
#include <filesystem>

#include "node/api/vortex/vortex.h"
#include "tests/unit/test.h"

struct SingleNodeCluster {
  SingleNodeCluster() {
    std::string name = std::filesystem::temp_directory_path() / "vortex-api-XXXXXX";
    directory = ::mkdtemp(name.data());
    vortex::NodeOptions options;
    options.data = directory + "/node";
    options.listen = "127.0.0.1:0";
    options.create = true;
    options.settings = {{"partitions", "4"}, {"transport", "plain"}};
    auto started = vortex::Node::start(options);
    REQUIRE(started.ok());
    node.emplace(std::move(*started));
  }
  ~SingleNodeCluster() {
    node.reset();
    std::filesystem::remove_all(directory);
  }
  vortex::ConnectOptions way() const {
    vortex::ConnectOptions options;
    options.addresses = {node->address()};
    options.key_file = directory + "/node/root.key";
    options.transport = vortex::Transport::plain;
    return options;
  }
  vortex::Client connect() const {
    auto client = vortex::Client::connect(way());
    REQUIRE(client.ok());
    return std::move(*client);
  }

  std::string directory;
  std::optional<vortex::Node> node;
};
