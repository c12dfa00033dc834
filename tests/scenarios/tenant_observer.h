// What the operator of a cluster sees of a tenant: its traffic, and warnings about it.
#pragma once

#include "tests/scenarios/full_node.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

struct TenantObserver {
  std::uint64_t total(const char* counter, const Labels& labels) {
    std::uint64_t sum = 0;
    for (std::size_t number = 1; number <= nodes; ++number)
      sum += world.machine(number).env().metrics().counter(counter, "", labels).value();
    return sum;
  }
  std::uint64_t billed() { return total("vortex_tenant_received_bytes_total", {{"tenant", tenant}}); }
  std::uint64_t received() { return total("vortex_client_received_bytes_total", {}); }
  Task<Status> expect_warnings(std::ptrdiff_t count) {
    CO_RETURN_IF_ERROR(co_await sleep_for(admin.env, seconds(25)));
    const net::ReportStatusRequest request(net::status::kMaintenance);
    CO_ASSIGN_OR_RETURN(const auto report, co_await admin.session.ask<net::ReportStatus>(request, seconds(10)));
    auto warns = [this](const net::Problem& each) { return !each.critical && each.fix.contains(tenant); };
    if (std::ranges::count_if(report.problems, warns) == count) co_return Status();
    co_return Error(Code::failed, "the status should have " + std::to_string(count) + " warnings about the tenant");
  }

  World& world;
  std::size_t nodes;
  FullClient& admin;
  std::string tenant;
};

}  // namespace vnetfs::sim
