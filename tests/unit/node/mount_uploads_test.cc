// How a mount sends large files, and buffered files that are too large for their entries: what that costs, and that the
// right bytes arrive.
#include "base/bounded_tasks.h"
#include "chunker/manifest_builder.h"
#include "tests/scenarios/access_keys.h"
#include "tests/scenarios/deep_check.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

constexpr Duration kUploadTestTimeout = seconds(30);
constexpr std::size_t kCopiedFileBytes = 100'000;

struct UploadCosts {
  double sent = 0;                            // bytes, by the mount
  double hashed = 0, commits = 0, syncs = 0;  // by all nodes
};

// Programs on one mount, whose results are read through another one.
class UploadPrograms {
 public:
  UploadPrograms(Env& environment, FakeKernel& writer, FakeKernel& reader)
      : env(environment), one(writer), two(reader) {}

  std::string random_text(std::size_t size) {
    ByteVector bytes(size);
    env.random().fill(bytes);
    return std::string(as_text(bytes));
  }

  UploadCosts costs_since(const UploadCosts& before = UploadCosts()) {
    auto counted = [](Env& of, const char* name) { return double(of.metrics().counter(name, "").value()); };
    UploadCosts costs{counted(env, "vortex_net_sent_bytes_total") - before.sent, -before.hashed, -before.commits,
                      -before.syncs};
    for (std::size_t number = 1; number <= sim::ClusterPlan().nodes; ++number) {
      sim::Machine& machine = sim::World::current()->machine(number);
      costs.hashed += counted(machine.env(), "vortex_received_hashed_bytes_total");
      costs.commits += counted(machine.env(), "vortex_raft_proposals_total");
      costs.syncs += double(machine.drive().syncs());
    }
    return costs;
  }

  Task<Status> set_policy(FilePolicy policy) {
    AttributeChange change;
    change.policy = std::move(policy);
    co_return co_await without_response(two.client.names.set("/", true, change, kUploadTestTimeout));
  }

  Task<Result<MountedInode*>> make_directory(MountedInode& parent, std::string name) {
    NewInode made;
    made.type = FileType::directory;
    CO_ASSIGN_OR_RETURN(const Mount::Entry entry, co_await one.mount.make(parent, std::move(name), made));
    co_return entry.inode;
  }

  // Returns /work/leased, which has a lease.
  Task<Result<MountedInode*>> make_leased() {
    CO_RETURN_IF_ERROR(co_await one.mount.make(one.mount.root(), "first", NewInode()));
    CO_RETURN_IF_ERROR(co_await one.mount.make(one.mount.root(), "second", NewInode()));
    CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await make_directory(one.mount.root(), "leased"));
    EXPECT(directory->lease != nullptr);
    co_return directory;
  }

  // In pieces, as the kernel does.
  Task<Status> write(OpenFiles::Use& file, std::uint64_t offset, const std::string& text) {
    for (std::size_t at = 0; at < text.size(); at += kMiB)
      CO_RETURN_IF_ERROR(co_await one.write(file, offset + at, text.substr(at, kMiB)));
    co_return Status();
  }

  Task<Result<MountedInode*>> put(MountedInode& directory, std::string name, std::string text) {
    CO_ASSIGN_OR_RETURN(Mount::Created file, co_await one.mount.create(directory, std::move(name), NewInode()));
    CO_RETURN_IF_ERROR(co_await write(*file.descriptor, 0, text));
    CO_RETURN_IF_ERROR(co_await one.mount.files().flush(*file.descriptor));
    co_return file.entry.inode;
  }

  Task<Status> expect_content(std::string name, const std::string& text) {
    MemorySink sink;
    const FetchOptions options;
    CO_RETURN_IF_ERROR(co_await two.client.fetcher.fetch("/work/" + name, sink, options));
    CAPTURE(name);
    EXPECT(equal(sink.take(), as_bytes(text)));
    co_return Status();
  }

  Env& env;
  FakeKernel &one, &two;
};

