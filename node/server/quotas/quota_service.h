// Serves the requests about quotas and the sizes of trees, with permission checks.
#pragma once

#include <functional>

#include "dht/cluster/membership.h"
#include "net/dispatcher.h"
#include "node/server/quotas/quotas.h"
#include "node/server/service/file_service.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

class QuotaService {
 public:
  // The arguments must outlive it.
  QuotaService(Quotas& quotas, FileService& files, dht::Membership& membership)
      : env_(files.env()), quotas_(quotas), files_(files), membership_(membership), measures_(env_.loop()) {}

  void serve(net::Dispatcher& dispatcher);
  // Awaited before a quota is set: has clients store the files that they have closed. May be empty.
  std::function<Task<bool>(Instant deadline)> store_buffered;

 private:
  Task<Result<net::MeasureTreeResponse>> answer(net::RequestContext context, net::MeasureTreeRequest request);
  Task<Result<net::SetQuotaResponse>> answer(net::RequestContext context, net::SetQuotaRequest request);
  Task<Result<net::GetQuotasResponse>> answer(net::RequestContext context, net::GetQuotasRequest request);
  Task<Result<net::ListQuotasResponse>> answer(net::RequestContext context, net::ListQuotasRequest request);
  Task<Result<net::CountUsageResponse>> answer(net::RequestContext context, net::CountUsageRequest request);
  Task<Status> answer(net::RequestContext context, net::AnnounceQuotasRequest request);
  Task<Status> check_may_set(const Caller& caller, const Namespace::Base& directory, Instant deadline);
  // Nothing when the quota or its directory was removed.
  Task<Result<std::optional<net::QuotaReport>>> report(const Caller& caller, Id directory, bool recent,
                                                       Instant deadline);
  Task<Result<CountedUsage>> measure(const Caller& caller, std::string path, Instant deadline);
  Task<Result<CountedUsage>> measure_snapshots(const Caller& caller, std::string path, Instant deadline);
  Duration left(Instant deadline) const { return std::max<Duration>(deadline - env_.now(), Duration(1)); }

  Env& env_;
  Quotas& quotas_;
  FileService& files_;
  dht::Membership& membership_;
  ResponseMemory measures_;
};

}  // namespace vnetfs::node
