// Replacing the many uploads of a file that is changed again and again.
#include "node/client/transfer/storer.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kUploads = 8;
// Too short to refer to all chunks of the file.
constexpr Duration kRequest = milliseconds(300);

// Another member, which allows few uploads, and whose access to the records takes time.
struct SlowMember {
  explicit SlowMember(FileRig& rig)
      : env(rig.machine.env()),
        records(env, rig.partitions, slow()),
        tree(env, records),
        names(tree),
        chunk_records(env, records),
        files(service, Caller::root()),
        reader(env, files, rig.holders),
        service(env, names, chunk_records, reader, rig.sealer, limited(rig)) {}
  static dht::LocalRecordsOptions slow() {
    dht::LocalRecordsOptions options;
    options.delay_max = milliseconds(20);
    return options;
  }
  static FileServiceOptions limited(FileRig& rig) {
    FileServiceOptions options = rig.service_options(4);
    options.uploads_max = kUploads;
    return options;
  }

  Env& env;
  dht::LocalRecords records;
  Tree tree;
  Namespace names;
  ChunkRecords chunk_records;
  LocalMetadataClient files;
  ChunkReader reader;
  FileService service;
};

// As a client does: repeats a request that took too long. Returns how often it was sent.
Task<Result<std::size_t>> write(FileRig* rig, SlowMember* member, std::uint64_t offset, ByteVector bytes) {
  StoreOptions options;
  options.change.timeout = kRequest;
  member->env.random().fill(options.change.operation.emplace());
  Storer editor(member->env, member->files, rig->holders);
  for (std::size_t tries = 1;; ++tries) {
    FileEdit edit;
    FileEdit::Range& range = edit.ranges.emplace_back();
    range.offset = offset;
    range.bytes = Buffer::copy_of(bytes);
    // So it does not continue a series.
    edit.holes.push_back(FileRange{offset, 1});
    auto written = co_await editor.apply("/f", std::move(edit), options);
    const bool again = written.is(Code::busy) || written.is(Code::timed_out) || written.is(Code::outcome_unknown);
    if (written.ok()) EXPECT_LE(written->uploads.size(), kUploads);
    if (written.ok()) co_return tries;
    if (!again || tries == 200) co_return written.error();
    options.change.is_retry = true;
  }
}

}  // namespace

TEST_CASE("writes that a member stores take a single place among the uploads of a file") {
  FileRig rig;
  ByteVector model = random_bytes(4 * kMiB, 1);
  REQUIRE(rig.store("/f", model).ok());
  Storer editor(rig.machine.env(), rig.files, rig.holders);
  for (std::uint64_t i = 0; i < 20; ++i) {
    const ByteVector fresh = random_bytes(i % 2 == 0 ? 50'000 : 300'000, 100 + i);
    std::ranges::copy(fresh, model.begin() + static_cast<std::ptrdiff_t>(i * 100'000));
    const FileEdit edit{.ranges = {{.offset = i * 100'000, .bytes = Buffer::copy_of(fresh)}}};
    const auto written = rig.run([&](Env&) { return editor.apply("/f", edit, StoreOptions()); });
    REQUIRE(written.ok());
    EXPECT_LE(written->uploads.size(), 2u);
  }
  rig.world.run_for(seconds(10));  // until the last ones are folded
  rig.collect_garbage();
  EXPECT(*rig.fetch("/f") == model);
  const ConsistencyReport report = rig.deep_check();
  EXPECT((report.defects == 0 && report.pending_cleanups == 0));
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("a file with many chunks can be changed any number of times by short requests") {
  FileRig rig;
  ByteVector model = random_bytes(4 * kMiB, 1);
  auto stored = rig.store("/f", model);
  REQUIRE(stored.ok());
  std::size_t most = 0;
  {
    SlowMember member(rig);
    for (std::uint64_t i = 0; i < 4 * kUploads; ++i) {
      const std::uint64_t offset = i * 50'000;
      const ByteVector fresh = random_bytes(40'000, 100 + i);
      std::copy(fresh.begin(), fresh.end(), model.begin() + static_cast<std::ptrdiff_t>(offset));
      auto tries = rig.run([&](Env&) { return write(&rig, &member, offset, fresh); });
      REQUIRE(tries.ok());
      most = std::max(most, *tries);
    }
    // The test concerns a file that takes longer than a request.
    EXPECT_GT(most, 1);
    // Afterwards, the file is left with few uploads, and looks as after the last change.
    auto stat = [&](Env&) { return rig.names.stat(rig.root, "/f", FollowSymlinks::no, seconds(1)); };
    auto changed = rig.run(stat);
    REQUIRE(changed.ok());
    rig.world.run_for(seconds(60));
    auto after = rig.run(stat);
    REQUIRE(after.ok());
    EXPECT_LT(after->uploads.size(), kUploads * 3 / 4);
    EXPECT_EQ(after->version, changed->version);
    EXPECT_EQ(after->attributes.changed, changed->attributes.changed);
    auto stop = [](Env&, SlowMember* stopped) -> Task<Status> {
      co_await stopped->service.stop();
      co_await stopped->tree.stop();
      co_return Status();
    };
    REQUIRE(rig.world.run(rig.machine, stop, &member).ok());
  }
  EXPECT(*rig.fetch("/f") == model);
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT(*rig.fetch("/f") == model);
  ConsistencyReport report = rig.deep_check();
  EXPECT_EQ(report.defects, 0);
  EXPECT_EQ(report.pending_cleanups, 0);
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

}  // namespace vnetfs::node
