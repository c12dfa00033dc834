// `vortex jobs`: the last success and error of each background job.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "node/model/schema/file_description.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/cluster_state.h"

namespace vnetfs {

namespace {

std::string job_state(const net::JobReport& job) {
  if (job.stalled) return "stalled";
  if (job.failures > 0) return job.failing ? "failing" : "retrying";
  return job.success_ns == 0 ? "pending" : "ok";
}

nlohmann::json job_json(const net::JobReport& job, const node::NodeNames& names) {
  nlohmann::json success, error;
  if (job.success_ns != 0) success = node::time_text(job.success_ns);
  if (job.error_ns != 0) error = {{"time", node::time_text(job.error_ns)}, {"message", job.error}};
  return {{"name", job.name},        {"node", job.node.hex()},  {"node_name", names(job.node)},
          {"state", job_state(job)}, {"last_success", success}, {"last_error", error},
          {"failures", job.failures}};
}

Task<Status> show_jobs(remote::Remote& from, const cli::Invocation&, cli::Output& out) {
  const net::ReportStatusRequest request(net::status::kJobs);
  CO_ASSIGN_OR_RETURN(net::StatusReport all, co_await from.session.ask<net::ReportStatus>(request, from.timeout));
  const node::NodeNames names(from.session.members().members);
  std::ranges::sort(all.jobs, {}, [&names](const net::JobReport& job) {
    return std::tuple(!job.failing, !job.stalled, job.failures == 0, job.name, names(job.node));
  });
  TextTable table({"JOB", "NODE", "STATE", "LAST SUCCESS", "LAST ERROR"});
  nlohmann::json list = nlohmann::json::array();
  for (const net::JobReport& job : all.jobs) {
    table.row({job.name, names(job.node), job_state(job), job.success_ns == 0 ? "-" : node::time_text(job.success_ns),
               job.error_ns == 0 ? "-" : node::time_text(job.error_ns) + "  " + printable(job.error)});
    list.push_back(job_json(job, names));
  }
  out.text(table.to_text());
  out.put("jobs", list);
  co_return Status();
}

}  // namespace

cli::Command jobs_command() {
  return cli::declare("Monitoring", "jobs", "", "show the last success and error of each background job",
                      remote::with_cluster(show_jobs), {},
                      "Lists up to " + std::to_string(net::kJobReportsMax) +
                          " jobs of the nodes that respond, those with errors first. A job is 'retrying' after an "
                          "error, 'failing' if the errors continue, and 'stalled' if a run makes no progress. "
                          "Requires a key that may read everything.");
}

}  // namespace vnetfs
