// Serves the trash and the settings of directories to clients, with permission checks.
#pragma once

#include <vector>

#include "node/model/protocol/trash_messages.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

class TrashService {
 public:
  // `files` must outlive it.
  explicit TrashService(FileService& files) : env_(files.env()), files_(files), tree_(files.names().tree()) {}
  void serve(net::Dispatcher& dispatcher);

 private:
  Task<Result<net::ListTrashResponse>> answer(Caller caller, net::ListTrashRequest request, Duration timeout);
  Task<Result<net::EmptyTrashResponse>> answer(Caller caller, net::EmptyTrashRequest request, Duration timeout);
  Task<Result<net::GetSettingsResponse>> answer(Caller caller, net::GetSettingsRequest request, Duration timeout);

  struct Found {
    net::ListTrashResponse listed;
    std::vector<dht::Record> records;  // one for each item
  };
  Task<Result<Found>> find(Path path, bool below, TrashKey after, Duration timeout);

  Env& env_;
  FileService& files_;
  Tree& tree_;
};

}  // namespace vnetfs::node