enum class MountKey { root, limited };
using UploadTest = Task<Status> (*)(UploadPrograms&);

// The first mount has the settings of `vortex mount`, and shows /work. The second one has the root key.
template <UploadTest test, MountKey key>
Task<Status> with_two_mounts(Env& env, MountedCluster cluster) {
  FakeKernel two(env, cluster);
  CO_RETURN_IF_ERROR(co_await two.start());
  const Attributes usual;
  CO_RETURN_IF_ERROR(co_await two.client.names.make_directory("/work", false, usual, kUploadTestTimeout));
  if (key == MountKey::limited) {
    CO_ASSIGN_OR_RETURN(cluster.key, co_await sim::make_key(two.client, "rw:/work"));
  }
  cluster.options.path = "/work";
  cluster.options.entries.lease_after = 2;
  FakeKernel one(env, cluster);
  UploadPrograms programs(env, one, two);
  CO_RETURN_IF_ERROR(co_await programs.set_policy(FilePolicy()));
  // A new cluster transfers leaderships, and caches have the former policy.
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(30)));
  CO_RETURN_IF_ERROR(co_await one.start());
  const Status done = co_await test(programs);
  const Status stopped = co_await one.stop();
  CO_RETURN_IF_ERROR(co_await two.stop());
  co_return done.ok() ? stopped : done;
}

template <UploadTest test, MountKey key = MountKey::root>
void run_uploads() {
  MountRig rig;
  rig.run(with_two_mounts<test, key>);
  rig.world.run_for(seconds(10));
  const auto report = rig.world.run(rig.world.add_machine(), sim::deep_check, rig.cluster.plan, rig.cluster.key);
  REQUIRE(report.ok());
  EXPECT_EQ(report->findings, std::vector<std::string>());
}

// `hashes`: how often the nodes together may hash each byte that they receive as a copy.
template <int hashes>
Task<Status> write_large_file(UploadPrograms& programs) {
  const std::string text = programs.random_text(41 * kMiB + 5);
  const UploadCosts before = programs.costs_since();
  CO_RETURN_IF_ERROR(co_await programs.put(programs.one.mount.root(), "large", text));
  const UploadCosts costs = programs.costs_since(before);
  EXPECT_LE(costs.sent / double(text.size()), 1.05);
  EXPECT_LE(costs.hashed / double(text.size()), hashes + 0.01);
  EXPECT_GE(costs.hashed / double(text.size()), hashes);
  co_return co_await programs.expect_content("large", text);
}

template <int hashes>
Task<Status> write_coded_file(UploadPrograms& programs) {
  FilePolicy policy;
  policy.chunks.code = chunker::CodePolicy{2, 1};
  CO_RETURN_IF_ERROR(co_await programs.set_policy(policy));
  co_return co_await write_large_file<hashes>(programs);
}

// Returns when so many bytes are sent. They must not wait for the first batch, which is committed after a second.
Task<Status> await_sent(UploadPrograms& programs, const UploadCosts& before, OpenFiles::Use& file, std::size_t bytes) {
  while (programs.costs_since(before).sent < double(bytes) && file->write_back.idle() && file->unsaved())
    CO_RETURN_IF_ERROR(co_await sleep_for(programs.env, milliseconds(1)));
  EXPECT((file->write_back.idle() && file->unsaved()));
  co_return Status();
}

