#include "tests/scenarios/file_workload.h"

#include <algorithm>
#include "node/client/remote/remote_namespace.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kNames = 12, kJoinedMax = 2 * kMiB;
// A request whose answer was lost may still be executed within this time.
constexpr Duration kLateness = seconds(25);

std::string name_of(Random& random) { return "/f" + std::to_string(random.below(kNames)); }

ByteVector make_content(Random& random) {
  std::uint64_t limit = 20'000;
  if (random.chance(0.5)) limit = 600'000;
  ByteVector content(static_cast<std::size_t>(random.below(limit)));
  // The first half is random, the second compresses.
  random.fill(MutableBytes(content).first(content.size() / 2));
  return content;
}

// Records the outcome of a change that would have left `after`; empty: a removal.
void note(Instant now, ExpectedFiles& expected, const std::string& name, const Status& outcome,
          std::optional<ByteVector> after) {
  PossibleContent& possible = expected.names[name];
  bool unknown = outcome.is(Code::outcome_unknown) || outcome.is(Code::cancelled) || outcome.is(Code::timed_out) ||
                 outcome.is(Code::closed);
  if (unknown) {
    ++expected.unknown;
    if (after) {
      possible.contents.push_back(*after);
      possible.late_contents.emplace_back(std::move(*after), now + kLateness);
    } else {
      possible.absent = true;
      possible.late_absence = now + kLateness;
    }
  }
  if (!outcome.ok()) return;
  possible.contents.clear();
  possible.absent = !after || possible.late_absence > now;
  if (after) possible.contents.push_back(std::move(*after));
  for (const auto& [content, until] : possible.late_contents)
    if (until > now) possible.contents.push_back(content);
}

Task<Status> store_one(Env& env, FileClient client, ExpectedFiles& expected) {
  std::string name = name_of(env.random());
  ByteVector content = make_content(env.random());
  node::MemorySource source(content);
  node::StoreOptions options;
  options.send.slow_after = milliseconds(500);
  options.send.put_timeout = seconds(3);
  options.send.sync_timeout = seconds(5);
  if (env.random().chance(0.3)) options.send.probe_from = 0;
  auto stored = co_await client.storer.store(name, source, options);
  expected.substituted += client.storer.stats().substituted;
  Status outcome;
  if (!stored.ok()) outcome = stored.error();
  ++(outcome.ok() ? expected.stored : expected.stores_failed);
  note(env.now(), expected, name, outcome, std::move(content));
  co_return outcome;
}

// Overwrites a part of a file whose content is certain.
Task<Status> write_into(Env& env, FileClient client, ExpectedFiles& expected) {
  std::string name = name_of(env.random());
  PossibleContent& possible = expected.names[name];
  if (possible.absent || possible.contents.size() != 1) co_return Status();
  ByteVector after = possible.contents[0], fresh = make_content(env.random());
  std::uint64_t offset = env.random().below(after.size() + 1000);
  if (env.random().chance(0.3)) offset = after.size();
  after.resize(std::max<std::size_t>(after.size(), offset + fresh.size()));
  if (fresh.empty()) after.resize(std::max<std::size_t>(possible.contents[0].size(), offset));
  std::copy(fresh.begin(), fresh.end(), after.begin() + static_cast<std::ptrdiff_t>(offset));
  node::MemorySource source(fresh);
  node::StoreOptions options;
  if (env.random().chance(0.3)) options.send.probe_from = 0;
  auto written = co_await client.storer.write(name, offset, source, options);
  Status outcome;
  if (!written.ok()) outcome = written.error();
  note(env.now(), expected, name, outcome, std::move(after));
  co_return outcome;
}

