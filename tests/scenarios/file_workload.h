// A client that stores, modifies, removes and fetches files under a few names, completely and in ranges, and tracks
// which contents each name may have.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/client/remote/remote_metadata_client.h"
#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/storer.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

// The possible contents of a name: several while the order of some operations is unknown.
struct PossibleContent {
  std::vector<ByteVector> contents;
  bool absent = true;  // the file may be absent
  // Later effects: a request whose answer was lost may still be executed.
  std::vector<std::pair<ByteVector, Instant>> late_contents;
  Instant late_absence{};
};
// Lives outside the world: what was acknowledged to this client. No other client changes these names.
struct ExpectedFiles {
  std::map<std::string, PossibleContent> names;
  std::uint64_t stored = 0, stores_failed = 0, fetched = 0, fetches_failed = 0, unknown = 0;
  std::uint64_t substituted = 0;      // copies stored on nodes that are not owners
  std::optional<Status> all_fetched;  // by fetch_all_files()
};

// The interfaces that any kind of client offers.
struct FileClient {
  node::RemoteMetadataClient& files;
  node::Storer& storer;
  node::Fetcher& fetcher;
};

// Runs until it is cancelled.
Task<void> run_file_workload(Env& env, FileClient client, World* world, ExpectedFiles* expected);
// Checks that every acknowledged file can be fetched and is complete.
Task<void> fetch_all_files(Env& env, FileClient client, World* world, ExpectedFiles* expected);

}  // namespace vnetfs::sim
