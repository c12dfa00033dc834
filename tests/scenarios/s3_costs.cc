// Counts what each kind of request costs, so that no change makes one more expensive unnoticed. Each figure is the
// median of requests that are sent one after the other, and the sum over three nodes and the gateway.
#include <algorithm>
#include <array>

#include "base/hash.h"
#include "base/metrics.h"
#include "dht/tables/record_view.h"
#include "tests/scenarios/s3_bucket.h"
#include "tests/sim/drive.h"

// A function of jemalloc, which builds with sanitizers do not have.
extern "C" int mallctl(const char*, void*, std::size_t*, void*, std::size_t) __attribute__((weak));

namespace vnetfs::sim {

namespace {

constexpr Duration kCostsLatency = milliseconds(1);
constexpr std::size_t kCostsRequests = 51, kCostsListed = 600;
constexpr std::size_t kCostsListings = 15;
constexpr std::array<std::size_t, 3> kHashedSizes = {kInlineMax, 2 * kMiB, 9 * kMiB};  // no chunk, one, and several

// Round trips include the client's. Calls are those that read or write a connection, and all calls of a disk.
// Allocations include those of the simulator and the client. KiB are those that nodes and gateway send each other.
// Look-ups are those of single records in buffers and tables. Limits that vary with the seed have a margin.
constexpr std::array kCostNames = {"round trips", "frames",      "commits", "syncs",
                                   "calls",       "allocations", "KiB",     "look-ups"};
using Costs = std::array<std::uint64_t, kCostNames.size()>;

struct CostedRequest {
  std::string name, method;
  std::string target;  // '#' stands for the number of the request
  std::size_t size;
  Costs max;
  bool finds_nothing = false;
};

const std::vector<CostedRequest> kCostedRequests = {
    {"PUT", "PUT", "/flat/#", 4 * kKiB, {3, 6, 1, 3, 22, 590, 18, 12}},
    {"PUT, existing key", "PUT", "/flat/#", 4 * kKiB, {3, 6, 1, 3, 22, 660, 19, 22}},
    {"PUT, new prefix", "PUT", "/own/#/data", 4 * kKiB, {3, 6, 1, 3, 24, 810, 19, 36}},
    {"PUT, eight new levels", "PUT", "/own/deep-#/2/3/4/5/6/7/8/data", 4 * kKiB, {3, 6, 1, 3, 24, 1730, 26, 160}},
    {"PUT 256 KiB", "PUT", "/flat/large-#", 256 * kKiB, {4, 16, 1, 6, 68, 1670, 790, 20}},
    {"PUT 256 KiB, existing key", "PUT", "/flat/large-#", 256 * kKiB, {4, 16, 1, 6, 68, 1790, 790, 28}},
    {"PUT 256 KiB, new prefix", "PUT", "/own/large-#/data", 256 * kKiB, {5, 19, 1, 6, 72, 1960, 790, 42}},
    {"GET", "GET", "/flat/#", 0, {2, 2, 0, 0, 4, 240, 6, 3}},
    {"HEAD", "HEAD", "/flat/#", 0, {2, 2, 0, 0, 4, 230, 1, 2}},
    {"HEAD, missing key", "HEAD", "/flat/missing-#", 0, {2, 2, 0, 0, 4, 320, 1, 3}, true},
    {"DELETE", "DELETE", "/flat/#", 0, {3, 6, 1, 3, 20, 650, 5, 19}},
    {"DELETE, last of a prefix", "DELETE", "/own/#/data", 0, {3, 6, 1, 3, 24, 1100, 7, 52}},
    {"DELETE, last of eight levels", "DELETE", "/own/deep-#/2/3/4/5/6/7/8/data", 0, {3, 6, 1, 3, 24, 4020, 16, 265}},
};

// The records have left the buffers, and the contents are in a file of their own.
const CostedRequest kCostedInTables = {"GET from tables", "GET", "/old/#", 0, {2, 2, 0, 0, 8, 265, 6, 4}};

const std::vector<CostedRequest> kCostedListings = {
    {"list keys", "GET", "?list-type=2&prefix=plain/", 0, {3, 6, 0, 0, 24, 1130, 42, 2}},
    {"list a prefix for each key", "GET", "?list-type=2&prefix=listed/", 0, {3, 6, 0, 0, 24, 2500, 45, 2}},
    {"list with a delimiter", "GET", "?list-type=2&prefix=listed/&delimiter=/", 0, {3, 6, 0, 0, 24, 1020, 12, 2}},
};

const std::vector<CostedRequest> kCostedWithVersions = {
    {"versions: PUT", "PUT", "/flat/#", 4 * kKiB, {3, 6, 1, 3, 24, 630, 18, 16}},
    {"versions: PUT, existing key", "PUT", "/flat/#", 4 * kKiB, {3, 6, 1, 3, 24, 990, 30, 54}},
    {"versions: PUT, third version", "PUT", "/flat/#", 4 * kKiB, {3, 6, 1, 3, 24, 900, 29, 52}},
    {"versions: PUT, eight new levels",
     "PUT",
     "/own/deep-#/2/3/4/5/6/7/8/data",
     4 * kKiB,
     {3, 6, 1, 3, 24, 1680, 26, 160}},
    {"versions: DELETE", "DELETE", "/flat/#", 0, {3, 6, 1, 3, 24, 900, 16, 52}},
    {"versions: HEAD, deleted key", "HEAD", "/flat/#", 0, {2, 2, 0, 0, 4, 410, 1, 7}, true},
    {"versions: DELETE of a version", "DELETE", "/listed/#/data?versionId=null", 0, {3, 6, 1, 3, 24, 1140, 8, 60}},
};

std::uint64_t allocations_so_far() {
  if (!mallctl) return 0;
  std::uint64_t epoch = 1, requests = 0;
  std::size_t size = sizeof requests;
  mallctl("thread.tcache.flush", nullptr, nullptr, nullptr, 0);
  mallctl("epoch", nullptr, nullptr, &epoch, sizeof epoch);
  CHECK(mallctl("stats.arenas.4096.small.nrequests", &requests, &size, nullptr, 0) == 0);
  return requests;
}

Costs costs_so_far(World& world) {
  Costs costs{};
  for (std::size_t number = 1; number <= world.machines(); ++number) {
    Machine& machine = world.machine(number);
    auto counted = [&machine](const char* name) { return machine.env().metrics().counter(name, "").value(); };
    costs[1] += counted("vortex_net_frames_received_total");
    costs[2] += counted("vortex_raft_proposals_total");
    costs[3] += machine.drive().syncs();
    costs[4] += counted("vortex_net_reads_total") + counted("vortex_net_writes_total") + machine.drive().calls();
    costs[6] += counted("vortex_net_sent_bytes_total");
  }
  costs[5] = allocations_so_far();
  costs[7] = dht::record_lookups();
  return costs;
}

Task<Result<Costs>> costs_of(Env& env, World& world, S3Client& s3, const CostedRequest& kind, std::size_t number) {
  std::string target = kind.target, body(kind.size, 0);
  if (const std::size_t at = target.find('#'); at != std::string::npos) target.replace(at, 1, std::to_string(number));
  env.random().fill(MutableBytes(reinterpret_cast<std::uint8_t*>(body.data()), body.size()));
  const Costs before = costs_so_far(world);
  const Instant begun = env.now();
  const auto answered = co_await s3.ask(kind.method, std::move(target), std::move(body));
  if (!kind.finds_nothing || !answered.is(Code::not_found)) CO_RETURN_IF_ERROR(answered);
  // That of the client takes no time, since it is on the machine of the gateway.
  const std::uint64_t round_trips = 1 + (env.now() - begun) / (2 * kCostsLatency);
  // What follows the response belongs to it.
  const Duration afterwards = (kind.size > kInlineMax ? 12 : 1) * kCostsLatency;
  CO_RETURN_IF_ERROR(co_await sleep_for(env, afterwards));
  Costs costs = costs_so_far(world);
  std::ranges::transform(costs, before, costs.begin(), std::minus());
  costs[0] = round_trips;
  costs[6] = (costs[6] + kKiB - 1) / kKiB;
  co_return costs;
}

Task<Status> check_costs(Run& run, Env& env, S3Client& s3, const CostedRequest& kind, std::string& exceeded) {
  World& world = run.world();
  std::vector<Costs> all;
  const std::size_t requests = kind.target.starts_with('?') ? kCostsListings : kCostsRequests;
  for (std::size_t number = 0; number < requests; ++number) {
    CO_ASSIGN_OR_RETURN(all.emplace_back(), co_await costs_of(env, world, s3, kind, number));
  }
  for (std::size_t i = 0; i < kCostNames.size(); ++i) {
    std::ranges::sort(all, {}, [i](const Costs& costs) { return costs[i]; });
    const std::uint64_t median = all[all.size() / 2][i];
    const std::string name = kind.name + ": " + kCostNames[i];
    run.measure(name, median);
    if (median > kind.max[i])
      exceeded += name + ": " + std::to_string(median) + ", not " + std::to_string(kind.max[i]) + ". ";
  }
  co_return Status();
}

// How often the bytes of an upload are hashed. The gateway takes one MD5, one SHA-256, and another for a signature. For
// chunks, it and each of the three holders take one XXH3.
Task<Status> check_passes(Run& run, Env& env, S3Client& s3, std::size_t size, bool signs, std::string& exceeded) {
  constexpr std::uint64_t kPercentForHeaders = 5;
  std::string body(size, 0);
  env.random().fill(MutableBytes(reinterpret_cast<std::uint8_t*>(body.data()), body.size()));
  const std::optional<Id> hash = signs ? std::optional(sha256(as_bytes(body))) : std::nullopt;
  const std::string target = "/flat/hashed-" + std::to_string(size) + (signs ? "-signed" : "");
  const HashedBytes before = hashed_bytes();
  CO_RETURN_IF_ERROR(co_await s3.ask("PUT", target, std::move(body), hash));
  const HashedBytes after = hashed_bytes();
  auto check = [&](const char* function, std::uint64_t bytes, std::uint64_t passes_max) {
    const std::string name =
        "PUT " + std::to_string(size / kKiB) + (signs ? " KiB, signed: " : " KiB: ") + function + ", % of the size";
    const std::uint64_t percent = 100 * bytes / size;
    run.measure(name, percent);
    if (percent > 100 * passes_max + kPercentForHeaders) exceeded += name + ": " + std::to_string(percent) + ". ";
  };
  check("MD5", after.md5 - before.md5, 1);
  check("SHA-256", after.sha256 - before.sha256, signs ? 2 : 1);
  if (size > kInlineMax) check("XXH3", after.xxh3 - before.xxh3, 4);
  co_return Status();
}

// A checkpoint of each partition that has changed a little would take several syncs on each node.
Task<Status> check_syncs_after_load(Run& run, Env& env, S3Client& s3, std::string& exceeded) {
  constexpr std::uint64_t kSyncsMax = 100, kBuckets = 64;
  for (std::size_t number = 0; number < kBuckets; ++number) {
    const std::string bucket = "-" + std::to_string(number);
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", bucket, ""));
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", bucket + "/object", std::string(8 * kKiB, 'o')));
  }
  const std::uint64_t before = costs_so_far(run.world())[3];
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(60)));
  const std::uint64_t syncs = costs_so_far(run.world())[3] - before;
  run.measure("syncs after small changes in many partitions", syncs);
  if (syncs > kSyncsMax) exceeded += "syncs after small changes in many partitions: " + std::to_string(syncs) + ". ";
  co_return Status();
}

