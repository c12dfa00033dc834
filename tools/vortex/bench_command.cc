#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <string>

#include "base/units.h"
#include "tools/bench/bench.h"
#include "tools/bench/s3_workload.h"
#include "tools/cli/connection.h"
#include "tools/cli/event_loop.h"
#include "tools/cli/output.h"
#include "tools/cli/s3_options.h"
#include "tools/cli/text_table.h"
#include "tools/dev/cluster.h"
#include "tools/remote/workload.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

struct Part {
  const char* name;
  Status (*run)(const bench::Options&, bench::Report&);
};

const std::vector<Part> kParts = {{"chunker", bench::bench_chunker},
                                  {"disk", bench::bench_disk},
                                  {"net", bench::bench_net},
                                  {"records", bench::bench_records}};

Result<bench::Options> options_of(const cli::Invocation& invocation) {
  bench::Options options;
  ASSIGN_OR_RETURN(options.seconds, invocation.number("--seconds", options.seconds, 0.001));
  ASSIGN_OR_RETURN(double rounds, invocation.number("--rounds", options.rounds, 1));
  options.rounds = static_cast<int>(rounds);
  options.only = invocation.text("--only").value_or("");
  const char* temporary = std::getenv("TMPDIR");
  options.directory = invocation.text("--dir").value_or(temporary != nullptr ? temporary : "/tmp");
  options.device = invocation.text("--device").value_or("");
  return options;
}

Result<std::optional<std::uint64_t>> count_of(const cli::Invocation& invocation, const std::string& flag) {
  if (!invocation.has(flag)) return std::optional<std::uint64_t>();
  ASSIGN_OR_RETURN(double count, invocation.number(flag, 0, 1));
  return std::optional(static_cast<std::uint64_t>(count));
}

// The processes of the test cluster that VORTEX_CONFIG or --config refers to, if it is one.
std::vector<int> local_nodes(const cli::Invocation& invocation) {
  std::string config = invocation.text("--config").value_or("");
  const char* variable = std::getenv("VORTEX_CONFIG");
  if (config.empty() && variable != nullptr) config = variable;
  auto cluster = dev::Cluster::open(std::filesystem::path(config).parent_path().string());
  std::vector<int> pids;
  if (!cluster.ok()) return pids;
  for (const dev::DevNode& node : cluster->nodes())
    if (node.child.alive()) pids.push_back(node.child.pid);
  return pids;
}

Result<remote::LoadOptions> load_options(const cli::Invocation& invocation) {
  remote::LoadOptions options;
  if (const auto size = invocation.text("--size")) {
    ASSIGN_OR_RETURN(options.size, parse_size(*size));
  }
  ASSIGN_OR_RETURN(options.count, count_of(invocation, "--count"));
  ASSIGN_OR_RETURN(options.clients, count_of(invocation, "--clients"));
  if (invocation.has("--seconds")) {
    ASSIGN_OR_RETURN(options.seconds, invocation.number("--seconds", 0, 0.001));
  }
  ASSIGN_OR_RETURN(const double filled, invocation.number("--filled", 0, 0));
  options.filled = static_cast<std::uint64_t>(filled);
  options.nodes = local_nodes(invocation);
  return options;
}

Result<s3_client::WorkloadOptions> s3_workload_options(const cli::Invocation& invocation) {
  ASSIGN_OR_RETURN(remote::LoadOptions load, load_options(invocation));
  s3_client::WorkloadOptions options{std::move(load)};
  const cli::Environment variable = cli::process_environment();
  std::vector<std::string> urls = invocation.texts("--endpoint");
  if (const auto url = variable("AWS_ENDPOINT_URL"); url && urls.empty()) urls.push_back(*url);
  if (urls.empty()) return Error(Code::bad_config, "no S3 server given (use --endpoint or set AWS_ENDPOINT_URL)");
  for (const std::string& url : urls) {
    ASSIGN_OR_RETURN(options.endpoints.emplace_back(), s3_client::parse_endpoint(url));
  }
  ASSIGN_OR_RETURN(options.credentials, cli::s3_credentials());
  ASSIGN_OR_RETURN(options.timeout, cli::timeout_of(invocation));
  ASSIGN_OR_RETURN(options.shape, s3_client::parse_key_shape(invocation.text("--keys").value_or("flat")));
  options.versioned = invocation.has("--versioned");
  options.bucket = invocation.text("--bucket").value_or(options.versioned ? "vortex-bench-versioned" : "vortex-bench");
  ASSIGN_OR_RETURN(const std::optional<std::uint64_t> buckets, count_of(invocation, "--buckets"));
  options.buckets = buckets.value_or(1);
  options.signs_bodies = invocation.has("--signed");
  options.prefix = invocation.text("--prefix").value_or("");
  options.keep = invocation.has("--keep");
  if (options.prefix.empty() && (options.keep || options.filled > 0))
    return Error(Code::invalid_argument, "--keep and --filled need --prefix");
  return options;
}

