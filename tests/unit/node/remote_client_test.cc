// Clients of a simulated cluster: slow uploads, outages, revoked keys, and requests that nodes refuse.
#include "net/messages/access.h"
#include "node/client/remote/copy_tree.h"
#include "node/client/remote/store_with_retries.h"
#include "node/server/access/key_monitor.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

constexpr Duration kRemoteTimeout = seconds(30);

// Pauses before its end, for longer than the garbage collector keeps an upload that is not renewed.
struct StallingSource final : ByteSource {
  StallingSource(Env& environment, ByteView content) : env(environment), bytes(content) {}
  Task<Result<Piece>> read(MutableBytes into) override {
    CO_ASSIGN_OR_RETURN(const Piece piece, co_await bytes.read(into));
    if (piece.bytes == 0) CO_RETURN_IF_ERROR(co_await sleep_for(env, std::chrono::minutes(15)));
    co_return piece;
  }
  Env& env;
  MemorySource bytes;
};

Task<Status> upload_with_pause(Env& env, FakeKernel& kernel) {
  const std::string content(500'000, 'x');
  StallingSource source(env, as_bytes(content));
  CO_RETURN_IF_ERROR(co_await kernel.client.storer.store("/slow", source, StoreOptions()));
  CO_ASSIGN_OR_RETURN(const std::string stored, co_await kernel.read_all("slow"));
  EXPECT((stored == content));
  co_return Status();
}

Task<Status> revoke_connected_key(Env& env, MountedCluster cluster) {
  sim::FullClient root(env, cluster.plan, cluster.key);
  CO_RETURN_IF_ERROR(co_await root.session.connect(kRemoteTimeout));
  net::CreateKeyRequest request;
  request.rules.emplace_back("rw:/");
  CO_ASSIGN_OR_RETURN(const auto made, co_await root.session.ask<net::CreateKey>(request, kRemoteTimeout));
  sim::FullClient user(env, cluster.plan, *AccessKeyText::parse(made.key));
  CO_RETURN_IF_ERROR(co_await user.session.connect(kRemoteTimeout));
  CO_ASSIGN_OR_RETURN(Result<Inode> found, co_await user.names.stat("/", true, kRemoteTimeout));
  const net::RevokeKeyRequest revocation{made.id};
  CO_RETURN_IF_ERROR(co_await root.session.ask<net::RevokeKey>(revocation, kRemoteTimeout));
  // The requests keep its connections in use.
  for (const Instant end = env.now() + kKeyCheckInterval + seconds(5); env.now() < end;) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
    found = co_await user.names.stat("/", true, kRemoteTimeout);
  }
  EXPECT(found.is(Code::unauthenticated));
  co_await user.session.stop();
  co_await root.session.stop();
  co_return Status();
}

Task<void> end_outage(Env& env, sim::World& world, Instant& moved) {
  // As if other batches made progress.
  for (int second = 0; second < 10; ++second) {
    EXPECT((co_await sleep_for(env, seconds(1))).ok());
    moved = env.now() + kRemoteTimeout;
  }
  for (std::size_t number = 1; number <= 3; ++number) world.machine(number).resume();
}

Task<Status> store_batch_in_outage(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  std::vector<FileChange> files;
  for (int i = 0; i < 3; ++i) {
    files.emplace_back("/f" + std::to_string(i), op::Store(), kernel.client.names.change(kRemoteTimeout));
    files.back().options.only_if.absent = true;
  }
  for (std::size_t number = 1; number <= 3; ++number) cluster.world->machine(number).pause();
  Instant moved = env.now();
  TaskGroup outage(env.loop());
  outage.spawn(end_outage(env, *cluster.world, moved));
  const auto results = co_await store_with_retries(env, kernel.client.files, files, seconds(3), moved);
  co_await outage.join();
  if (!results.ok()) co_return results.error();
  for (std::size_t i = 0; i < files.size(); ++i) {
    CO_ASSIGN_OR_RETURN(const Inode stored, co_await kernel.client.names.stat(files[i].path, false, kRemoteTimeout));
    EXPECT((results->at(i).ok() && results->at(i)->id == stored.id));
  }
  co_return co_await kernel.stop();
}

