// Lists a bucket with awkward keys in pages of all sizes, while other keys come and go and nodes fail. A key that
// exists all the time is listed exactly once, and in order. Directories may be split over all nodes.
#include <algorithm>
#include <array>
#include <set>

#include "node/gateway/objects/object_path.h"
#include "tests/scenarios/s3_bucket.h"

namespace vnetfs::sim {

namespace {

using KeySet = std::set<std::string>;
constexpr std::array kSlashOrNone = {"/", ""};

struct ListedBucket {
  Run& run;
  Dice dice;
  KeySet stable, changing;
  std::size_t escaped_left = 0;  // how many more keys may need an escaped name
  bool versioned = false, done = false;

  std::string random_key() {
    static const std::vector<std::string> kPieces = {"a", "b", "0", "-", "/", "/", "/a/", ".", ".vortex-keys"};
    std::string key = kPieces[dice.below(3)];
    for (std::size_t length = dice.below(7); length > 0; --length) key += kPieces[dice.below(kPieces.size())];
    return key;
  }
  bool needs_escape(const std::string& key) const {
    const std::string directories = gateway::natural_directories(key);
    if (directories != key && !node::is_natural(key.substr(directories.size()))) return true;
    if (directories == key && versioned) return true;
    auto collides = [&key](const std::string& other) {
      return other.starts_with(key + "/") || key.starts_with(other + "/");
    };
    return key.find(node::kEscapedDirectory) != key.npos || std::ranges::any_of(stable, collides) ||
           std::ranges::any_of(changing, collides);
  }
  void add(KeySet& keys, const std::string& key) {
    if (needs_escape(key) && escaped_left == 0) return;
    escaped_left -= needs_escape(key);
    keys.insert(key);
  }
};

struct KeyQuery {
  std::string prefix, delimiter;
  std::uint64_t max = 0;

  // What S3 lists of these keys.
  KeySet of(const KeySet& keys) const {
    KeySet listed;
    for (const std::string& key : keys) {
      if (!key.starts_with(prefix)) continue;
      const std::size_t at = delimiter.empty() ? std::string::npos : key.find(delimiter, prefix.size());
      listed.insert(at == std::string::npos ? key : key.substr(0, at + 1));
    }
    return listed;
  }
};

std::vector<std::string> texts_after(const std::string& xml, const std::string& tags) {
  std::vector<std::string> texts;
  for (std::size_t at = xml.find(tags); at != std::string::npos; at = xml.find(tags, at)) {
    at += tags.size();
    texts.push_back(xml.substr(at, xml.find('<', at) - at));
  }
  return texts;
}

// Repeats a request until it has an answer.
Task<Result<std::string>> ask_again(Env& env, S3Client& s3, std::string method, std::string target, std::string body) {
  while (true) {
    auto answer = co_await s3.ask(method, target, body);
    if (!answer.is(Code::outcome_unknown)) co_return answer;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(200)));
  }
}

Task<void> change_keys(Env& env, S3Client& s3, ListedBucket& bucket) {
  const std::vector<std::string> keys(bucket.changing.begin(), bucket.changing.end());
  for (Status slept; slept.ok() && !bucket.done; slept = co_await sleep_for(env, milliseconds(20))) {
    const std::string method = bucket.dice.one_in(2) ? "PUT" : "DELETE";
    (void)(co_await s3.ask(method, "/" + keys[bucket.dice.below(keys.size())], "")).ok();
  }
}

Task<Status> check_listing(Env& env, S3Client& s3, const ListedBucket& bucket, KeyQuery query, bool versions) {
  const std::string target = std::string(versions ? "?versions&" : "?") + "prefix=" + query.prefix +
                             "&delimiter=" + query.delimiter + "&max-keys=" + std::to_string(query.max);
  const KeySet must = query.of(bucket.stable), may = query.of(bucket.changing);
  std::vector<std::string> listed;
  for (std::string marker;;) {
    CO_ASSIGN_OR_RETURN(const std::string xml, co_await ask_again(env, s3, "GET", target + marker, ""));
    std::vector<std::string> page;
    std::ranges::merge(texts_after(xml, "<Key>"), texts_after(xml, "<CommonPrefixes><Prefix>"),
                       std::back_inserter(page));
    if (page.size() > query.max) co_return features::violation(target + marker + " returns too many keys");
    listed.insert(listed.end(), page.begin(), page.end());
    if (texts_after(xml, "<IsTruncated>").at(0) == "false") break;
    if (versions) {
      marker = "&key-marker=" + texts_after(xml, "<NextKeyMarker>").at(0) +
               "&version-id-marker=" + texts_after(xml, "<NextVersionIdMarker>").at(0);
    } else {
      marker = "&marker=" + (query.delimiter.empty() ? page.back() : texts_after(xml, "<NextMarker>").at(0));
    }
  }
  if (!std::ranges::is_sorted(listed)) co_return features::violation(target + " is out of order");
  for (const std::string& key : listed)
    if (!must.contains(key) && !may.contains(key)) co_return features::violation(target + " has " + key);
  for (const std::string& key : must) {
    const bool is_prefix = !query.delimiter.empty() && key.find(query.delimiter, query.prefix.size()) != key.npos;
    const auto count = std::ranges::count(listed, key);
    if (count < (versions && !is_prefix ? 2 : 1) || (count > 1 && (!versions || is_prefix)))
      co_return features::violation(target + " has " + key + " " + std::to_string(count) + " times");
  }
  co_return Status();
}