Task<Status> change_sent_bytes(UploadPrograms& programs) {
  // The first one is behind the last full chunk.
  for (const std::size_t offset : {8 * kMiB + 1, 8 * kMiB - 1, 10 * kMiB}) {
    const std::string name = std::to_string(offset);
    std::string text = programs.random_text(9 * kMiB);
    CO_ASSIGN_OR_RETURN(const OpenFiles::Descriptor file, co_await programs.one.create(name));
    const UploadCosts before = programs.costs_since();
    CO_RETURN_IF_ERROR(co_await programs.write(*file, 0, text));
    CO_RETURN_IF_ERROR(co_await await_sent(programs, before, *file, 8 * kMiB));
    text.resize(std::max(text.size(), offset + 7));
    CO_RETURN_IF_ERROR(co_await programs.one.write(*file, offset, "changed"));
    CO_RETURN_IF_ERROR(co_await programs.one.store(*file));
    if (offset == 8 * kMiB + 1) EXPECT_LE(programs.costs_since(before).sent / double(9 * kMiB), 1.05);
    CO_RETURN_IF_ERROR(co_await programs.expect_content(name, text.replace(offset, 7, "changed")));
  }
  co_return Status();
}

// As `cp -r`. The budgets are for each file.
template <int directories, int files, UploadCosts budget>
Task<Status> copy_tree_of_chunks(UploadPrograms& programs) {
  const UploadCosts before = programs.costs_since();
  CO_ASSIGN_OR_RETURN(MountedInode * top, co_await programs.make_directory(programs.one.mount.root(), "tree"));
  std::map<std::string, std::string> contents;
  for (int number = 0; number < directories; ++number) {
    CO_ASSIGN_OR_RETURN(MountedInode * below, co_await programs.make_directory(*top, std::to_string(number)));
    for (int file = 0; file < files; ++file) {
      std::string& text = contents["tree/" + std::to_string(number) + "/" + std::to_string(file)];
      text = programs.random_text(kCopiedFileBytes);
      CO_RETURN_IF_ERROR(co_await programs.put(*below, std::to_string(file), text));
    }
  }
  // Leases are returned by then.
  CO_RETURN_IF_ERROR(co_await sleep_for(programs.env, seconds(2)));
  const UploadCosts costs = programs.costs_since(before);
  constexpr double kFiles = directories * files;
  EXPECT_LE(costs.sent / kFiles, budget.sent);
  EXPECT_LE(costs.commits / kFiles, budget.commits);
  EXPECT_LE(costs.syncs / kFiles, budget.syncs);
  for (const auto& [name, text] : contents) CO_RETURN_IF_ERROR(co_await programs.expect_content(name, text));
  co_return Status();
}

// The second round finds the record of the chunk.
Task<Status> buffer_equal_files(UploadPrograms& programs) {
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await programs.make_leased());
  const std::string text = programs.random_text(kCopiedFileBytes);
  for (const std::string round : {"a", "b"}) {
    for (const std::string name : {"1", "2"}) {
      CO_ASSIGN_OR_RETURN(MountedInode * file, co_await programs.put(*directory, round + name, text));
      EXPECT(file->buffered != nullptr);
    }
    CO_RETURN_IF_ERROR(co_await programs.one.mount.sync(*directory));
  }
  // Each file has a reference of its own, which the deep check verifies.
  for (const std::string name : {"a1", "b1", "b2"}) {
    CO_RETURN_IF_ERROR(co_await programs.one.mount.remove(*directory, name, RemoveWhat::file));
  }
  co_return co_await programs.expect_content("leased/a2", text);
}

Task<Status> use_file_after_its_entry(UploadPrograms& programs) {
  Mount& mount = programs.one.mount;
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await programs.make_leased());
  const std::string text = programs.random_text(kCopiedFileBytes);
  CO_ASSIGN_OR_RETURN(Mount::Created file, co_await mount.create(*directory, "file", NewInode()));
  CO_RETURN_IF_ERROR(co_await programs.write(*file.descriptor, 0, text));
  CO_RETURN_IF_ERROR(co_await mount.files().flush(*file.descriptor));
  EXPECT(file.entry.inode->buffered != nullptr);
  // The entry is stored without this change.
  CO_RETURN_IF_ERROR(co_await programs.one.write(*file.descriptor, text.size(), "more"));
  CO_RETURN_IF_ERROR(co_await mount.sync(*directory));
  CO_ASSIGN_OR_RETURN(const std::string read, co_await programs.one.read(*file.descriptor, 0, kMiB));
  EXPECT(read == text + "more");
  CO_RETURN_IF_ERROR(co_await programs.one.store(*file.descriptor));
  CO_RETURN_IF_ERROR(co_await programs.expect_content("leased/file", text + "more"));
  // The kernel keeps its pages, although the ETag has changed.
  EXPECT_EQ(programs.one.dropped, 0u);
  co_return Status();
}

