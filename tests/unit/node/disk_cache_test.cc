// The disk cache by itself on a faulty disk, and what it saves a mount.
#include "node/client/transfer/disk_cache.h"

#include "base/hash.h"
#include "node/client/transfer/cache_log.h"
#include "tests/scenarios/access_keys.h"
#include "tests/sim/drive.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

const std::string kCachePath = "/cache";
constexpr std::size_t kCachedChunkSize = 100'000;

Task<Status> make_cache_path(Env& env) {
  CO_RETURN_IF_ERROR(co_await env.disk().make_directories(kCachePath));
  co_return co_await env.disk().sync_directory("/");
}

Task<void> add_to_cache(Env&, DiskCache& cache, Id content, std::uint64_t offset, Buffer bytes) {
  co_return cache.add(content, offset, std::move(bytes));
}

// A cache on one machine. Its chunks have numbers.
struct DiskCacheRig {
  explicit DiskCacheRig(std::uint64_t size = 16 * kMiB, std::uint64_t seed = 1) : world(seed), bytes_max(size) {
    REQUIRE(world.run(machine, make_cache_path).ok());
    start();
  }
  ~DiskCacheRig() { stop(); }

  void start() {
    cache = std::make_unique<DiskCache>(machine.env(), kCachePath, bytes_max, key);
    REQUIRE(world.run(machine, [this](Env&) { return cache->start(); }).ok());
  }
  void stop() {
    world.run(machine, [this](Env&) { return cache->stop(); });
    cache.reset();
  }
  void restart() {
    stop();
    start();
  }

  static Id id_of(std::size_t chunk) { return sha256(encode(std::uint64_t(chunk))); }
  static Buffer bytes_of(std::size_t chunk, std::size_t offset, std::size_t length) {
    ByteVector bytes(kCachedChunkSize);
    sim::Dice(chunk).fill(bytes);
    return Buffer::copy_of(ByteView(bytes).subspan(offset, length));
  }
  void add(std::size_t chunk, std::size_t offset = 0, std::size_t length = kCachedChunkSize) {
    world.run(machine, add_to_cache, *cache, id_of(chunk), offset, bytes_of(chunk, offset, length));
    world.run_for(milliseconds(50));
  }
  // What it has must be right.
  bool has(std::size_t chunk, std::size_t offset = 0, std::size_t length = kCachedChunkSize) {
    const auto found = world.run(machine, [&](Env&) { return cache->read(id_of(chunk), offset, length); });
    if (found) EXPECT(equal(*found, bytes_of(chunk, offset, length)));
    return found.has_value();
  }
  // Reads the first chunks like a mount, and returns the number of hits.
  std::size_t read_chunks(std::size_t count) {
    const std::uint64_t hits = cache->counts().hits;
    for (std::size_t chunk = 0; chunk < count; ++chunk)
      if (!has(chunk)) add(chunk);
    return cache->counts().hits - hits;
  }
  sim::Content& file(const std::string& name) { return (*drive.files().find(kCachePath + "/" + name))->content; }
  std::uint64_t bytes_on_disk() {
    std::uint64_t sum = 0;
    for (const sim::InodePtr& inode : drive.files().files()) sum += inode->content.size();
    return sum;
  }

  sim::World world;
  sim::Machine& machine = world.add_machine();
  sim::Drive& drive = machine.drive();
  std::uint64_t bytes_max;
  AccessKeyText key;
  std::unique_ptr<DiskCache> cache;
};

Task<Result<std::size_t>> count_small_ranges(Env& env, std::uint64_t ranges_max) {
  const ContentKey key(SecretKey(), DiskCacheRig::id_of(0));
  CO_RETURN_IF_ERROR(co_await make_cache_path(env));
  CacheLog log(env, kCachePath, kGiB, ranges_max);
  for (std::size_t at = 0; at < 3 * ranges_max; ++at) CO_RETURN_IF_ERROR(co_await log.append(key, at, as_bytes("x")));
  std::size_t kept = 0;
  for (std::size_t at = 0; at < 3 * ranges_max; ++at) kept += log.find(key.name, at, 1).size();
  co_return kept;
}

struct RereadFile {
  enum class Form { plain, compressed, cut_off };
  static constexpr std::size_t kSize = 10 * kMiB, kPage = 4 * kKiB, kPages = 20;
  std::string content;
  std::vector<FileRange> reads;
};

