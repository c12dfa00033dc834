// Serves the requests about quotas and the sizes of trees, with permission checks.
#pragma once

#include "net/dispatcher.h"
#include "node/server/quotas/quotas.h"
#include "node/server/service/file_service.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

class QuotaService {
 public:
  // The arguments must outlive it.
  QuotaService(Quotas& quotas, FileService& files)
      : env_(files.env()), quotas_(quotas), files_(files), measures_(env_.loop()), listings_(env_.loop()) {}

  void serve(net::Dispatcher& dispatcher);

 private:
  Task<Result<net::MeasureTreeResponse>> answer(net::RequestContext context, net::MeasureTreeRequest request);
  Task<Result<net::GetQuotasResponse>> answer(net::RequestContext context, net::GetQuotasRequest request);
  Task<Result<net::ListQuotasResponse>> answer(net::RequestContext context, net::ListQuotasRequest request);
  Task<Result<net::CountUsageResponse>> answer(net::RequestContext context, net::CountUsageRequest request);
  // `path`: empty if it is unknown.
  Task<Result<net::QuotaReport>> report(const Caller& caller, AppliedQuota quota, std::string path, bool recent,
                                        Instant deadline);
  Task<Result<CountedUsage>> measure(const Caller& caller, std::string path, Instant deadline);
  Task<Result<CountedUsage>> measure_snapshots(const Caller& caller, std::string path, Instant deadline);
  Duration left(Instant deadline) const { return std::max<Duration>(deadline - env_.now(), Duration(1)); }

  Env& env_;
  Quotas& quotas_;
  FileService& files_;
  ResponseMemory measures_, listings_;
};

}  // namespace vnetfs::node