// Returns when a file is too large to be buffered under this lease.
Task<Status> put_while_buffered(UploadPrograms& programs, MountedInode& directory) {
  const Id hold = directory.lease->hold;
  bool buffered = true;
  for (int number = 0; buffered && number < 100; ++number) {
    const std::string name = std::to_string(number), text = programs.random_text(kCopiedFileBytes);
    CO_ASSIGN_OR_RETURN(MountedInode * file, co_await programs.put(directory, name, text));
    buffered = file->buffered != nullptr;
    EXPECT((buffered || number > 0));
    CO_RETURN_IF_ERROR(co_await programs.one.mount.sync(directory));
    CO_RETURN_IF_ERROR(co_await programs.expect_content("leased/" + name, text));
    CO_RETURN_IF_ERROR(co_await sleep_for(programs.env, milliseconds(100)));
  }
  EXPECT((!buffered && directory.lease && directory.lease->hold == hold));
  co_return Status();
}

// The members refuse the terms that the mount remembers.
Task<Status> change_policy_above(UploadPrograms& programs) {
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await programs.make_leased());
  CO_RETURN_IF_ERROR(co_await programs.put(*directory, "before", programs.random_text(kCopiedFileBytes)));
  CO_RETURN_IF_ERROR(co_await programs.one.mount.sync(*directory));
  FilePolicy policy;
  policy.chunks.cut = chunker::CutPolicy::fixed(16 * kKiB);
  BoundedTasks both(programs.env.loop(), 2);
  co_await both.start(put_while_buffered(programs, *directory));
  co_await both.start(programs.set_policy(policy));
  co_return co_await both.join();
}

Task<Result<AddedEntries>> send_entry_with(UploadPrograms& programs, EntryChunk chunk, DirectTerms terms) {
  op::ChangeEntries request{.entries = std::vector<NewEntry>(1), .terms = terms};
  request.entries.front().name = "stolen";
  request.entries.front().chunk = std::move(chunk);
  sim::FullClient& client = programs.one.client;
  FileChange change(programs.one.mount.root().handle, std::move(request), client.names.change(kUploadTestTimeout));
  CO_ASSIGN_OR_RETURN(ChangeResult result, co_await client.files.apply(std::move(change)));
  co_return std::move(result.added);
}

// The limited key knows the manifest of a file that it may not read, and has a receipt for another chunk.
Task<Status> name_foreign_chunk(UploadPrograms& programs) {
  sim::FullClient& thief = programs.one.client;
  const std::string text = programs.random_text(kCopiedFileBytes);
  MemorySource source(as_bytes(text));
  const StoreOptions options;
  CO_ASSIGN_OR_RETURN(const Inode secret, co_await programs.two.client.storer.store("/secret", source, options));
  CO_ASSIGN_OR_RETURN(const OpenedUpload upload,
                      co_await thief.files.open_direct("/work/own", UploadKind::direct_file, true, kUploadTestTimeout));
  const DirectTerms terms = upload.direct->terms;
  const chunker::StoredChunk own =
      chunker::pack(chunker::ChunkBuffer::copy_of(as_bytes("own")), chunker::PackOptions());
  EntryChunk chunk{.manifest = secret.manifest.value()};
  auto added = co_await send_entry_with(programs, chunk, terms);
  EXPECT(added.is(Code::forgotten));
  for (const NodeId& node : thief.holders.owners(own.id, 3)) {
    CO_ASSIGN_OR_RETURN(
        chunk.receipts.emplace_back(),
        co_await thief.holders.put_and_sync(node, own.id, form_of(own.header), own.stored, kUploadTestTimeout));
  }
  added = co_await send_entry_with(programs, chunk, terms);
  EXPECT(added.is(Code::forgotten));
  EntryChunk forged = chunk;
  for (Receipt& receipt : forged.receipts) receipt.chunk = only_chunk_of(*secret.manifest).value();
  added = co_await send_entry_with(programs, forged, terms);
  EXPECT(!added.ok());
  // The same receipts are good for their own chunk.
  chunker::ManifestBuilder builder;
  builder.add(chunker::Extent::of(own));
  chunk.manifest = builder.finish();
  CO_RETURN_IF_ERROR(co_await send_entry_with(programs, chunk, terms));
  co_return co_await programs.expect_content("stolen", "own");
}

