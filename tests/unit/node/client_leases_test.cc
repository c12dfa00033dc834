// Clients that keep directories through a node, without the rules that mounts follow.
#include "net/messages/leases.h"
#include "node/model/protocol/client_lease_messages.h"
#include "tests/scenarios/access_keys.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

constexpr Duration kTimeout = seconds(10);

struct Keeper {
  Keeper(Env& env, const MountedCluster& cluster, const AccessKeyText& key)
      : client(env, cluster.plan, key), node(cluster.world->machine(1).address(cluster.plan.port)) {}
  Task<Status> start() { return client.session.connect(kTimeout); }
  Task<void> stop() { return client.session.stop(); }

  Task<Result<net::WatchLeasesResponse>> watch(std::uint64_t number, std::uint64_t confirmed = 0) {
    net::WatchLeasesRequest request;
    request.confirmed = confirmed;
    request.client = number;
    const net::CallOptions options(kTimeout);
    auto reply = co_await client.session.peers().call<net::WatchLeases>(node, request, options);
    if (!reply.ok()) co_return reply.error();
    co_return std::move(reply->response);
  }
  Task<Result<net::CacheDirectoryResponse>> keep(std::uint64_t number, std::string path) {
    net::CacheDirectoryRequest request;
    request.client = number;
    request.path = std::move(path);
    const net::CallOptions options(kTimeout);
    auto reply = co_await client.session.peers().call<net::CacheDirectory>(node, request, options);
    if (!reply.ok()) co_return reply.error();
    co_return std::move(reply->response);
  }

  sim::FullClient client;
  const net::Target node;
};

Task<Status> keep_what_is_readable(Env& env, MountedCluster cluster) {
  sim::FullClient root(env, cluster.plan, cluster.key);
  CO_RETURN_IF_ERROR(co_await root.session.connect(kTimeout));
  for (const char* path : {"/open/below", "/hidden"}) {
    auto made = co_await root.names.make_directory(path, true, Attributes(), kTimeout);
    if (!made.ok()) co_return made.error();
  }
  CO_ASSIGN_OR_RETURN(AccessKeyText directory_key, co_await sim::make_key(root, "r:/open"));
  CO_ASSIGN_OR_RETURN(AccessKeyText below_key, co_await sim::make_key(root, "r:/open/below"));
  Keeper reader(env, cluster, directory_key), other(env, cluster, below_key);
  CO_RETURN_IF_ERROR(co_await reader.start());
  CO_RETURN_IF_ERROR(co_await other.start());
  CO_ASSIGN_OR_RETURN(net::WatchLeasesResponse watched, co_await reader.watch(0));
  CO_ASSIGN_OR_RETURN(net::CacheDirectoryResponse kept, co_await reader.keep(watched.client, "/open"));
  for (int tries = 0; !kept.granted && tries < 100; ++tries) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(500)));
    CO_ASSIGN_OR_RETURN(watched, co_await reader.watch(watched.client));
    CO_ASSIGN_OR_RETURN(kept, co_await reader.keep(watched.client, "/open"));
  }
  EXPECT(kept.granted);
  EXPECT_EQ(kept.page.entries.size(), 1);
  for (const char* path : {"/", "/hidden"}) {
    auto refused = co_await reader.keep(watched.client, path);
    EXPECT(refused.is(Code::permission_denied));
  }
  // The name of another client's number does not help.
  auto refused = co_await other.keep(watched.client, "/open");
  EXPECT((!refused.ok() || !refused->granted));
  CO_ASSIGN_OR_RETURN(watched, co_await other.watch(0));
  refused = co_await other.keep(watched.client, "/open");
  EXPECT(refused.is(Code::permission_denied));
  co_await reader.stop();
  co_await other.stop();
  co_await root.session.stop();
  co_return Status();
}