Task<void> kill_nodes_later(Env& env, sim::World& world) {
  EXPECT((co_await sleep_for(env, milliseconds(100))).ok());
  for (std::size_t number = 1; number <= 3; ++number) world.machine(number).kill();
}

Task<Status> store_batch_until_nodes_die(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  std::vector<FileChange> files;
  for (const char* path : {"/a", "/b"})
    files.emplace_back(path, op::Store(), kernel.client.names.change(kRemoteTimeout));
  for (std::size_t number = 1; number <= 3; ++number) cluster.world->machine(number).pause();
  TaskGroup outage(env.loop());
  outage.spawn(kill_nodes_later(env, *cluster.world));
  Instant moved = env.now() + seconds(10);
  const auto results = co_await store_with_retries(env, kernel.client.files, files, seconds(3), moved);
  co_await outage.join();
  EXPECT((results.ok() && results->front().is(Code::outcome_unknown)));
  co_return co_await kernel.stop();
}

std::vector<FileOperation> malformed_operations() {
  std::vector<EditRequest> edits(4);
  edits[0].append = true;
  edits[1].ranges = {{0, 1}};
  edits[2].ranges = {{5, 1}, {0, 1}};
  edits[2].bytes.resize(2);
  edits[3].manifest.emplace();
  std::vector<FileOperation> operations(edits.begin(), edits.end());
  op::Store store;
  store.replaced.emplace().xattrs_gone.emplace_back("user.a");
  operations.emplace_back(store);
  return operations;
}

Task<Status> send_malformed_changes(Env&, FakeKernel& kernel) {
  RemoteMetadataClient& files = kernel.client.files;
  const Attributes attributes;
  CO_ASSIGN_OR_RETURN(const Inode before, co_await files.store_small("/f", ByteVector(), attributes, Change()));
  const std::vector<FileOperation> operations = malformed_operations();
  for (const FileOperation& operation : operations) {
    const Status applied = co_await files.apply_for_status("/f", operation, Change());
    EXPECT(applied.is(Code::invalid_argument));
  }
  const std::vector<FileChange> removals(2, FileChange("/f", op::Remove(), Change()));
  const auto removed = co_await files.apply_batch(removals, kRemoteTimeout);
  EXPECT(removed.is(Code::invalid_argument));
  AttributeChange change;
  change.xattrs.emplace_back();
  auto changed = co_await kernel.client.names.set("/f", true, change, kRemoteTimeout);
  EXPECT(changed.is(Code::invalid_argument));
  change.xattrs.back().name = "user.missing";
  change.xattrs_there = true;
  changed = co_await kernel.client.names.set("/f", true, change, kRemoteTimeout);
  EXPECT(changed.is(Code::not_found));
  changed = co_await kernel.client.names.make_symlink("", "/link", attributes, kRemoteTimeout);
  EXPECT(changed.is(Code::invalid_path));
  CO_ASSIGN_OR_RETURN(const Inode after, co_await kernel.client.names.stat("/f", true, kRemoteTimeout));
  EXPECT_EQ(after.version, before.version);
  co_return Status();
}

Task<Status> ask_for_excessive_credentials(Env&, FakeKernel& kernel) {
  const std::vector<net::CreateTokenRequest> tokens = {{0, 60}, {1, 0}, {1, UINT64_MAX}};
  for (const net::CreateTokenRequest& request : tokens) {
    const auto made = co_await kernel.client.session.ask<net::CreateToken>(request, kRemoteTimeout);
    EXPECT(made.is(Code::invalid_argument));
  }
  std::vector<net::CreateKeyRequest> keys(2);
  keys[0].rules.assign(kAccessRulesMax + 1, "r:/");
  keys[1].rules.assign(1, "r:/");
  keys[1].label.assign(2000, 'x');
  for (const net::CreateKeyRequest& request : keys) {
    const auto made = co_await kernel.client.session.ask<net::CreateKey>(request, kRemoteTimeout);
    EXPECT(made.is(Code::invalid_argument));
  }
  co_return Status();
}