Task<Status> check_listings(ListedBucket& bucket, Env& env, S3Client& s3, int rounds) {
  const std::vector<std::string> delimiters = {"", "", "/", "/", "-"};
  for (int round = 0; round < rounds; ++round) {
    KeyQuery query;
    if (bucket.dice.one_in(2)) query.prefix = bucket.random_key().substr(0, bucket.dice.between(1, 4));
    query.delimiter = delimiters[bucket.dice.below(delimiters.size())];
    query.max = bucket.dice.one_in(4) ? 1000 : bucket.dice.between(2, 40);
    const bool versions = bucket.versioned && bucket.dice.one_in(2);
    CO_RETURN_IF_ERROR(co_await check_listing(env, s3, bucket, std::move(query), versions));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(200)));
  }
  co_return Status();
}

std::uint64_t irregular_listings(World& world) {
  std::uint64_t count = 0;
  for (std::size_t number = 1; number <= ClusterPlan().nodes; ++number)
    if (is_ready(world, number))
      count += world.machine(number).env().metrics().counter("vortex_listings_irregular_total", "").value();
  return count;
}

// Otherwise the scenario would only test how the gateway reads directories. Nodes may refuse requests at random.
Task<Status> check_leaders_list(ListedBucket& bucket, Env& env, S3Client& s3, std::string delimiter) {
  const KeyQuery all{.delimiter = std::move(delimiter), .max = 1000};
  for (int tries = 0; tries < 200; ++tries) {
    const std::uint64_t before = irregular_listings(bucket.run.world());
    CO_RETURN_IF_ERROR(co_await check_listing(env, s3, bucket, all, false));
    if (irregular_listings(bucket.run.world()) == before) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(200)));
  }
  co_return features::violation("the leaders do not list a bucket with ordinary keys by themselves");
}

Task<Status> fill_and_list(ListedBucket& bucket, Env& env, S3Client& s3) {
  if (bucket.versioned) CO_RETURN_IF_ERROR(co_await s3.enable_versions("/bucket"));
  const bool ordinary = bucket.escaped_left == 0;
  while (bucket.stable.size() < 80) bucket.add(bucket.stable, bucket.random_key());
  // They never make a stable key give its name to a directory, which a listing may miss.
  while (bucket.changing.size() < 20) {
    const std::string& beside = *std::next(bucket.stable.begin(), bucket.dice.below(bucket.stable.size()));
    bucket.add(bucket.changing, beside + "1" + bucket.random_key() + "1");
  }
  for (const std::string& key : bucket.stable) {
    // Without content, such a key is a directory, which has no versions.
    const std::string content = key.ends_with('/') && !bucket.versioned ? "" : "content";
    for (int version = 0; version <= bucket.versioned; ++version)
      CO_RETURN_IF_ERROR(co_await ask_again(env, s3, "PUT", "/" + key, content));
  }
  for (const char* delimiter : kSlashOrNone)
    if (ordinary) CO_RETURN_IF_ERROR(co_await check_leaders_list(bucket, env, s3, delimiter));
  CO_RETURN_IF_ERROR(co_await check_listings(bucket, env, s3, 20));
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  faults.disk_full = faults.wall_jump = faults.bad_network = 0;
  bucket.run.inject_faults(faults);
  TaskGroup changes(env.loop());
  changes.spawn(change_keys(env, s3, bucket));
  const Status checked = co_await check_listings(bucket, env, s3, 40);
  bucket.run.stop_faults();
  bucket.done = true;
  co_await changes.join();
  co_return checked;
}

void s3_listings(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0.25;
  ListedBucket bucket{run, run.make_world(options).dice("keys")};
  bucket.versioned = bucket.dice.one_in(2);
  constexpr std::array<std::size_t, 4> kEscapedKeys = {0, 0, 3, 100};
  bucket.escaped_left = kEscapedKeys[bucket.dice.below(kEscapedKeys.size())];
  ClusterPlan plan;
  if (bucket.dice.one_in(2)) plan.part_entries = 4;
  run_in_bucket(run, std::bind_front(fill_and_list, std::ref(bucket)), nullptr, plan);
}

const Registration s3_listings_registration("s3-listings", "listings of a bucket are complete and in order",
                                            s3_listings);

}  // namespace

}  // namespace vnetfs::sim