// The node that relays has verified the bytes only if it keeps a copy.
Task<Status> relay_wrong_bytes(UploadPrograms& programs) {
  RemoteHolders& holders = programs.one.client.holders;
  const chunker::StoredChunk own =
      chunker::pack(chunker::ChunkBuffer::copy_of(as_bytes("own")), chunker::PackOptions());
  const std::vector<NodeId> nodes = holders.owners(own.id, 3);
  for (const net::RelayedBytes claim : {net::RelayedBytes::trusted, net::RelayedBytes::verified})
    for (const bool right : {false, true}) {
      net::PutChunkRequest request{.id = own.id, .form = form_of(own.header), .relay_only = true, .bytes = claim};
      if (!right) request.id = programs.env.random().id();
      request.relay_to.assign(nodes.begin() + 1, nodes.end());
      CO_ASSIGN_OR_RETURN(const std::vector<Receipt> receipts,
                          co_await holders.put_and_relay(nodes.front(), request, own.stored, kUploadTestTimeout));
      EXPECT_EQ(std::ranges::count(receipts, request.id, &Receipt::chunk), right ? 2 : 0);
    }
  co_return Status();
}

}  // namespace

TEST_CASE("a mount sends each byte of a large file once, and the nodes hash it only for a limited key, once") {
  run_uploads<write_large_file<0>>();
  run_uploads<write_large_file<1>, MountKey::limited>();
}

TEST_CASE("a mount sends each byte of a large file once under erasure coding") {
  run_uploads<write_coded_file<0>>();
  run_uploads<write_coded_file<1>, MountKey::limited>();
}

TEST_CASE("a mount sends full chunks at once, and again if they are changed") { run_uploads<change_sent_bytes>(); }

TEST_CASE("a limited key cannot have bytes relayed that do not match their id") {
  run_uploads<relay_wrong_bytes, MountKey::limited>();
}

TEST_CASE("copying a tree of files of 100 KB costs a mount few commits and syncs for each file") {
  run_uploads<copy_tree_of_chunks<2, 150, UploadCosts{.sent = 105'000, .commits = 0.1, .syncs = 0.7}>>();
  run_uploads<copy_tree_of_chunks<40, 5, UploadCosts{.sent = 105'000, .commits = 0.6, .syncs = 1.5}>,
              MountKey::limited>();
}

TEST_CASE("buffered files with equal contents share a chunk") { run_uploads<buffer_equal_files>(); }

TEST_CASE("an open file is read and written after its buffered content has become a chunk") {
  run_uploads<use_file_after_its_entry>();
}

TEST_CASE("a new policy does not refuse the chunks of buffered files, and applies to later files") {
  run_uploads<change_policy_above>();
}

TEST_CASE("a buffered entry cannot name a chunk that its key has not sent") {
  run_uploads<name_foreign_chunk, MountKey::limited>();
}

}  // namespace vnetfs::node