Task<Result<std::string>> store_cached_file(Env& env, MountedCluster cluster, RereadFile::Form form) {
  ByteVector bytes(RereadFile::kSize);
  env.random().fill(bytes);
  std::string content(as_text(bytes));
  for (std::size_t at = 0; form == RereadFile::Form::compressed && at < content.size(); at += 256)
    content.replace(at, 192, 192, ' ');
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  AttributeChange usual;
  usual.policy.emplace();
  CO_RETURN_IF_ERROR(co_await kernel.client.names.set("/", true, usual, seconds(30)));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create("file"));
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, content));
  CO_RETURN_IF_ERROR(co_await kernel.store(*file));
  if (form == RereadFile::Form::cut_off) {
    content.resize(content.size() - kMiB);
    CO_RETURN_IF_ERROR(co_await kernel.mount.files().resize(file->inode(), content.size()));
    CO_RETURN_IF_ERROR(co_await kernel.store(*file));
  }
  file.reset();
  const Attributes none;
  CO_RETURN_IF_ERROR(co_await kernel.client.names.make_directory("/home", false, none, seconds(30)));
  CO_RETURN_IF_ERROR(co_await kernel.client.names.rename("/file", "/home/file", true, seconds(30)));
  CO_RETURN_IF_ERROR(co_await kernel.stop());
  co_return content;
}

// Mounts, reads and unmounts. Returns the bytes that were received for the reads.
Task<Result<std::uint64_t>> fetched_by_mount(Env& env, MountedCluster cluster, const RereadFile& file, bool cached) {
  DiskCache cache(env, kCachePath, 64 * kMiB, cluster.key);
  CO_RETURN_IF_ERROR(co_await make_cache_path(env));
  CO_RETURN_IF_ERROR(co_await cache.start());
  cluster.options.path = "/home";
  if (cached) cluster.options.files.disk_cache = &cache;
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor opened, co_await kernel.open("file"));
  const Counter& received = env.metrics().counter("vortex_net_received_bytes_total", "");
  const std::uint64_t before = received.value();
  for (const FileRange& range : file.reads) {
    CO_ASSIGN_OR_RETURN(const std::string text, co_await kernel.read(*opened, range.offset, range.length));
    EXPECT(text == file.content.substr(range.offset, range.length));
  }
  const std::uint64_t fetched = received.value() - before;
  opened.reset();
  CO_RETURN_IF_ERROR(co_await kernel.stop());
  co_await cache.stop();
  EXPECT_EQ(cache.counts().failures, 0);
  co_return fetched;
}

Task<Result<AccessKeyText>> make_home_key(Env& env, MountedCluster cluster) {
  sim::FullClient root(env, cluster.plan, cluster.key);
  CO_RETURN_IF_ERROR(co_await root.session.connect(seconds(30)));
  auto key = co_await sim::make_key(root, "r:/home");
  co_await root.session.stop();
  co_return key;
}

void check_remounts(RereadFile::Form form) {
  MountRig rig;
  sim::Machine& machine = rig.world.add_machine();
  RereadFile file;
  file.content = *rig.world.run(machine, store_cached_file, rig.cluster, form);
  // Such a key reads a chunk of which a part was cut off through a member.
  if (form == RereadFile::Form::cut_off) rig.cluster.key = *rig.world.run(machine, make_home_key, rig.cluster);
  auto fetched = [&](bool cached) { return *rig.world.run(machine, fetched_by_mount, rig.cluster, file, cached); };
  // For the responses about the file and the session: less than a page.
  constexpr std::uint64_t kNoContent = RereadFile::kPage - 1;
  sim::Dice dice = rig.world.dice("pages");
  auto choose_pages = [&] {
    file.reads.resize(RereadFile::kPages);
    for (FileRange& page : file.reads) page = {dice.below(file.content.size() - RereadFile::kPage), RereadFile::kPage};
  };

  choose_pages();
  const std::uint64_t without_cache = fetched(false);
  EXPECT_GE(without_cache, RereadFile::kPages * RereadFile::kPage);
  EXPECT_LE(fetched(true), without_cache + kNoContent);
  EXPECT_LE(fetched(true), kNoContent);

  file.reads.clear();
  for (std::size_t at = 0; at < file.content.size(); at += 128 * kKiB) file.reads.push_back({at, 128 * kKiB});
  const std::uint64_t in_order = fetched(false);
  EXPECT_GE(in_order, file.content.size() / 8);
  EXPECT_LE(fetched(true), in_order + kNoContent);
  EXPECT_LE(fetched(true), kNoContent);
  file.reads = {{0, file.content.size()}};
  EXPECT_LE(fetched(true), kNoContent);
  choose_pages();
  EXPECT_LE(fetched(true), kNoContent);
}

}  // namespace