Task<Status> copy_device_file(Env& env, FakeKernel& kernel) {
  RemoteNamespace& names = kernel.client.names;
  const Attributes attributes;
  CO_ASSIGN_OR_RETURN(const Inode device,
                      co_await names.make_special("/device", FileType::block_device, 7, attributes, kRemoteTimeout));
  CopyTreeOptions options;
  options.timeout = kRemoteTimeout;
  CO_RETURN_IF_ERROR(co_await copy_tree(env, names, "/device", device, "/copy", options));
  CO_ASSIGN_OR_RETURN(const Inode copy, co_await names.stat("/copy", false, kRemoteTimeout));
  EXPECT((copy.type == FileType::block_device && copy.device == 7));
  options.archive = false;
  const auto refused = co_await copy_tree(env, names, "/device", device, "/other", options);
  EXPECT(refused.is(Code::invalid_argument));
  co_return Status();
}

Task<Status> copy_links_twice(Env& env, FakeKernel& kernel) {
  RemoteNamespace& names = kernel.client.names;
  const Attributes attributes;
  CO_RETURN_IF_ERROR(co_await names.make_directory("/from", false, attributes, kRemoteTimeout));
  CO_RETURN_IF_ERROR(co_await names.make_directory("/to", false, attributes, kRemoteTimeout));
  op::Store empty;
  CO_RETURN_IF_ERROR(co_await kernel.client.files.apply_for_status("/from/a", empty, names.change(kRemoteTimeout)));
  CO_RETURN_IF_ERROR(co_await names.link("/from/a", "/from/b", kRemoteTimeout));
  CO_RETURN_IF_ERROR(co_await names.link("/from/a", "/from/c", kRemoteTimeout));
  CO_RETURN_IF_ERROR(co_await names.make_symlink("/outside", "/to/b", attributes, kRemoteTimeout));
  CO_ASSIGN_OR_RETURN(const Inode from, co_await names.stat("/from", false, kRemoteTimeout));
  CopyTreeOptions options;
  options.timeout = kRemoteTimeout;
  for (int round = 0; round < 2; ++round) {
    CO_RETURN_IF_ERROR(co_await copy_tree(env, names, "/from", from, "/to", options));
    CO_ASSIGN_OR_RETURN(const DetailedListing copy, co_await names.list("/to", "", 10, kRemoteTimeout));
    EXPECT_EQ(copy.entries.size(), 3);
    for (const ListedInode& entry : copy.entries) EXPECT_EQ(entry.inode.links, 3);
    CO_ASSIGN_OR_RETURN(const Inode to, co_await names.stat("/to", false, kRemoteTimeout));
    EXPECT_EQ(to.attributes.modified, from.attributes.modified);
  }
  co_return Status();
}

}  // namespace

TEST_CASE("a copy over an existing tree keeps hard links and times, and leaves no other name") {
  MountRig().run(copy_links_twice);
}
TEST_CASE("an upload continues after its source has paused for minutes") { MountRig().run(upload_with_pause); }
TEST_CASE("a client loses its connections when its key is revoked") { MountRig().run(revoke_connected_key); }
TEST_CASE("a batch without an answer is repeated, and creates each file once") {
  MountRig().run(store_batch_in_outage);
}
TEST_CASE("the outcome of a batch stays unknown if its repetition reaches no node") {
  MountRig().run(store_batch_until_nodes_die);
}
TEST_CASE("malformed changes leave the file as it was") { MountRig().run(send_malformed_changes); }
TEST_CASE("keys and tokens beyond the limits are refused") { MountRig().run(ask_for_excessive_credentials); }
TEST_CASE("only an archive copy includes special files") { MountRig().run(copy_device_file); }

}  // namespace vnetfs::node
