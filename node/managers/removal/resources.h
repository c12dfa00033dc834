// The machines and disks of a set of nodes, and whether they suffice for the data of the cluster.
#pragma once

#include <map>
#include <set>
#include <string>

#include "net/messages/removal.h"

namespace vnetfs::node {

class Resources {
 public:
  // The share of the capacity that chunks can fill.
  static constexpr std::uint64_t kUsablePercent = 95;

  void add(const net::Member& node);
  std::size_t machines() const { return machines_.size(); }
  std::size_t disks() const;

  // The following return what is lacking, or an empty text.

  // Each copy needs a disk of its own, and a machine of its own as far as the cluster had these `before`.
  std::string lack_for_copies(std::size_t copies, const Resources& before) const;
  std::string lack_of_space(const net::CheckRemovalResponse& data) const;
  // Each replica needs a disk of its own, and of several machines none may have a majority.
  std::string lack_for_replicas(std::size_t replicas) const;

 private:
  struct Machine {
    std::set<std::uint64_t> disks;
    std::uint64_t capacity = 0;
  };
  std::map<std::uint64_t, Machine> machines_;
};

// "1 disk", "2 disks".
std::string number_of(std::uint64_t count, const std::string& what);
// Rounded down to a whole unit: "3MiB".
std::string rounded_size(std::uint64_t bytes);

}  // namespace vnetfs::node