// From its beginning until the response has come, and the references are confirmed.
Task<Result<std::uint64_t>> commits_of_multipart(Run& run, Env& env, S3Client& s3, std::string object) {
  constexpr std::size_t kParts = 8, kPartSize = 5 * kMiB;  // of two chunks
  const std::uint64_t before = costs_so_far(run.world())[2];
  CO_ASSIGN_OR_RETURN(const std::string begun, co_await s3.ask("POST", object + "?uploads", ""));
  const std::size_t id = begun.find('>', begun.find("<UploadId")) + 1;
  const std::string upload = object + "?uploadId=" + begun.substr(id, begun.find('<', id) - id);
  std::string list = "<CompleteMultipartUpload>", body(kPartSize, 0);
  for (std::size_t part = 1; part <= kParts; ++part) {
    env.random().fill(MutableBytes(reinterpret_cast<std::uint8_t*>(body.data()), body.size()));
    const std::string number = std::to_string(part);
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", upload + "&partNumber=" + number, body));
    list += "<Part><PartNumber>" + number + "</PartNumber><ETag>" + s3.last_etag + "</ETag></Part>";
  }
  CO_RETURN_IF_ERROR(co_await s3.ask("POST", upload, list + "</CompleteMultipartUpload>"));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, 100 * kCostsLatency));
  co_return costs_so_far(run.world())[2] - before;
}

