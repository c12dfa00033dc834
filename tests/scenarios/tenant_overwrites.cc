// A tenant overwrites two files in place, so that a small part of each chunk stays in use. It stays within its quota,
// so no write may fail, though those chunks add up to much more than its space. Meanwhile a node loses power.
// Slow downloads of the files must not notice that they are repacked.
#include "base/bounded_tasks.h"
#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/file_reader.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/limited_tenant.h"

namespace vnetfs::sim {

namespace {

// Takes longer than replaced chunks are kept, and leaves no memory for reading ahead.
class SlowImageSink final : public node::ByteSink, public node::TransferMemory {
 public:
  explicit SlowImageSink(Env& env) : env_(env) {}

  Task<Status> write(std::uint64_t, Buffer bytes) override {
    received.insert(received.end(), bytes.view().begin(), bytes.view().end());
    co_return co_await sleep_for(env_, seconds(10));
  }
  Task<Status> hole(std::uint64_t, std::uint64_t) override { co_return Error(Code::failed, "the image has a hole"); }
  Task<Status> reserve(std::size_t) override { co_return Status(); }
  bool try_hold(std::size_t bytes, Term) override { return bytes <= node::FetchOptions::kNarrowWindow; }

  ByteVector received;

 private:
  Env& env_;
};

class OverwrittenImage {
 public:
  static constexpr std::size_t kSize = 2 * kMiB;

  OverwrittenImage(FullClient& client, std::string path) : client_(client), path_(std::move(path)), expected_(kSize) {}

  Task<Status> create() {
    client_.env.random().fill(expected_);
    node::MemorySource source(expected_);
    CO_RETURN_IF_ERROR(co_await storer_.store(path_, source, options()));
    co_return Status();
  }
  Task<Status> write(std::size_t offset, std::size_t length) {
    const MutableBytes bytes = MutableBytes(expected_).subspan(offset, length);
    client_.env.random().fill(bytes);
    node::MemorySource source(bytes);
    CO_RETURN_IF_ERROR(co_await storer_.write(path_, offset, source, options()));
    co_return Status();
  }
  Task<Status> compare() {
    CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await client_.files.open(path_, kPatience));
    node::FileReader reader(client_.env, client_.files, client_.holders, std::move(file));
    CO_ASSIGN_OR_RETURN(const Buffer read, co_await reader.read(0, 2 * kSize));
    if (!equal(read.view(), expected_)) co_return Error(Code::failed, path_ + " has other bytes");
    co_return Status();
  }
  Task<Status> download_slowly() {
    SlowImageSink sink(client_.env);
    node::FetchOptions narrow;
    narrow.memory = &sink;
    node::Fetcher fetcher(client_.env, client_.files, client_.holders);
    const auto fetched = co_await fetcher.fetch(path_, sink, narrow);
    if (!fetched.ok()) co_return Error(fetched.error()).with_context("downloading " + path_);
    if (sink.received != expected_) co_return Error(Code::failed, "the download of " + path_ + " has other bytes");
    co_return Status();
  }

 private:
  static constexpr Duration kPatience = seconds(90);
  node::StoreOptions options() {
    node::StoreOptions patient;
    patient.change = client_.names.change(kPatience);
    patient.record_timeout = kPatience;
    return patient;
  }

  FullClient& client_;
  node::Storer storer_{client_.env, client_.files, client_.holders};
  const std::string path_;
  ByteVector expected_;
};

constexpr std::size_t kOverwritingRounds = 30;

Task<Status> overwrite_image(OverwrittenImage& image, Random& random, const std::function<void()>& before_round) {
  constexpr std::size_t kLeftOfEach = 32 * kKiB;
  CO_RETURN_IF_ERROR(co_await image.create());
  for (std::size_t round = 0; round < kOverwritingRounds; ++round) {
    before_round();
    CO_RETURN_IF_ERROR(co_await image.write(round * kLeftOfEach, kMiB));
    CO_RETURN_IF_ERROR(co_await image.write(random.below(OverwrittenImage::kSize - kKiB), kKiB));
    if (round % 4 == 0) CO_RETURN_IF_ERROR(co_await image.compare());
  }
  co_return Status();
}

Task<Status> overwrite_images(FullClient& client, const ClusterPlan& plan, SpaceProgress& progress) {
  Random& random = client.env.random();
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await client.session.connect(seconds(30)));
  CO_RETURN_IF_ERROR(co_await client.names.make_directory("/tenants/acme/a/b", true, usual, seconds(30)));
  OverwrittenImage first(client, "/tenants/acme/a/b/image"), second(client, "/tenants/acme/image");
  const std::array<OverwrittenImage*, 2> images{&first, &second};
  std::size_t until_power_cut = 1 + random.below(2 * kOverwritingRounds);
  const std::function<void()> before_round = [&] {
    if (--until_power_cut == 0) progress.power_cut = 1 + random.below(plan.nodes);
  };
  BoundedTasks downloads(client.env.loop(), images.size());
  for (OverwrittenImage* image : images) {
    const Status overwritten = co_await overwrite_image(*image, random, before_round);
    if (!overwritten.ok()) downloads.fail(overwritten.error());
    co_await downloads.start(image->download_slowly());
  }
  // They last until the replaced chunks are erased.
  CO_RETURN_IF_ERROR(co_await downloads.join());
  for (OverwrittenImage* image : images) CO_RETURN_IF_ERROR(co_await image->compare());
  co_return Status();
}

Task<void> overwrite_as_tenant(Env& env, ClusterPlan plan, node::AccessKeyText root_key, SpaceProgress& progress) {
  FullClient admin(env, plan, root_key);
  const auto key = co_await create_limited_tenant(admin, 2 * OverwrittenImage::kSize);
  co_await admin.session.stop();
  if (!key.ok()) {
    progress.done = key.error();
    co_return;
  }
  FullClient client(env, plan, *key);
  const Status done = co_await overwrite_images(client, plan, progress);
  co_await client.session.stop();
  progress.done = done;
}

void tenant_overwrites_scenario(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0;
  World& world = run.make_world(options);
  const ClusterPlan plan{.nodes = 3, .partitions = 4};
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(15));
  SpaceProgress progress;
  KilledAtEnd killed(world);
  Machine& client = world.add_machine("tenant");
  client.spawn(overwrite_as_tenant(client.env(), plan, key, progress));
  run_until_done(run, plan, progress);
}

const Registration tenant_overwrites_registration("tenant-overwrites",
                                                  "overwriting files in place does not use up the space of a tenant",
                                                  tenant_overwrites_scenario);

}  // namespace

}  // namespace vnetfs::sim
