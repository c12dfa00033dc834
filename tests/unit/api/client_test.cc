// Tests the public API as programs use it: this file includes no internal headers. The nodes run in this process.
#include "node/api/vortex/vortex.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <random>
#include <thread>

#include "tests/unit/api/single_node_cluster.h"
#include "tests/unit/test.h"

using vortex::Bytes;
using vortex::Client;
using vortex::Code;
using vortex::Node;

namespace {

Bytes random_bytes(std::size_t size, unsigned seed) {
  std::mt19937_64 generator(seed);
  Bytes bytes(size);
  for (std::byte& byte : bytes) byte = static_cast<std::byte>(generator());
  return bytes;
}

Bytes bytes_of(std::string_view text) {
  auto view = vortex::as_bytes(text);
  return Bytes(view.begin(), view.end());
}

std::string text_of(vortex::File& file) {
  Bytes room(100);
  room.resize(*file.read_at(0, room));
  return std::string(vortex::as_text(room));
}

}  // namespace

TEST_CASE("a program stores, fetches, changes and removes files through the public API") {
  SingleNodeCluster home;
  Client client = home.connect();

  auto stored = client.store("/moon.txt", "the moon is up", {.if_absent = true});
  REQUIRE(stored.ok());
  EXPECT_EQ(vortex::as_text(*client.fetch("/moon.txt")), "the moon is up");
  EXPECT_EQ(vortex::as_text(*client.fetch("/moon.txt", {.offset = 4, .length = 4})), "moon");
  EXPECT(client.store("/moon.txt", "again", {.if_absent = true}).is(Code::exists));
  EXPECT(client.store("/moon.txt", "again", {.if_version = stored->number + 1}).is(Code::precondition_failed));
  EXPECT(client.store("/moon.txt", "again", {.if_version = stored->number}).ok());

  auto nowhere = client.fetch("/nowhere");
  REQUIRE(nowhere.is(Code::not_found));
  EXPECT_EQ(nowhere.error().name, "not_found");
  EXPECT(!nowhere.error().retry_may_help);
  EXPECT(client.fetch("/a/../b").is(Code::invalid_path));

  EXPECT(client.make_directory("/a/b/c", true).ok());
  EXPECT(client.make_directory("/a/b/c").is(Code::exists));
  EXPECT(client.rename("/moon.txt", "/a/b/moon.txt").ok());
  EXPECT(client.link("/a/b/moon.txt", "/a/again").ok());
  EXPECT(client.make_symlink("b/moon.txt", "/a/link").ok());
  EXPECT(client.copy("/a/link", "/a/copy").ok());
  EXPECT_EQ(vortex::as_text(*client.fetch("/a/copy")), "again");
  EXPECT_EQ(client.stat("/a/b/moon.txt")->links, 2);
  EXPECT((client.stat("/a/link", false)->type == vortex::FileType::symlink));

  vortex::AttributeChange change;
  change.mode = 0600;
  change.modified = vortex::Time(std::chrono::seconds(1'000'000'000));
  change.set_xattrs["user.note"] = bytes_of("cold");
  EXPECT(client.set_attributes("/a/copy", change).ok());
  auto info = client.stat("/a/copy");
  REQUIRE(info.ok());
  EXPECT_EQ(info->mode, 0600);
  EXPECT((info->modified == *change.modified));
  EXPECT_EQ(vortex::as_text(info->xattrs.at("user.note")), "cold");

  auto listing = client.list("/a");
  REQUIRE(listing.ok());
  REQUIRE_EQ(listing->entries.size(), 4);
  EXPECT_EQ(listing->entries[0].name, "again");
  EXPECT(!listing->more);
  EXPECT(client.list("/a", "again", 1)->more);

  EXPECT(client.remove("/a").is(Code::is_directory));
  EXPECT(client.remove_directory("/a").is(Code::not_empty));
  EXPECT(client.remove("/a/again").ok());
  EXPECT_GE(*client.remove_tree("/a"), 5);
  EXPECT(client.stat("/a").is(Code::not_found));
}

TEST_CASE("large files, ranges, appended and overwritten bytes and streams keep their content") {
  SingleNodeCluster home;
  Client client = home.connect();
  Bytes content = random_bytes(9'000'001, 7);
  REQUIRE(client.store("/big", content).ok());
  EXPECT((*client.fetch("/big") == content));
  Bytes middle = *client.fetch("/big", {.offset = 4'194'000, .length = 1000});
  EXPECT(std::equal(middle.begin(), middle.end(), content.begin() + 4'194'000));

  Bytes fresh = random_bytes(100'000, 8);
  REQUIRE(client.write_at("/big", 5'000'000, fresh).ok());
  std::copy(fresh.begin(), fresh.end(), content.begin() + 5'000'000);
  REQUIRE(client.append("/big", fresh).ok());
  content.insert(content.end(), fresh.begin(), fresh.end());
  EXPECT((*client.fetch("/big") == content));
  REQUIRE(client.append("/log", vortex::as_bytes("one ")).ok());
  REQUIRE(client.append("/log", vortex::as_bytes("two")).ok());
  EXPECT_EQ(vortex::as_text(*client.fetch("/log")), "one two");

  auto writer = client.open_writer("/stream");
  REQUIRE(writer.ok());
  for (std::size_t at = 0; at < content.size(); at += 70'001)
    REQUIRE(writer->write(std::span(content).subspan(at, std::min<std::size_t>(70'001, content.size() - at))).ok());
  EXPECT(client.stat("/stream").is(Code::not_found));
  REQUIRE(writer->commit().ok());
  EXPECT(writer->commit().is(Code::closed));
  EXPECT(writer->write("more").is(Code::closed));

  auto reader = client.open_reader("/stream");
  REQUIRE(reader.ok());
  EXPECT_EQ(reader->info().size, content.size());
  REQUIRE(client.store("/stream", "replaced meanwhile").ok());
  Bytes read, room(50'000);
  while (true) {
    auto some = reader->read(room);
    REQUIRE(some.ok());
    if (*some == 0) break;
    read.insert(read.end(), room.begin(), room.begin() + static_cast<std::ptrdiff_t>(*some));
  }
  EXPECT((read == content));
}

TEST_CASE("uncommitted data is never visible, and a stream whose condition fails returns an error") {
  SingleNodeCluster home;
  Client client = home.connect();
  {
    auto writer = client.open_writer("/half");
    REQUIRE(writer.ok());
    REQUIRE(writer->write(random_bytes(3'000'000, 1)).ok());
  }
  REQUIRE(client.store("/there", "x").ok());
  auto late = client.open_writer("/there", {.if_absent = true});
  REQUIRE(late.ok());
  REQUIRE(late->write("y").ok());
  EXPECT(late->commit().is(Code::exists));
  EXPECT(client.stat("/half").is(Code::not_found));
  EXPECT_EQ(vortex::as_text(*client.fetch("/there")), "x");
  EXPECT(client.open_reader("/").is(Code::is_directory));
}

TEST_CASE("many threads share a client, with blocking and asynchronous calls") {
  SingleNodeCluster home;
  Client client = home.connect();
  constexpr int kThreads = 6, kFiles = 25;
  std::atomic<int> answered = 0, wrong = 0;
  std::vector<std::thread> threads;
  for (int t = 0; t < kThreads; ++t) {
    threads.emplace_back([&, t] {
      for (int i = 0; i < kFiles; ++i) {
        std::string path = "/" + std::to_string(t) + "-" + std::to_string(i);
        if (!client.store(path, path).ok()) ++wrong;
        client.fetch_async(path, {}, [&, path](vortex::Result<Bytes> bytes) {
          if (!bytes.ok() || vortex::as_text(*bytes) != path) ++wrong;
          ++answered;
        });
        client.stat_async(path, true, [&](vortex::Result<vortex::FileInfo> info) {
          if (!info.ok()) ++wrong;
          ++answered;
        });
      }
      Bytes large = random_bytes(300'000, static_cast<unsigned>(t));
      std::string path = "/large" + std::to_string(t);
      if (!client.store(path, large).ok() || *client.fetch(path) != large) ++wrong;
    });
  }
  for (std::thread& thread : threads) thread.join();
  while (answered < 2 * kThreads * kFiles) std::this_thread::yield();
  EXPECT_EQ(wrong, 0);
}

TEST_CASE("when a client is destroyed with calls in flight, each completes once before that") {
  SingleNodeCluster home;
  for (unsigned round = 0; round < 5; ++round) {
    std::atomic<int> answered = 0;
    constexpr int kCalls = 200;
    {
      Client client = home.connect();
      for (int i = 0; i < kCalls; ++i)
        client.store_async("/f" + std::to_string(i), random_bytes(i % 10 == 0 ? 200'000 : 100, round), {},
                           [&](vortex::Result<vortex::Version> version) {
                             bool known = version.ok() || version.is(Code::cancelled) ||
                                          version.is(Code::outcome_unknown) || version.is(Code::closed);
                             if (known) ++answered;
                           });
      while (answered < static_cast<int>(round * 20)) std::this_thread::yield();
    }
    EXPECT_EQ(answered, kCalls);
  }
}

TEST_CASE("blocking calls in a callback fail instead of deadlocking, asynchronous ones work") {
  SingleNodeCluster home;
  auto client = std::make_unique<Client>(home.connect());
  std::promise<void> answered;
  client->store_async("/a", bytes_of("1"), {}, [&](vortex::Result<vortex::Version>) {
    EXPECT(client->stat("/a").is(Code::failed));
    client->stat_async("/a", true, [&](vortex::Result<vortex::FileInfo> info) {
      EXPECT(info.ok());
      answered.set_value();
    });
  });
  answered.get_future().wait();

  // A client may be destroyed in its own callback.
  std::promise<bool> gone;
  Client* doomed = client.release();
  doomed->stat_async("/a", true, [&, doomed](vortex::Result<vortex::FileInfo> info) {
    delete doomed;
    gone.set_value(info.ok());
  });
  EXPECT(gone.get_future().get());
}

TEST_CASE("streams that outlive their client return an error") {
  SingleNodeCluster home;
  std::optional<Client> client(home.connect());
  REQUIRE(client->store("/big", random_bytes(40'000'000, 3)).ok());
  auto reader = client->open_reader("/big");
  auto writer = client->open_writer("/other");
  REQUIRE(reader.ok());
  REQUIRE(writer.ok());
  REQUIRE(writer->write(random_bytes(100, 4)).ok());
  client.reset();
  Bytes room(1000);
  EXPECT(reader->read(room).is(Code::closed));
  EXPECT(!writer->commit().ok());
}

TEST_CASE("a program that does not check for an error prints its message before it is aborted") {
  int ends[2];
  REQUIRE(::pipe(ends) == 0);
  const pid_t child = ::fork();
  if (child == 0) {
    ::dup2(ends[1], STDERR_FILENO);
    std::signal(SIGABRT, SIG_DFL);
    vortex::Error error;
    error.message = "cannot connect to alpha:7400";
    vortex::Result<std::string> failed(error);
    ::_exit(failed->empty() ? 0 : 1);
  }
  ::close(ends[1]);
  std::string told(1000, ' ');
  told.resize(static_cast<std::size_t>(std::max<ssize_t>(::read(ends[0], told.data(), told.size()), 0)));
  ::close(ends[0]);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  EXPECT(WIFSIGNALED(status));
  EXPECT_EQ(told, "vortex: cannot connect to alpha:7400\n");
}

TEST_CASE("failures to connect or to start a node are explained") {
  SingleNodeCluster home;
  auto way = home.way();
  way.key_file = home.directory + "/no.key";
  EXPECT(!Client::connect(way).ok());
  way.addresses.clear();
  EXPECT(Client::connect(way).is(Code::bad_config));
  way = home.way();
  way.addresses = {"127.0.0.1:1"};
  way.timeout = std::chrono::seconds(2);
  EXPECT(Client::connect(way).is(Code::unreachable));
  way = home.way();
  way.key_file.clear();
  EXPECT(Client::connect(way).is(Code::bad_config));

  vortex::NodeOptions options;
  options.data = home.directory + "/node";
  options.listen = "127.0.0.1:0";
  EXPECT(Node::start(options).is(Code::in_use));
  options.settings = {{"replicas", "4"}};
  auto even = Node::start(options);
  REQUIRE(even.is(Code::bad_config));
  EXPECT(even.error().message.contains("replicas"));
  options.settings = {{"crate", "true"}};
  EXPECT(Node::start(options).is(Code::bad_config));
  options.settings.clear();
  options.listen = "0.0.0.0:0";
  EXPECT(Node::start(options).error().message.contains("advertise"));
}

TEST_CASE("a program changes sizes, punches and finds holes, and exchanges names") {
  SingleNodeCluster home;
  Client client = home.connect();
  REQUIRE(client.store("/large", random_bytes(300'000, 1)).ok());
  EXPECT(client.resize("/large", 200'000).ok());
  EXPECT(client.resize("/large", 100, true).ok());
  EXPECT_EQ(client.stat("/large")->size, 200'000);
  EXPECT(client.punch_hole("/large", 1000, 99'000).ok());
  EXPECT_EQ(*client.fetch("/large", {.offset = 1000, .length = 99'000}), Bytes(99'000));
  EXPECT_EQ(client.seek("/large", 0, vortex::Seek::hole)->value_or(0), 1000);
  EXPECT_EQ(client.seek("/large", 1000, vortex::Seek::data)->value_or(0), 100'000);
  EXPECT(!client.seek("/large", 200'000, vortex::Seek::data)->has_value());
  EXPECT(client.seek("/missing", 0, vortex::Seek::data).is(Code::not_found));
  EXPECT(client.resize("/missing", 1).is(Code::not_found));
  REQUIRE(client.make_directory("/directory").ok());
  EXPECT(client.exchange("/large", "/directory").ok());
  EXPECT_EQ(client.stat("/directory")->size, 200'000);
}

TEST_CASE("asynchronous writes make a sparse file that only a stream can read as a whole") {
  SingleNodeCluster home;
  std::promise<bool> written, appended;
  Client client = home.connect();
  constexpr std::uint64_t kFar = std::uint64_t(17) << 30;
  REQUIRE(client.store("/sparse", "begin").ok());
  client.write_at_async("/sparse", kFar, bytes_of("e"), [&](auto result) { written.set_value(result.ok()); });
  REQUIRE(written.get_future().get());
  client.append_async("/sparse", bytes_of("nd"), [&](auto result) { appended.set_value(result.ok()); });
  REQUIRE(appended.get_future().get());
  EXPECT(client.fetch("/sparse").is(Code::too_large));
  vortex::Reader reader = *client.open_reader("/sparse", {.offset = kFar - 100'000});
  Bytes room = random_bytes(30'000, 1);
  std::string text;
  while (const std::size_t count = *reader.read(room)) text += vortex::as_text(room).substr(0, count);
  EXPECT((text == std::string(100'000, '\0') + "end"));
}

TEST_CASE("a node with a separate directory for metadata keeps its id and files when it starts again") {
  SingleNodeCluster home;
  vortex::NodeOptions options{.data = home.directory + "/other", .listen = "127.0.0.1:0", .create = true};
  options.settings = {{"partitions", "4"}, {"transport", "plain"}, {"meta-dir", home.directory + "/meta"}};
  *home.node = *Node::start(options);
  const std::string id = home.node->id();
  vortex::ConnectOptions way = home.way();
  way.key_file.clear();
  std::ifstream(options.data + "/root.key") >> way.key;
  REQUIRE(Client::connect(way)->store("/f", "kept").ok());
  EXPECT(!std::filesystem::exists(options.data + "/meta"));
  home.node->stop();
  options.create = false;
  *home.node = *Node::start(options);
  EXPECT_EQ(home.node->id(), id);
  way.addresses = {home.node->address()};
  EXPECT_EQ(vortex::as_text(*Client::connect(way)->fetch("/f")), "kept");
  way.timeout = {};
  EXPECT(Client::connect(way).is(Code::bad_config));
}

TEST_CASE("an encrypted embedded node returns its credentials, and starts only with its key") {
  SingleNodeCluster home;
  const std::string key = home.directory + "/key";
  std::ofstream(key) << std::string(64, 'a');
  vortex::NodeOptions options{.data = home.directory + "/other", .listen = "127.0.0.1:0", .create = true};
  options.settings = {{"partitions", "4"}, {"transport", "plain"}, {"encryption-key", key}};
  *home.node = *Node::start(options);
  EXPECT(!std::filesystem::exists(options.data + "/root.key"));
  EXPECT(home.node->join_token().starts_with("vxjoin"));
  vortex::ConnectOptions way = home.way();
  way.key_file.clear();
  way.key = home.node->root_key();
  REQUIRE(Client::connect(way)->store("/f", "kept").ok());
  home.node->stop();
  options.create = false;
  options.settings.erase("encryption-key");
  EXPECT(Node::start(options).is(Code::bad_config));
  options.settings["encryption-key-command"] = "echo " + std::string(64, 'b');
  EXPECT(Node::start(options).is(Code::bad_config));
  options.settings["old-encryption-key"] = key;
  *home.node = *Node::start(options);
  way.addresses = {home.node->address()};
  EXPECT_EQ(vortex::as_text(*Client::connect(way)->fetch("/f")), "kept");
}

TEST_CASE("a program sets and reads quotas, and can tell them from a full cluster") {
  SingleNodeCluster home;
  Client client = home.connect();
  REQUIRE(client.make_directory("/home/ada", true).ok());
  REQUIRE(client.set_quota("/home", {.bytes = 10}).ok());
  REQUIRE(client.set_quota("/home/ada", {.files = 5}).ok());
  EXPECT(client.store("/home/ada/short", "1234567").ok());
  auto refused = client.append("/home/ada/short", bytes_of("89ab"));
  REQUIRE(refused.is(Code::no_space));
  EXPECT(refused.error().quota_exceeded);
  auto quotas = client.get_quotas("/home/ada/short");
  REQUIRE((quotas.ok() && quotas->size() == 2 && quotas->back().usage));
  EXPECT((quotas->front().path == "/home/ada" && !quotas->front().limits.bytes && quotas->front().limits.files == 5));
  EXPECT((quotas->back().usage->bytes == 7 && quotas->back().usage->files == 2));
  REQUIRE(client.set_quota("/home", {}).ok());
  EXPECT(client.append("/home/ada/short", bytes_of("89ab")).ok());
  EXPECT_EQ(client.list_quotas()->size(), 1);
}

TEST_CASE("the change feed is available through the public API") {
  SingleNodeCluster home;
  Client client = home.connect();
  vortex::Changes feed(client);
  const std::string cursor = feed.read("/")->cursor;
  REQUIRE(client.store("/a", "12345").ok());
  const vortex::ChangePage page = *feed.read("/", cursor);
  REQUIRE(page.changes.size() == 1);
  EXPECT((page.changes[0].kind == vortex::ChangeKind::created && page.changes[0].path == "/a" &&
          page.changes[0].size == 5));
  EXPECT(feed.read("/", page.cursor, std::chrono::milliseconds(10))->changes.empty());
  EXPECT(feed.read("/", "?").is(Code::invalid_argument));
}

TEST_CASE("special files, owners and the space of a directory are available through the public API") {
  SingleNodeCluster home;
  Client client = home.connect();
  REQUIRE(client.make_directory("/d").ok());
  REQUIRE(client.make_special("/d/null", {.type = vortex::FileType::character_device, .device = 259, .uid = 7}).ok());
  const vortex::FileInfo device = *client.stat("/d/null");
  EXPECT((device.type == vortex::FileType::character_device && device.device == 259 && device.uid == 7));
  EXPECT(client.make_special("/d/null", {}).is(Code::exists));
  EXPECT(client.make_special("/d/other", {.type = vortex::FileType::regular}).is(Code::invalid_argument));
  REQUIRE(client.store("/d/mine", "12345", {.uid = 1000, .gid = 100}).ok());
  EXPECT_EQ(client.stat("/d/mine")->uid, 1000);
  EXPECT_EQ(client.stat("/d/mine")->gid, 100);

  EXPECT((client.space("/d")->available > 0 && !client.space("/d")->files_available));
  REQUIRE(client.set_quota("/d", {.bytes = 1000, .files = 10}).ok());
  const vortex::Space space = *client.space("/d");
  EXPECT_EQ(space.total, 1000);
  EXPECT_EQ(space.available, 995);
  EXPECT_EQ(space.available_for_files, 995);
  EXPECT_EQ(space.files_available.value_or(0), 8);
}

namespace {

// Other clients see what an open file has buffered, and it sees their changes.
void buffer_changes(const SingleNodeCluster& home) {
  Client client = home.connect(), other = home.connect();
  vortex::Session session = *client.open_session();
  EXPECT(session.open("/f").is(Code::not_found));
  vortex::File file = *session.open("/f", {.if_absent = true, .uid = 7});
  EXPECT(session.open("/f", {.if_absent = true}).is(Code::exists));

  REQUIRE(file.append(vortex::as_bytes("one")).ok());
  EXPECT_EQ(vortex::as_text(*other.fetch("/f")), "one");
  REQUIRE(file.append(vortex::as_bytes(" two")).ok());
  EXPECT_EQ(other.stat("/f")->size, 7);
  REQUIRE(file.write_at(0, vortex::as_bytes("ONE")).ok());
  REQUIRE(other.append("/f", vortex::as_bytes(" three")).ok());
  EXPECT_EQ(text_of(file), "ONE two three");
  REQUIRE(file.resize(3).ok());
  REQUIRE(other.copy("/f", "/copy").ok());
  EXPECT_EQ(vortex::as_text(*other.fetch("/copy")), "ONE");

  REQUIRE(file.write_at(0, random_bytes(1 << 20, 1)).ok());
  REQUIRE(file.allocate(3 << 20).ok());
  REQUIRE(file.punch_hole({.length = 4096}).ok());
  EXPECT_EQ(session.stat("/f")->size, 3 << 20);
  EXPECT_EQ(file.seek(0, vortex::Seek::data)->value_or(0), 4096);
  EXPECT_EQ(file.seek(4096, vortex::Seek::hole)->value_or(0), 1 << 20);
  EXPECT_EQ(file.stat()->uid, 7);
  EXPECT(file.write_at(UINT64_MAX, vortex::as_bytes("x")).is(Code::too_large));
  EXPECT(file.close().ok());
  EXPECT(file.sync().is(Code::closed));

  // The first append does not know where the file ends.
  vortex::File shared = *session.open("/g", {.create = true});
  REQUIRE(other.append("/g", vortex::as_bytes("one")).ok());
  REQUIRE(shared.append(vortex::as_bytes(" two")).ok());
  REQUIRE(shared.write_at(0, vortex::as_bytes("O")).ok());
  EXPECT_EQ(text_of(shared), "One two");
  EXPECT_EQ(vortex::as_text(*other.fetch("/g")), "One two");
}

// An open file outlives its name, and a session stores it when it is closed.
void outlive_name(const SingleNodeCluster& home) {
  Client client = home.connect(), other = home.connect();
  REQUIRE(other.make_directory("/d/e", true).ok());
  REQUIRE(other.store("/d/f", "still here").ok());
  REQUIRE(other.make_symlink("../f", "/d/e/up").ok());
  REQUIRE(other.make_symlink("/d/e/up", "/d/absolute").ok());
  REQUIRE(other.make_symlink("../out", "/d/out").ok());
  vortex::Session session = *client.open_session({.directory = "/d"});
  EXPECT(session.open("/elsewhere").is(Code::invalid_path));
  EXPECT(session.open("/d/out", {.create = true}).is(Code::invalid_path));
  EXPECT(session.open("/d/e").is(Code::is_directory));

  // As if a key for this directory had moved it here.
  REQUIRE(other.make_directory("/d/moved").ok());
  REQUIRE(other.make_symlink("../f", "/d/moved/up").ok());
  vortex::AttributeChange restriction;
  restriction.set_xattrs["system.vortex.link-rights"] = bytes_of("rw:/d/moved");
  REQUIRE(other.set_attributes("/d/moved", restriction).ok());
  EXPECT(session.open("/d/moved/up").is(Code::permission_denied));

  vortex::File removed = *session.open("/d/absolute");
  REQUIRE(other.remove("/d/f").ok());
  REQUIRE(removed.append(vortex::as_bytes("!")).ok());
  EXPECT_EQ(text_of(removed), "still here!");
  EXPECT_EQ(removed.stat()->links, 0);

  vortex::File file = *session.open("/d/new", {.create = true});
  REQUIRE(file.append(vortex::as_bytes("buffered")).ok());
  EXPECT(session.close().ok());
  EXPECT_EQ(vortex::as_text(*other.fetch("/d/new")), "buffered");
  EXPECT(file.stat().is(Code::closed));
  EXPECT(session.stat("/d/new").is(Code::closed));
}

// Locks of open files exclude each other, and end with their session.
void lock_ranges(const SingleNodeCluster& home) {
  using vortex::LockMode;
  Client client = home.connect(), other = home.connect();
  vortex::Session one = *client.open_session(), two = *other.open_session();
  vortex::File mine = *one.open("/f", {.create = true}), theirs = *two.open("/f");
  REQUIRE(mine.write_at(0, vortex::as_bytes("under a lease")).ok());
  REQUIRE(mine.lock(LockMode::exclusive, {.offset = 0, .length = 10}).ok());
  EXPECT(!*theirs.try_lock(LockMode::shared, {.offset = 9, .length = 1}));
  EXPECT(*theirs.try_lock(LockMode::exclusive, {.offset = 10}));
  EXPECT(!*one.open("/f")->try_lock(LockMode::shared, {.length = 1}));

  auto waiting = std::async(std::launch::async, [&] { return theirs.lock(LockMode::exclusive).ok(); });
  REQUIRE(mine.write_at(8, vortex::as_bytes("lock ")).ok());
  REQUIRE(mine.unlock().ok());
  REQUIRE(waiting.get());
  EXPECT_EQ(text_of(theirs), "under a lock ");
  EXPECT(two.close().ok());
  EXPECT(*mine.try_lock(LockMode::exclusive));
}

// The cached attributes of a session are current.
void cache_attributes(const SingleNodeCluster& home) {
  Client client = home.connect(), other = home.connect();
  REQUIRE(other.make_directory("/d").ok());
  vortex::Session session = *client.open_session();
  for (std::size_t size = 1; size <= 2; ++size) {
    REQUIRE(other.store("/d/f", std::string(size, 'x')).ok());
    // Often enough for the directories to be kept.
    for (int i = 0; i < 2000; ++i) {
      REQUIRE_EQ(session.stat("/d/f")->size, size);
      REQUIRE(session.stat("/d/none").is(Code::not_found));
    }
  }
  // A session may outlive its client.
  vortex::File file = *session.open("/d/f");
  client = home.connect();
  EXPECT(file.stat().is(Code::closed));
}

}  // namespace

TEST_CASE("sessions have open files, locks, write leases and cached attributes") {
  SingleNodeCluster home;
  Client client = home.connect();
  for (auto part : {buffer_changes, outlive_name, lock_ranges, cache_attributes}) {
    part(home);
    const vortex::Listing left = *client.list("/");
    for (const vortex::DirectoryEntry& entry : left.entries) REQUIRE(client.remove_tree("/" + entry.name).ok());
  }
}
