#include "tests/scenarios/whole_archive.h"

#include <iterator>

#include "base/hash.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kArchiveTimeout = seconds(15);

ByteVector archive_content(Random& random) {
  std::uint64_t limit = random.chance(0.3) ? 400'000 : 5'000;
  ByteVector content(static_cast<std::size_t>(random.below(limit)));
  random.fill(MutableBytes(content).first(content.size() / 2));
  return content;
}

Task<Status> archive_one(Env& env, FullClient& client, Archive& archive) {
  const std::string& directory = archive.directories[env.random().below(archive.directories.size())];
  std::string name = directory + "/f" + std::to_string(archive.next_name++);
  ByteVector content = archive_content(env.random());
  node::MemorySource source(content);
  node::StoreOptions options;
  options.change = client.names.change(kArchiveTimeout);
  options.record_timeout = kArchiveTimeout;
  auto stored = co_await client.storer.store(name, source, options);
  if (stored.ok()) {
    ++archive.stored;
    Archived& kept = archive.files[name];
    kept.content = sha256(content);
    kept.size = content.size();
    co_return Status();
  }
  ++archive.stores_failed;
  co_return stored.error();
}

Task<Status> fetch_archived(World* world, FullClient& client, Archive& archive, std::string name, Archived kept) {
  node::MemorySink sink;
  node::FetchOptions options;
  options.record_timeout = kArchiveTimeout;
  auto fetched = co_await client.fetcher.fetch(name, sink, options);
  if (!fetched.ok()) {
    ++archive.fetches_failed;
    if (fetched.is(Code::not_found))
      world->violation(FailureKind::safety, name + " was acknowledged and was not found");
    if (fetched.is(Code::damaged)) world->violation(FailureKind::safety, name + " is damaged");
    co_return fetched.error();
  }
  ++archive.fetched;
  ByteVector content = sink.take();
  if (content.size() != kept.size || sha256(content) != kept.content)
    world->violation(FailureKind::safety, name + " has wrong content");
  co_return Status();
}

// If the outcome of the change is unknown, so is the state of the file: it is not checked any more.
Task<Status> move_archived(Env& env, FullClient& client, Archive& archive, std::string name, Archived kept) {
  archive.files.erase(name);
  if (env.random().chance(0.5)) {
    std::string to = archive.directories.front() + "/r" + std::to_string(archive.next_name++);
    Status moved = co_await client.names.rename(name, to, true, kArchiveTimeout);
    if (moved.ok()) {
      archive.files[to] = kept;
      ++archive.renamed;
    }
    co_return moved;
  }
  Status removed = co_await client.names.remove(name, node::RemoveWhat::file, kArchiveTimeout);
  if (removed.ok()) ++archive.removed;
  co_return removed;
}

}  // namespace

Task<void> archive_client(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, Archive* archive) {
  FullClient end(env, plan, key);
  Status status = co_await end.session.connect(seconds(30));
  while (!status.is(Code::cancelled)) {
    if (archive->files.empty() || env.random().chance(0.5)) {
      status = co_await archive_one(env, end, *archive);
    } else {
      auto chosen = archive->files.begin();
      std::advance(chosen, static_cast<std::ptrdiff_t>(env.random().below(archive->files.size())));
      auto [name, kept] = *chosen;
      if (env.random().chance(0.8)) {
        status = co_await fetch_archived(world, end, *archive, name, kept);
      } else {
        status = co_await move_archived(env, end, *archive, name, kept);
      }
    }
    if (status.is(Code::cancelled)) break;
    status = co_await sleep_for(env, milliseconds(env.random().below(300)));
  }
  co_await end.session.stop();
}

Task<void> fetch_archive(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, Archive* archive,
                         std::optional<std::string>* first_error) {
  FullClient end(env, plan, key);
  std::string first;
  Status connected = co_await end.session.connect(seconds(60));
  if (!connected.ok()) first = "no node responds: " + connected.error().to_string();
  for (const auto& [name, kept] : archive->files) {
    Instant give_up = env.now() + seconds(60);
    Status fetched;
    do {
      fetched = co_await fetch_archived(world, end, *archive, name, kept);
      if (!fetched.ok()) (void)(co_await sleep_for(env, milliseconds(200))).ok();
    } while (!fetched.ok() && env.now() < give_up && !fetched.is(Code::cancelled));
    if (!fetched.ok() && first.empty()) first = name + ": " + fetched.error().to_string();
  }
  co_await end.session.stop();
  first_error->emplace(first);
}

}  // namespace vnetfs::sim
