// Mounts on a simulated cluster. The tests play the part of the kernel.
#pragma once

#include <string>
#include <type_traits>
#include <utility>

#include "node/client/mount/mount.h"
#include "tests/scenarios/full_node.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

struct MountedCluster {
  sim::World* world = nullptr;
  sim::ClusterPlan plan;
  AccessKeyText key;
  std::uint64_t seed = 1;
  MountOptions options;
};

// A mounted file system, used like the kernel uses it.
struct FakeKernel final : KernelCache {
  FakeKernel(Env& env, const MountedCluster& cluster) : FakeKernel(env, cluster, cluster.options) {}
  FakeKernel(Env& env, const MountedCluster& cluster, MountOptions options)
      : client(env, cluster.plan, cluster.key),
        session(env, client.session, client.files, ClientDescription()),
        mount(env, client.files, client.names, session, client.holders, *this, std::move(options)) {}
  Task<void> drop_pages(MountedInode&) override {
    ++dropped;
    co_return;
  }
  Task<void> drop_ranges(MountedInode&, std::vector<FileRange> ranges) override {
    for (const FileRange& range : ranges) dropped_ranges.emplace_back(range.offset, range.length);
    co_return;
  }
  Task<void> drop_attributes(MountedInode&) override {
    ++outdated;
    co_return;
  }
  Task<void> expire(std::vector<MountedInode*> inodes) override {
    ++expirations;
    expired += inodes.size();
    co_return;
  }
  Task<Status> start() {
    CO_RETURN_IF_ERROR(co_await client.session.connect(seconds(30)));
    co_return co_await mount.start();
  }
  Task<Status> stop() {
    Status stopped = co_await mount.stop();
    co_await session.stop();
    co_await client.session.stop();
    co_return stopped;
  }

  // The inode stays known until the end, as if the kernel had much memory.
  Task<Result<MountedInode*>> find(std::string name) {
    CO_ASSIGN_OR_RETURN(Mount::Entry entry, co_await mount.look_up(mount.root(), std::move(name)));
    co_return entry.inode;
  }
  Task<Result<OpenFiles::Descriptor>> open(std::string name) {
    CO_ASSIGN_OR_RETURN(MountedInode * inode, co_await find(std::move(name)));
    CO_ASSIGN_OR_RETURN(OpenFiles::Opened opened, co_await mount.files().open(*inode, false));
    co_return std::move(opened.descriptor);
  }
  Task<Result<OpenFiles::Descriptor>> create(std::string name) {
    CO_ASSIGN_OR_RETURN(Mount::Created created, co_await mount.create(mount.root(), std::move(name), NewInode()));
    co_return std::move(created.descriptor);
  }
  Task<Status> write(OpenFiles::Use& use, std::uint64_t offset, std::string text, bool append = false) {
    OpenFiles::WritePosition place;
    place.offset = offset;
    place.append = append;
    if (mount.files().try_write(use, place, as_bytes(text))) co_return Status();
    co_return co_await mount.files().write(use, place, to_vector(as_bytes(text)));
  }
  Task<Status> store(OpenFiles::Use& use) { return mount.files().sync(use); }
  Task<Result<std::string>> read(OpenFiles::Use& use, std::uint64_t offset, std::uint64_t length) {
    CO_ASSIGN_OR_RETURN(std::vector<Buffer> parts, co_await mount.files().read(use, offset, length));
    std::string text;
    for (const Buffer& part : parts) text += as_text(part.view());
    co_return text;
  }
  Task<Result<std::string>> read_all(std::string name) {
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await open(std::move(name)));
    co_return co_await read(*file, 0, UINT32_MAX);
  }

  sim::FullClient client;
  ClientSession session;
  Mount mount;
  std::size_t dropped = 0, outdated = 0, expirations = 0, expired = 0;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> dropped_ranges;  // offsets and lengths
};

// Small chunks, so that small files have several.
inline Task<Status> set_policy(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  AttributeChange change;
  change.policy.emplace();
  change.policy->chunks.cut = chunker::CutPolicy::fixed(16 * kKiB);
  change.policy->inline_max = 4 * kKiB;
  auto set = co_await kernel.client.names.set("/", true, change, seconds(30));
  if (!set.ok()) co_return set.error();
  co_return co_await kernel.stop();
}

// Runs the body with one or two mounts.
template <class Body>
  requires std::is_invocable_v<Body, Env&, FakeKernel&>
Task<Status> run_mounted(Env& env, MountedCluster cluster, Body body) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_RETURN_IF_ERROR(co_await body(env, kernel));
  co_return co_await kernel.stop();
}
template <class Body>
  requires std::is_invocable_v<Body, Env&, FakeKernel&, FakeKernel&>
Task<Status> run_mounted(Env& env, MountedCluster cluster, Body body) {
  FakeKernel one(env, cluster), two(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  CO_RETURN_IF_ERROR(co_await body(env, one, two));
  CO_RETURN_IF_ERROR(co_await one.stop());
  co_return co_await two.stop();
}
// The body makes its own.
template <class Body>
  requires std::is_invocable_v<Body, Env&, MountedCluster>
Task<Status> run_mounted(Env& env, MountedCluster cluster, Body body) {
  return body(env, std::move(cluster));
}

struct MountRig {
  explicit MountRig(std::uint64_t seed = 1, sim::ClusterPlan plan = sim::ClusterPlan()) : world(seed) {
    cluster.plan = std::move(plan);
    cluster.world = &world;
    cluster.seed = seed;
    cluster.key = sim::start_cluster(world, cluster.plan);
    run(set_policy);
  }
  template <class Body>
  void run(Body body) {
    Status done = world.run(world.add_machine(), run_mounted<Body>, cluster, body);
    const std::string why = done.ok() ? "" : done.error().to_string();
    CAPTURE(why);
    EXPECT(done.ok());
  }

  sim::World world;
  MountedCluster cluster;
};

}  // namespace vnetfs::node
