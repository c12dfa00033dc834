// Serves the trash and the retention policies to clients, with permission checks.
#pragma once

#include <vector>

#include "node/model/protocol/trash_messages.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

class TrashService {
 public:
  // `files` must outlive it.
  explicit TrashService(FileService& files)
      : env_(files.env()), files_(files), tree_(files.names().tree()), policies_(tree_.trash()) {}
  void serve(net::Dispatcher& dispatcher);

 private:
  Task<Result<net::ListTrashResponse>> answer(Caller caller, net::ListTrashRequest request, Duration timeout);
  Task<Result<net::EmptyTrashResponse>> answer(Caller caller, net::EmptyTrashRequest request, Duration timeout);
  Task<Result<net::RetentionResponse>> answer(Caller caller, net::GetRetentionRequest request, Duration timeout);
  Task<Result<net::RetentionResponse>> answer(Caller caller, net::SetRetentionRequest request, Duration timeout);

  struct Found {
    net::ListTrashResponse listed;
    std::vector<dht::Record> records;  // one for each item
  };
  Task<Result<Found>> find(Path path, bool below, TrashKey after, Duration timeout);
  Task<Result<net::RetentionResponse>> describe(Id directory, Duration timeout);
  // Fails if the cluster cannot keep the snapshots of this policy beside those of the other directories.
  Task<Status> check_schedules(Id directory, RetentionPolicy policy, Duration timeout);
  // `busy` if the policy was changed by another request meanwhile.
  Task<Status> set_policy(Id directory, const net::SetRetentionRequest& request, LedgerEvent event, Duration timeout);

  Env& env_;
  FileService& files_;
  Tree& tree_;
  TrashPolicies& policies_;
};

}  // namespace vnetfs::node