// The first uploads also open the sessions of the nodes with all partitions.
Task<Status> check_multipart(Run& run, Env& env, S3Client& s3, std::string& exceeded) {
  constexpr std::uint64_t kCommitsMax = 45, kUploadsMax = 8;
  std::uint64_t commits = UINT64_MAX;
  for (std::uint64_t number = 0; number < kUploadsMax && commits > kCommitsMax; ++number) {
    CO_ASSIGN_OR_RETURN(commits, co_await commits_of_multipart(run, env, s3, "/joined-" + std::to_string(number)));
  }
  run.measure("multipart upload: commits", commits);
  if (commits > kCommitsMax) exceeded += "multipart upload: commits: " + std::to_string(commits) + ". ";
  co_return Status();
}

Task<Status> check_costs_in_tables(Run& run, Env& env, S3Client& s3, std::string& exceeded) {
  for (std::size_t number = 0; number < kCostsRequests; ++number)
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", "/old/" + std::to_string(number), std::string(4 * kKiB, 'o')));
  auto has_tables = [&run](std::size_t node) {
    return run.world().machine(node).env().metrics().gauge("vortex_metadata_tables", "").value() > 0;
  };
  for (std::size_t number = 0; !has_tables(1) || !has_tables(2) || !has_tables(3); ++number)
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", "/old/filler-" + std::to_string(number), std::string(kInlineMax, 'f')));
  co_return co_await check_costs(run, env, s3, kCostedInTables, exceeded);
}