// Stores the contents of two files one after another under a third name, by reference.
Task<Status> join_two(Env& env, FileClient client, ExpectedFiles& expected) {
  const std::string name = name_of(env.random());
  std::vector<node::SourceRange> ranges(2);
  ByteVector joined;
  for (node::SourceRange& range : ranges) {
    range.path = name_of(env.random());
    const PossibleContent& possible = expected.names[range.path];
    if (possible.absent || possible.contents.size() != 1) co_return Status();
    auto file = co_await client.files.open(range.path, seconds(5));
    if (!file.ok()) co_return file.error();
    range.version = file->inode.version;
    range.length = file->inode.size;
    joined.insert(joined.end(), possible.contents[0].begin(), possible.contents[0].end());
  }
  // Files must not grow without limit.
  if (joined.size() > kJoinedMax) co_return Status();
  node::StoreOptions options;
  auto stored = co_await client.storer.join(name, std::move(ranges), std::move(options));
  Status outcome;
  if (!stored.ok()) outcome = stored.error();
  note(env.now(), expected, name, outcome, std::move(joined));
  co_return outcome;
}

Task<Status> remove_one(Env& env, FileClient client, ExpectedFiles& expected) {
  std::string name = name_of(env.random());
  node::RemoteNamespace names(env, client.files);
  const Status outcome = co_await names.remove(name, node::RemoveWhat::file, seconds(5));
  if (outcome.is(Code::not_found)) co_return Status();
  note(env.now(), expected, name, outcome, std::nullopt);
  co_return outcome;
}

Task<Status> fetch_one(Env& env, World* world, FileClient client, ExpectedFiles& expected, std::string name) {
  // A copy: no other operation changes these names in the meantime.
  PossibleContent possible = expected.names[name];
  node::MemorySink sink;
  node::FetchOptions options;
  bool range = env.random().chance(0.4);
  if (range) {
    options.offset = env.random().below(100'000);
    options.length = env.random().below(200'000);
  }
  options.read.get_timeout = seconds(3);
  auto fetched = co_await client.fetcher.fetch(name, sink, options);
  if (fetched.is(Code::not_found) && possible.absent) co_return Status();
  if (!fetched.ok()) {
    ++expected.fetches_failed;
    if (fetched.is(Code::not_found)) world->violation(FailureKind::safety, "a stored file was not found: " + name);
    if (fetched.is(Code::damaged)) world->violation(FailureKind::safety, fetched.error().to_string() + ": " + name);
    co_return fetched.error();
  }
  ++expected.fetched;
  ByteVector content = sink.take();
  bool right = false;
  for (const ByteVector& each : possible.contents) {
    std::uint64_t begin = std::min<std::uint64_t>(options.offset, each.size());
    std::uint64_t length = std::min<std::uint64_t>(options.length, each.size() - begin);
    right = right || equal(ByteView(each).subspan(begin, length), content);
  }
  if (!right) world->violation(FailureKind::safety, "a fetch returned wrong bytes: " + name);
  co_return Status();
}

}  // namespace

Task<void> run_file_workload(Env& env, FileClient client, World* world, ExpectedFiles* expected) {
  while (true) {
    Status done;
    switch (env.random().below(9)) {
      case 0:
      case 1:
      case 2:
        done = co_await store_one(env, client, *expected);
        break;
      case 3:
        done = co_await write_into(env, client, *expected);
        break;
      case 4:
        done = co_await remove_one(env, client, *expected);
        break;
      case 5:
        done = co_await join_two(env, client, *expected);
        break;
      default:
        done = co_await fetch_one(env, world, client, *expected, name_of(env.random()));
    }
    if (done.is(Code::cancelled)) break;
    Status slept = co_await sleep_for(env, milliseconds(env.random().below(200)));
    if (!slept.ok()) break;
  }
}

Task<void> fetch_all_files(Env& env, FileClient client, World* world, ExpectedFiles* expected) {
  Status outcome;
  for (std::size_t i = 0; i < kNames && outcome.ok(); ++i) {
    std::string name = "/f" + std::to_string(i);
    // A node may still be starting; durable data is available again within this time.
    Instant give_up = env.now() + seconds(30);
    do {
      outcome = co_await fetch_one(env, world, client, *expected, name);
      Status slept = co_await sleep_for(env, milliseconds(10));
      if (!slept.ok()) break;
    } while (!outcome.ok() && env.now() < give_up);
    if (!outcome.ok()) outcome = Error(Code::failed, name + " is lost: " + outcome.error().to_string());
  }
  expected->all_fetched.emplace(std::move(outcome));
}

}  // namespace vnetfs::sim