TEST_CASE("with a disk cache, a mount fetches no more than without, and the next mount no content") {
  SUBCASE("plain chunks") { check_remounts(RereadFile::Form::plain); }
  SUBCASE("compressed chunks") { check_remounts(RereadFile::Form::compressed); }
  SUBCASE("a part of a chunk, with a limited key") { check_remounts(RereadFile::Form::cut_off); }
}

TEST_CASE("a disk cache joins the ranges that it was given, also after a restart") {
  DiskCacheRig rig;
  rig.add(1, 20'000, 100);
  rig.add(1, 10, 40'000);
  rig.add(1, 30'000, 30'000);
  rig.add(1, 60'001, 5);
  const std::uint64_t bytes = rig.cache->bytes();
  rig.add(1, 35'000, 20'000);
  EXPECT_EQ(rig.cache->bytes(), bytes);
  for (int starts = 0; starts < 2; ++starts, rig.restart()) {
    EXPECT(rig.has(1, 10, 59'990));
    EXPECT(rig.has(1, 20'100, 1));
    EXPECT(rig.has(1, 16'390, 10));
    EXPECT(!rig.has(1, 9, 2));
    EXPECT(!rig.has(1, 59'999, 3));
    EXPECT(!rig.has(2, 10, 1));
    EXPECT_EQ(rig.cache->counts().hits, 3);
    EXPECT_EQ(rig.cache->bytes(), rig.bytes_on_disk());
  }
}

TEST_CASE("a disk cache stays within its size, and keeps what is in use") {
  DiskCacheRig rig(4 * kMiB);
  for (std::size_t chunk = 0; chunk < 200; ++chunk) {
    rig.add(chunk);
    REQUIRE(rig.bytes_on_disk() <= rig.bytes_max);
    if (chunk % 5 == 0) REQUIRE(rig.has(0));
  }
  EXPECT_GE(rig.bytes_on_disk(), rig.bytes_max * 9 / 10);
  EXPECT(!rig.has(1));
  EXPECT(rig.has(170));
  rig.bytes_max = kMiB;
  rig.restart();
  EXPECT_LE(rig.bytes_on_disk(), kMiB);
  EXPECT(rig.has(199));
  EXPECT(!rig.has(180));
}

TEST_CASE("a disk cache keeps a limited number of small ranges") {
  sim::World world(1);
  const std::size_t kept = *world.run(world.add_machine(), count_small_ranges, 1024);
  EXPECT_LE(kept, 1024);
  EXPECT_GE(kept, 960);
}

TEST_CASE("a disk cache shows nothing to another key, another cluster, or a reader of its files") {
  DiskCacheRig rig;
  rig.add(1);
  const ByteVector data = *rig.drive.peek(kCachePath + "/segment-1.data");
  EXPECT_EQ(as_text(data).find(as_text(rig.bytes_of(1, 0, 16))), std::string_view::npos);
  const AccessKeyText own = rig.key;
  SUBCASE("key") { rig.key.secret = net::Secret::random(rig.machine.dice()); }
  SUBCASE("cluster") { rig.key.cluster = rig.id_of(7); }
  rig.restart();
  EXPECT(!rig.has(1));
  EXPECT_EQ(rig.cache->counts().failures, 0);
  rig.key = own;
  rig.restart();
  EXPECT(rig.has(1));
}

TEST_CASE("a disk cache refuses the directory of another one, unless that stops soon") {
  DiskCacheRig rig;
  DiskCache refused(rig.machine.env(), kCachePath, kMiB, rig.key), next(rig.machine.env(), kCachePath, kMiB, rig.key);
  EXPECT(rig.world.run(rig.machine, [&](Env&) { return refused.start(); }).is(Code::in_use));
  rig.world.after(seconds(1), [&] { rig.machine.spawn(rig.cache->stop()); });
  EXPECT(rig.world.run(rig.machine, [&](Env&) { return next.start(); }).ok());
  for (DiskCache* cache : {&refused, &next}) rig.world.run(rig.machine, [cache](Env&) { return cache->stop(); });
}

TEST_CASE("a damaged disk cache misses, and takes the bytes again") {
  constexpr std::size_t kChunks = 12;
  for (const bool restarts : {false, true})
    for (std::size_t damage = 0; damage < 6; ++damage) {
      CAPTURE(restarts);
      CAPTURE(damage);
      DiskCacheRig rig;
      rig.read_chunks(kChunks);
      sim::Content& data = rig.file("segment-1.data");
      if (damage == 0) data.flip_bit(150'000, 3);
      if (damage == 1) data.truncate(150'000);
      if (damage == 2) data.write(0, *rig.drive.peek(kCachePath + "/segment-2.data"));
      if (damage == 3) REQUIRE(rig.drive.lose_block(kCachePath + "/segment-1.data", 8192).ok());
      // The index is read only at the start, and a file that is open outlasts its name.
      if (damage == 4) rig.file("segment-1.index").flip_bit(24, 0);
      if (damage == 5) REQUIRE(rig.drive.files().remove(kCachePath + "/segment-1.data").ok());
      if (restarts || damage >= 4) rig.restart();
      const std::size_t hits = rig.read_chunks(kChunks);
      EXPECT_LT(hits, kChunks);
      EXPECT_GE(hits, kChunks / 2);
      if (!restarts && damage < 5) EXPECT_EQ(rig.cache->counts().failures, kChunks - hits);
      rig.restart();
      EXPECT_EQ(rig.read_chunks(kChunks), kChunks);
    }
}

TEST_CASE("a disk cache goes on after a power cut") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    DiskCacheRig rig(16 * kMiB, seed);
    rig.read_chunks(12);
    rig.stop();
    rig.machine.power_cut();
    rig.world.run_for(seconds(1));
    rig.start();
    EXPECT_LT(rig.read_chunks(12), 12);
    EXPECT_EQ(rig.read_chunks(12), 12);
  }
}

TEST_CASE("a disk cache makes do with the space of a full disk") {
  DiskCacheRig rig;
  rig.drive.set_capacity(2 * kMiB);
  rig.read_chunks(50);
  EXPECT_GT(rig.cache->counts().failures, 0);
  for (std::size_t chunk = 40; chunk < 50; ++chunk) EXPECT(rig.has(chunk));
  rig.drive.set_capacity(0);
  rig.add(50);
  EXPECT(!rig.has(50));
  rig.drive.set_capacity(kGiB);
  rig.world.run_for(DiskCache::kPause);
  rig.add(50);
  EXPECT(rig.has(50));
}

TEST_CASE("a disk cache keeps its content through errors that pass") {
  DiskCacheRig rig;
  rig.add(1);
  rig.drive.set_broken(true);
  rig.add(2);
  rig.world.run_for(3 * DiskCache::kPause);
  EXPECT(!rig.has(1));
  EXPECT_GE(rig.cache->counts().failures, 3);
  rig.drive.set_broken(false);
  rig.world.run_for(DiskCache::kPause);
  EXPECT(rig.has(1));
}

TEST_CASE("a disk that hangs delays one read of its cache") {
  DiskCacheRig rig(kGiB);
  rig.add(1);
  rig.drive.hang();
  const Buffer large = Buffer::copy_of(ByteVector(4 * kMiB));
  for (std::size_t chunk = 100; chunk < 140; ++chunk)
    rig.world.run(rig.machine, add_to_cache, *rig.cache, rig.id_of(chunk), 0u, large);
  for (const Duration delay : {DiskCache::kReadTimeout, Duration(0), Duration(0)}) {
    const Duration begun = rig.world.now();
    EXPECT(!rig.has(1));
    EXPECT_LE(rig.world.now() - begun, delay + milliseconds(10));
    rig.world.run_for(2 * DiskCache::kPause);
  }
  EXPECT_EQ(rig.cache->counts().failures, 1);
  rig.drive.release();
  rig.world.run_for(seconds(1));
  EXPECT(rig.has(1));
  EXPECT_GT(rig.cache->bytes(), DiskCache::kQueuedBytesMax);
  EXPECT_LT(rig.cache->bytes(), DiskCache::kQueuedBytesMax + kMiB);
}

TEST_CASE("a disk cache starts although its disk hangs") {
  DiskCacheRig rig;
  rig.add(1);
  rig.stop();
  rig.drive.hang();
  rig.start();
  EXPECT(!rig.has(1));
  rig.drive.release();
  rig.world.run_for(seconds(1));
  EXPECT(rig.has(1));
}

// The bytes were computed from docs/formats/disk-cache.md.
TEST_CASE("a disk cache reads the files of its format") {
  DiskCacheRig rig;
  rig.stop();
  OpenOptions creating;
  creating.create = true;
  for (const auto& [name, hex] :
       {std::pair<std::string, std::string_view>("/segment-7.data", "437b669bf876f65ded9b64d7aeab44a80735fedadb"),
        {"/segment-7.index", "b8d8c386801d41afe80300000000000005000000040302010000000000000000"}}) {
    ByteVector bytes(hex.size() / 2);
    REQUIRE(from_hex(hex, bytes));
    (*rig.drive.files().open(kCachePath + name, creating))->content.write(0, bytes);
  }
  rig.start();
  const auto found = rig.world.run(rig.machine, [&](Env&) { return rig.cache->read(Id(), 1000, 5); });
  EXPECT_EQ(as_text(found.value_or(Buffer())), "hello");
}

}  // namespace vnetfs::node
