// Reads of buckets that are split into parts, which the leader of each part answers alone.
#include <algorithm>
#include <array>

#include "base/metrics.h"
#include "tests/scenarios/s3_bucket.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kSplitObjects = 24;
constexpr Duration kSplitTimeout = std::chrono::minutes(5);

std::string key_of_number(std::size_t number) { return "/" + std::to_string(number % kSplitObjects); }

Task<Result<std::size_t>> count_parts(FullClient& client, std::string directory) {
  net::IdentifyFileRequest request{.path = std::move(directory)};
  const net::CallOptions options(kSplitTimeout);
  node::Session& session = client.session;
  CO_ASSIGN_OR_RETURN(const auto reply, co_await session.peers().call<net::IdentifyFile>(session.any_member(),
                                                                                         std::move(request), options));
  co_return reply.response.leaders.size();
}

std::uint64_t frames_so_far(World& world) {
  std::uint64_t frames = 0;
  for (std::size_t number = 1; number <= world.machines(); ++number)
    frames += world.machine(number).env().metrics().counter("vortex_net_frames_received_total", "").value();
  return frames;
}

Task<Status> count_frames_of_reads(Run& run, Env& env, S3Client& s3) {
  constexpr std::size_t kHeads = 10 * kSplitObjects;
  for (std::size_t number = 0; number < kSplitObjects; ++number)
    CO_RETURN_IF_ERROR(co_await s3.ask("PUT", key_of_number(number), "content"));
  // The gateway and the leaders have to learn of the parts first.
  for (int attempt = 0; attempt < 10; ++attempt) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
    CO_ASSIGN_OR_RETURN(const std::size_t parts, co_await count_parts(*s3.library, "/bucket"));
    std::size_t dearer = 0;
    for (std::size_t number = 0; number < kHeads; ++number) {
      const std::uint64_t before = frames_so_far(run.world());
      CO_RETURN_IF_ERROR(co_await s3.ask("HEAD", key_of_number(number), ""));
      dearer += frames_so_far(run.world()) - before > 2;
    }
    // Routine work falls into a few requests, but fewer than those for any one object.
    if (parts > 1 && dearer < kHeads / kSplitObjects) co_return Status();
  }
  co_return features::violation("a HEAD takes more than one request to a leader");
}

void split_costs(Run& run) {
  WorldOptions options;
  options.ordinary_settings = true;
  options.network.latency = {microseconds(60), Duration(0), 0, Duration(0)};
  options.network.read_splits = 0;
  options.network.writes_now = true;
  run.make_world(options);
  run_in_bucket(run, std::bind_front(count_frames_of_reads, std::ref(run)), nullptr, {.nodes = 5, .part_entries = 4});
}

const Registration split_costs_registration("split-costs", "the leader of a part answers a read alone", split_costs);

// Two directories have the name of the bucket in turns. Each of their files has its directory's own name as content.
struct SwappedBuckets {
  static constexpr std::array<const char*, 2> kOwnNames = {"/first", "/second"};
  // What a read finds after so many renames.
  static std::string content_after(std::size_t renames) { return renames % 2 == 0 ? "" : kOwnNames[renames / 2 % 2]; }

  std::size_t renames_begun = 0, renames_done = 0, reads = 0;
  bool ended = false;
  Status violation;
};

Task<void> read_swapped(Env& env, FullClient& client, SwappedBuckets& buckets) {
  for (Status slept; slept.ok() && !buckets.ended; slept = co_await sleep_for(env, milliseconds(30))) {
    const std::size_t earliest = buckets.renames_done;
    net::FindObjectRequest request{.path = "/bucket" + key_of_number(env.random().below(kSplitObjects))};
    request.content = true;
    node::OpenedFile file;
    const auto state = co_await client.files.find_object(std::move(request), file, seconds(5));
    if (!state.ok()) continue;
    ++buckets.reads;
    const std::string found(file.content ? as_text(*file.content) : "");
    bool possible = false;
    for (std::size_t renames = earliest; renames <= buckets.renames_begun; ++renames)
      possible = possible || found == SwappedBuckets::content_after(renames);
    if (possible) continue;
    buckets.violation =
        features::violation("after " + std::to_string(earliest) + " renames, a read finds '" + found + "'");
    buckets.ended = true;
  }
}

// A rename that has failed may still take effect, so none can follow it.
Task<Status> swap_buckets(Env& env, FullClient& client, SwappedBuckets& buckets) {
  constexpr std::size_t kRenames = 12, kReadsBetween = 4 * kSplitObjects;
  while (buckets.renames_done < kRenames && !buckets.ended) {
    std::string from = SwappedBuckets::kOwnNames[buckets.renames_done / 2 % 2], to = "/bucket";
    if (buckets.renames_done % 2 == 1) from.swap(to);
    ++buckets.renames_begun;
    CO_RETURN_IF_ERROR(co_await client.names.rename(from, to, true, kSplitTimeout));
    ++buckets.renames_done;
    for (const std::size_t enough = buckets.reads + kReadsBetween; buckets.reads < enough && !buckets.ended;)
      CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(10)));
  }
  co_return Status();
}

Task<Status> read_while_swapping(Run& run, Env& env, S3Client& s3) {
  FullClient& client = *s3.library;
  const node::Attributes usual;
  const node::StoreOptions options;
  CO_RETURN_IF_ERROR(co_await client.names.rename("/bucket", "/first", true, kSplitTimeout));
  CO_RETURN_IF_ERROR(co_await client.names.make_directory("/second", false, usual, kSplitTimeout));
  for (const std::string directory : SwappedBuckets::kOwnNames)
    for (std::size_t number = 0; number < kSplitObjects; ++number) {
      node::MemorySource source(as_bytes(directory));
      CO_RETURN_IF_ERROR(co_await client.storer.store(directory + key_of_number(number), source, options));
    }
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3", "m4"};
  faults.disk_full = faults.wall_jump = 0;
  run.inject_faults(faults);
  SwappedBuckets buckets;
  TaskGroup readers(env.loop());
  for (int reader = 0; reader < 2; ++reader) readers.spawn(read_swapped(env, client, buckets));
  const Status swapped = co_await swap_buckets(env, client, buckets);
  run.stop_faults();
  buckets.ended = true;
  co_await readers.join();
  CO_RETURN_IF_ERROR(buckets.violation);
  co_return swapped.is(Code::outcome_unknown) ? Status() : swapped;
}

void split_reads(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0.25;
  run.make_world(options);
  run_in_bucket(run, std::bind_front(read_while_swapping, std::ref(run)), nullptr, {.nodes = 4, .part_entries = 4});
}

const Registration split_reads_registration("split-reads", "a split bucket is read only under its present name",
                                            split_reads);

}  // namespace

}  // namespace vnetfs::sim