using Runs = std::vector<remote::WorkloadRun>;

// The type of the options selects the run_workload() of `remote` or of `s3`.
template <class Target, class Options>
Task<Status> run_on(Target& on, Options options, std::vector<std::string> names, Runs* runs) {
  for (const std::string& name : names) {
    options.workload = name;
    auto run = co_await run_workload(on, options);
    if (!run.ok()) co_return std::move(run).error().with_context(name);
    runs->push_back(std::move(*run));
  }
  co_return Status();
}

Status run_cluster_workloads(const cli::Invocation& invocation, cli::Output& out, const std::vector<std::string>& names,
                             Runs& runs) {
  ASSIGN_OR_RETURN(remote::LoadOptions load, load_options(invocation));
  const remote::WorkloadOptions options{std::move(load), invocation.text("--file").value_or(""),
                                        invocation.text("--path").value_or("")};
  auto body = [&](remote::Remote& on, const cli::Invocation&, cli::Output&) {
    return run_on(on, options, names, &runs);
  };
  return remote::run_with_cluster(invocation, out, body);
}

Status run_s3_workloads(const cli::Invocation& invocation, const std::vector<std::string>& names, Runs& runs) {
  ASSIGN_OR_RETURN(const s3_client::WorkloadOptions options, s3_workload_options(invocation));
  return cli::run_in_event_loop([&](Env& env) { return run_on(env, options, names, &runs); });
}

nlohmann::json json_of(const remote::WorkloadRun& run) {
  return {{"workload", run.workload},
          {"clients", run.clients},
          {"bytes", run.bytes},
          {"ops", run.ops},
          {"seconds", run.seconds},
          {"mb_s", run.mb_s()},
          {"ops_s", run.ops_s()},
          {"latency_ms", {{"p50", run.p50_ms}, {"p90", run.p90_ms}, {"p99", run.p99_ms}, {"max", run.max_ms}}},
          {"cpu_s", {{"client", run.client_cpu_s}, {"nodes", run.nodes_cpu_s}}}};
}

std::string table_of(const Runs& runs) {
  auto figure = [](double value, int decimals) {
    char text[64];
    std::snprintf(text, sizeof text, "%.*f", decimals, value);
    return std::string(text);
  };
  TextTable table{"WORKLOAD", ">CLIENTS", ">OPS",    ">SECONDS",      ">MB/s",       ">OPS/s",
                  ">p50 ms",  ">p99 ms",  ">max ms", ">CPU client s", ">CPU nodes s"};
  for (const remote::WorkloadRun& run : runs)
    table.row({run.workload, std::to_string(run.clients), std::to_string(run.ops), figure(run.seconds, 2),
               figure(run.mb_s(), 1), figure(run.ops_s(), 0), figure(run.p50_ms, 2), figure(run.p99_ms, 2),
               figure(run.max_ms, 2), figure(run.client_cpu_s, 2), figure(run.nodes_cpu_s, 2)});
  return table.to_text();
}

Status run_bench(const cli::Invocation& invocation, cli::Output& out) {
  ASSIGN_OR_RETURN(bench::Options options, options_of(invocation));
  std::vector<Part> wanted;
  std::vector<std::string> loads, s3_loads;
  const std::vector<std::string> known_loads = remote::workloads(), known_s3_loads = s3_client::workloads();
  for (const std::string& argument : invocation.arguments) {
    auto part = std::ranges::find(kParts, argument, &Part::name);
    bool load = std::ranges::contains(known_loads, argument);
    bool s3_load = std::ranges::contains(known_s3_loads, argument);
    if (load) loads.push_back(argument);
    if (s3_load) s3_loads.push_back(argument);
    if (part != kParts.end()) wanted.push_back(*part);
    if (load || s3_load || part != kParts.end()) continue;
    out.hint("'vortex help bench' lists the workloads and components");
    return Error(Code::invalid_argument, "unknown benchmark '" + argument + "'");
  }
  bool all_parts = invocation.arguments.empty() && !invocation.has("--limits");
  if (all_parts) wanted = kParts;

  std::optional<bench::Limits> limits;
  if ((loads.empty() && s3_loads.empty()) || invocation.has("--limits")) {
    ASSIGN_OR_RETURN(limits, bench::measure_limits(options));
  }
  Runs runs;
  if (!loads.empty()) RETURN_IF_ERROR(run_cluster_workloads(invocation, out, loads, runs));
  if (!s3_loads.empty()) RETURN_IF_ERROR(run_s3_workloads(invocation, s3_loads, runs));
  std::vector<bench::Report> reports;
  for (const Part& part : wanted) {
    reports.push_back({.part = part.name});
    RETURN_IF_ERROR(part.run(options, reports.back()));
  }
  if (!runs.empty()) out.text(table_of(runs) + "\n");
  out.text(bench::to_table(reports, limits));
  nlohmann::json figures = nlohmann::json::parse(bench::to_json(reports, limits));
  for (const remote::WorkloadRun& run : runs) figures["runs"].push_back(json_of(run));
  out.put_all(figures);
  if (!invocation.has("--check")) return {};
  for (const bench::Report& report : reports)
    if (!report.all_met()) return Error(Code::failed, "some results missed their goals");
  return {};
}

}  // namespace