Task<Status> add_many_clients(Env& env, MountedCluster cluster) {
  sim::FullClient root(env, cluster.plan, cluster.key);
  CO_RETURN_IF_ERROR(co_await root.session.connect(kTimeout));
  CO_ASSIGN_OR_RETURN(AccessKeyText greedy_key, co_await sim::make_key(root, "r:/"));
  Keeper greedy(env, cluster, greedy_key), other(env, cluster, cluster.key);
  CO_RETURN_IF_ERROR(co_await greedy.start());
  CO_RETURN_IF_ERROR(co_await other.start());
  std::size_t added = 0;
  Status refused;
  while (refused.ok() && added < 2000) {
    auto watched = co_await greedy.watch(0);
    if (watched.ok()) ++added;
    if (!watched.ok()) refused = watched.error();
  }
  EXPECT(refused.is(Code::busy));
  EXPECT_GT(added, 100);
  auto watched = co_await other.watch(0);
  EXPECT(watched.ok());
  co_await greedy.stop();
  co_await other.stop();
  co_await root.session.stop();
  co_return Status();
}

Task<void> ignore_recalls(Env& env, Keeper& keeper, const bool& stopping, std::size_t& granted) {
  std::uint64_t number = 0;
  while (!stopping) {
    // It asks to be a new client when the old one gets nothing any more.
    auto watched = co_await keeper.watch(number);
    const bool usable = watched.ok() && watched->recalled.empty();
    number = usable ? watched->client : 0;
    if (usable) {
      auto kept = co_await keeper.keep(number, "/");
      granted += kept.ok() && kept->granted;
    }
    Status slept = co_await sleep_for(env, milliseconds(50));
    if (!slept.ok()) co_return;
  }
}

// It confirms each recall shortly before the node would stop waiting for that.
Task<void> confirm_late(Env& env, Keeper& keeper, const bool& stopping, std::size_t& granted) {
  std::uint64_t number = 0, confirmed = 0;
  while (!stopping) {
    auto watched = co_await keeper.watch(number, confirmed);
    if (!watched.ok()) co_return;
    number = watched->client;
    confirmed = watched->last;
    if (!watched->recalled.empty()) {
      Status slept = co_await sleep_for(env, milliseconds(700));
      if (!slept.ok()) co_return;
      continue;
    }
    auto kept = co_await keeper.keep(number, "/");
    granted += kept.ok() && kept->granted;
  }
}

// A client with a key that may only read keeps a directory, and does not confirm in time that it was recalled.
template <auto misbehave>
Task<Status> delay_changes(Env& env, MountedCluster cluster) {
  sim::FullClient root(env, cluster.plan, cluster.key);
  CO_RETURN_IF_ERROR(co_await root.session.connect(kTimeout));
  CO_ASSIGN_OR_RETURN(AccessKeyText reader_key, co_await sim::make_key(root, "r:/"));
  Keeper reader(env, cluster, reader_key);
  CO_RETURN_IF_ERROR(co_await reader.start());
  bool stopping = false;
  std::size_t granted = 0, delayed = 0;
  TaskGroup tasks(env.loop());
  tasks.spawn(misbehave(env, reader, stopping, granted));
  for (int i = 0; i < 60; ++i) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(5)));
    const Instant began = env.now();
    auto made = co_await root.names.make_directory("/" + std::to_string(i), false, Attributes(), kTimeout);
    EXPECT(made.ok());
    delayed += env.now() - began > milliseconds(500);
  }
  stopping = true;
  co_await tasks.join();
  EXPECT_GT(granted, 0);
  EXPECT_GT(delayed, 0);
  EXPECT_LE(delayed, misbehave == ignore_recalls ? 10 : 20);
  co_await reader.stop();
  co_await root.session.stop();
  co_return Status();
}

}  // namespace

TEST_CASE("a client keeps only directories that its access key may read") { MountRig().run(keep_what_is_readable); }

TEST_CASE("one access key cannot use up the clients that a node admits") { MountRig().run(add_many_clients); }

TEST_CASE("a client that ignores recalls delays few changes") { MountRig().run(delay_changes<ignore_recalls>); }

TEST_CASE("a client that confirms recalls late delays few changes") { MountRig().run(delay_changes<confirm_late>); }

}  // namespace vnetfs::node
