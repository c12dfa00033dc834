// What the scenario `recovery` knows about its cluster, and expects of it.
#pragma once

#include <cstdio>
#include <map>
#include <set>
#include <string>

#include "net/messages/recovery.h"
#include "tests/scenarios/full_node.h"

namespace vnetfs::sim::disaster {

inline constexpr std::size_t kNodes = 5, kDirectories = 5, kReplicas = 3, kSnapshotFiles = 6;
inline constexpr std::uint32_t kPartitions = 8;
// Multiples of this seed store many files, which takes longer.
inline constexpr std::uint64_t kBulkEvery = 11;
// More than can fail, so that no chunk is lost.
inline constexpr std::uint8_t kChunkCopies = 4;
inline constexpr Duration kRequest = seconds(10), kStep = seconds(90), kPause = milliseconds(400);

enum class Fate { destroyed, restarted, suspended };

struct StoredFile {
  std::string content;
  std::set<std::uint32_t> partitions;  // of its directories
  bool late = false;                   // stored while one of the survivors was cut off
  bool moved = false;                  // away at that time: it returns if that is lost
};

// Lives outside the world.
struct State {
  ClusterPlan plan;  // its contacts are the nodes that clients use
  node::AccessKeyText key, reader;
  std::map<NodeId, std::size_t> machines;
  std::map<std::uint32_t, std::set<std::size_t>> replicas;  // machines by partition, before the failure
  std::map<std::string, std::uint32_t> directories;         // with their partitions
  std::map<std::string, StoredFile> files;
  std::set<std::size_t> failed;
  net::ReportRecoveryResponse forecast;
  std::set<std::uint32_t> recovered, emptied;
  bool lossless = false;                          // every recovered partition has a survivor that is up to date
  std::string snapshot_of;                        // a directory that keeps its majority; empty if there is none
  std::map<std::string, ChunkId> snapshot_files;  // by their former paths, which are their contents, too
  std::size_t clients_done = 0;                   // in the background
  std::string trouble;                            // of a client in the background
};

inline std::string chunks_directory(std::size_t number) {
  return "/d" + std::to_string(number % kDirectories) + "/chunks";
}

inline void expect_later(State& state, const std::string& directory, const std::string& name, StoredFile file) {
  file.partitions = {state.directories.at(directory), state.directories.at(directory.substr(0, 3))};
  state.files[directory + name] = std::move(file);
}

// Files and names that are lost leave references and inodes behind.
inline bool only_wastes_space(const std::string& finding) {
  unsigned names = 0, links = 0;
  if (std::sscanf(finding.c_str(), "file %*s has %u names, but a link count of %u", &names, &links) == 2)
    return names < links;
  return finding.ends_with("by a removed file") || finding.ends_with("has no names, and no client has it open");
}

inline net::RecoverPartitionsRequest request_for(const std::set<std::uint32_t>& partitions) {
  net::RecoverPartitionsRequest request;
  for (std::uint32_t partition : partitions) request.partitions.emplace_back().partition = partition;
  return request;
}

}  // namespace vnetfs::sim::disaster