// The limits hold for a bucket with a large document, too.
std::string large_cors_document() {
  std::string rules;
  for (int i = 0; i < 90; ++i)
    rules += "<CORSRule><AllowedOrigin>https://" + std::string(100, 'o') +
             "</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>";
  return "<CORSConfiguration>" + rules + "</CORSConfiguration>";
}

Task<Status> check_all_costs(Run& run, Env& env, S3Client& s3) {
  std::string exceeded;
  CO_RETURN_IF_ERROR(co_await check_syncs_after_load(run, env, s3, exceeded));
  CO_RETURN_IF_ERROR(co_await s3.ask("PUT", "?cors", large_cors_document()));
  for (std::size_t number = 0; number < kCostsListed; ++number)
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", "/listed/" + std::to_string(number) + "/data", ""));
  CO_RETURN_IF_ERROR(co_await s3.ask("PUT", "/flat/stays", ""));
  CO_RETURN_IF_ERROR(co_await s3.ask("PUT", "/own/stays", ""));
  for (const CostedRequest& kind : kCostedRequests)
    CO_RETURN_IF_ERROR(co_await check_costs(run, env, s3, kind, exceeded));
  for (std::size_t number = 0; number < kCostsListed; ++number)
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", "/plain/" + std::to_string(number), ""));
  for (const CostedRequest& kind : kCostedListings)
    CO_RETURN_IF_ERROR(co_await check_costs(run, env, s3, kind, exceeded));
  CO_RETURN_IF_ERROR(co_await check_multipart(run, env, s3, exceeded));
  CO_RETURN_IF_ERROR(co_await s3.enable_versions("/bucket"));
  for (const CostedRequest& kind : kCostedWithVersions)
    CO_RETURN_IF_ERROR(co_await check_costs(run, env, s3, kind, exceeded));
  for (const std::size_t size : kHashedSizes)
    for (const bool signs : {false, true})
      CO_RETURN_IF_ERROR(co_await check_passes(run, env, s3, size, signs, exceeded));
  CO_RETURN_IF_ERROR(co_await check_costs_in_tables(run, env, s3, exceeded));
  co_return exceeded.empty() ? Status() : features::violation(exceeded);
}

void s3_costs(Run& run) {
  WorldOptions options;
  // With tiny buffers and caches, most requests would read or write tables.
  options.ordinary_settings = true;
  const Delay instant{microseconds(1), Duration(0), 0, Duration(0)};
  options.network.latency = {kCostsLatency, Duration(0), 0, Duration(0)};
  options.network.read_splits = 0;
  options.network.window = 4 * kMiB;
  options.network.writes_now = true;
  options.pool_delay = options.drive.read = options.drive.write = options.drive.sync = options.drive.names = instant;
  options.drive.cached = 1;
  run.make_world(options);
  run_in_bucket(run, std::bind_front(check_all_costs, std::ref(run)));
}

const Registration s3_costs_registration("s3-costs", "no request of S3 needs more messages or commits than it should",
                                         s3_costs);

Task<Status> check_repair_passes(Run& run, Env& env, S3Client& s3) {
  std::string body(16 * kMiB, 0);
  env.random().fill(MutableBytes(reinterpret_cast<std::uint8_t*>(body.data()), body.size()));
  for (std::size_t at = 0; at < body.size(); at += kMiB)
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", "/" + std::to_string(at), body.substr(at, kMiB)));
  const HashedBytes before = hashed_bytes();
  Machine& lost = run.world().machine(4);
  run.world().after(Duration(0), [&lost] { lost.kill(); });
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(90)));
  const HashedBytes after = hashed_bytes();
  run.measure("KiB of SHA-256", (after.sha256 - before.sha256) / kKiB);
  run.measure("KiB of XXH3", (after.xxh3 - before.xxh3) / kKiB);
  if (after.xxh3 - before.xxh3 < body.size() / 2) co_return features::violation("too little was repaired");
  co_return after.sha256 - before.sha256 < kMiB ? Status() : features::violation("repair has hashed chunks again");
}

void repair_costs(Run& run) {
  WorldOptions options;
  options.ordinary_settings = true;
  run.make_world(options);
  run_in_bucket(run, std::bind_front(check_repair_passes, std::ref(run)), nullptr,
                {.nodes = 4, .rereplicate_after = seconds(10)});
}

const Registration repair_costs_registration("repair-costs", "repair does not hash what a member has hashed",
                                             repair_costs);

}  // namespace

}  // namespace vnetfs::sim