cli::Command bench_command() {
  std::string names, loads, s3_loads;
  for (const Part& part : kParts) names += " " + std::string(part.name);
  for (const std::string& load : remote::workloads()) loads += " " + load;
  for (const std::string& load : s3_client::workloads()) s3_loads += " " + load;
  return cli::declare(
      "Test cluster", "bench", "[WORKLOAD|COMPONENT...]", "measure the performance of a cluster or of components",
      run_bench,
      {{"--size", "SIZE", "file size (default: 1GiB for large ones and overwrite, 0 for fill, mostly 4KiB)"},
       {"--count", "N", "number of operations"},
       {"--clients", "N", "number of concurrent operations"},
       {"--path", "PATH", "run workloads in this directory of the cluster, with its policy (default: /)"},
       {"--file", "PATH", "let overwrite destroy the content of this file instead of a temporary one"},
       {"--filled", "N", "number of files that fill has created so far, or of S3 objects that were kept"},
       {"--endpoint", "URL", "send S3 requests to this server; can be repeated (default: AWS_ENDPOINT_URL)"},
       {"--bucket", "NAME", "use this bucket, and create it if necessary (default: vortex-bench)"},
       {"--buckets", "N", "spread the S3 objects over N buckets, whose names end with -0, -1 and so on"},
       {"--signed", "", "sign the bodies of S3 requests, as many clients do without TLS"},
       {"--versioned", "", "use a bucket with versions (default: vortex-bench-versioned)"},
       {"--keys", "flat|tens|own|deep", "choose the shape of S3 keys (default: flat)"},
       {"--prefix", "NAME", "begin S3 keys with NAME/ (default: a random name)"},
       {"--keep", "", "do not remove the S3 objects"},
       {"--seconds", "S", "maximum duration of a measurement; below 1, components use less data"},
       {"--rounds", "N", "repeat component measurements N times and use the median"},
       {"--only", "TEXT", "run only component measurements whose name contains TEXT"},
       {"--dir", "DIR", "directory for temporary files (default: TMPDIR or /tmp)"},
       {"--device", "DEVICE", "measure large chunks on this formatted raw device, which no node has used yet"},
       {"--limits", "", "measure the limits of this machine, too"},
       {"--check", "", "exit with status 1 if a result misses its goal"}},
      "Workloads run on the cluster:" + loads +
          ".\nThey remove their files, except that fill leaves them in the directory bench-fill;\nits latencies are "
          "those of 1,000 files.\nComponents need no "
          "cluster:" +
          names +
          " (default: all).\nThey are compared with equivalent system calls and library functions.\n\n"
          "These workloads run on any S3 server, with AWS_ACCESS_KEY_ID and "
          "AWS_SECRET_ACCESS_KEY:\n " +
          s3_loads +
          "\ns3-multipart uploads 64 MiB in parts of 8 MiB. s3-mixed has 60% GET, 20% HEAD and 20% PUT, with sizes up "
          "to 4 MiB.\n"
          "Listings count keys; their latencies are those of whole listings.\n"
          "Keys have one prefix (flat), one for every ten (tens), the form ID/data (own), or eight levels (deep).\n"
          "To use objects again, store them with s3-put --keep --prefix NAME. Then give the same --prefix, --keys and "
          "--size,\n"
          "and their number as --filled. Of these workloads, only s3-delete removes them.\n"
          "In VortexNetFS, what a benchmark has removed stays in the trash like any other file.");
}

}  // namespace vnetfs
