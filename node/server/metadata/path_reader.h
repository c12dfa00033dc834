// Reads the steps of a path from the leader of a partition. Directories are near each other, so that one request is
// often enough for a path of any depth. Those in the root are in other partitions than their entries: their ids are
// remembered, and their own leaders confirm their names. Otherwise the root's leader would take part in every request.
// If such a directory is split, the leader of each part can confirm its name, too, so that reads scale with the parts.
// Also has leaders list objects (object_walk.h).
#pragma once

#include "base/lru_cache.h"
#include "dht/groups/host.h"
#include "dht/partition/partition.h"
#include "dht/records_client/partition_table.h"
#include "net/dispatcher.h"
#include "node/server/namespace/path_source.h"

namespace vnetfs::node {

class PathReader final : public PathSource {
 public:
  // The arguments must outlive it. Registers its message handlers, so the dispatcher must not be in use yet.
  PathReader(Env& env, net::Dispatcher& dispatcher, dht::groups::Host& host, net::Peers& peers,
             const dht::PartitionTable& table, dht::AddressOf address_of);

  Task<std::vector<PathStep>> read_path(Id directory, std::vector<std::string> names, const DirectoryParts& parts,
                                        Duration timeout) override;
  std::optional<CachedFile> read_cached(std::string_view path, bool content, const DirectoryParts& parts) override;
  Task<std::vector<ObjectPage>> walk_objects(std::vector<PartQuery> parts, Duration timeout) override;
  bool seems_to_exist(const dht::Key& key) override;

 private:
  // An empty response if the leader is not known or does not answer.
  Task<net::ReadPathResponse> ask_leader(net::ReadPathRequest request, Duration timeout);
  // The steps that this node can answer as the leader of the directory's partition.
  Task<Result<net::ReadPathResponse>> read(net::ReadPathRequest request);
  const dht::Partition* leads(const Id& directory);
  // The version of the header that is known to have this name in the root, or 0.
  dht::Version confirmed_version(const std::string& name, const Id& directory) const;

  // A name in the root, and the path below it.
  struct TopPath {
    std::string top;
    std::string_view below;
  };
  std::optional<CachedFile> read_in_whole(const TopPath& path, bool content);
  std::optional<CachedFile> read_in_part(const TopPath& path, bool content, const DirectoryParts& parts);
  // The version of the header of a part; 0 unless this node leads it.
  Task<dht::Version> led_part_version(Id partition_key);

  // The parts of one leader, and where their pages belong.
  struct LeaderWalk {
    std::optional<net::Target> leader;  // nothing: this node
    net::WalkObjectsRequest request;
    std::vector<ObjectPage*> pages;
  };
  Task<Status> ask_to_walk(LeaderWalk walk, Duration timeout);
  Task<Result<net::WalkObjectsResponse>> walk_here(LoopPayer payer, net::WalkObjectsRequest request);

  Env& env_;
  dht::groups::Host& host_;
  net::Peers& peers_;
  const dht::PartitionTable& table_;
  const dht::AddressOf address_of_;
  static constexpr std::size_t kTopDirectoriesMax = 4096;
  struct TopDirectory {
    Id directory;
    dht::Version version = 0;
  };
  // By their names in the root, with the versions of the entries; may be outdated.
  LruCache<std::string, TopDirectory> top_directories_{kTopDirectoriesMax};
  // A large header, as that of a bucket with documents, is in no cache, and any other one would have to be decoded. So
  // the leader remembers which version of it had the name.
  LruCache<std::string, TopDirectory> confirmed_headers_{kTopDirectoriesMax};  // by the names in the root
  // Moving or removing a directory changes the headers of all its parts. So if one had this version before the name was
  // confirmed, and still has it, the directory still has the name.
  struct ConfirmedPart {
    std::string name_in_root;
    dht::Version header = 0;
  };
  LruCache<Id, ConfirmedPart> confirmed_parts_{kTopDirectoriesMax};  // by their partition keys
};

}  // namespace vnetfs::node
