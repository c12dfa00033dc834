// The local directory that receives the salvaged files. Paths are those of the report.
#pragma once

#include <string>
#include <vector>

#include "node/model/schema/inode.h"
#include "tools/remote/local_io.h"
#include "tools/salvage/report.h"

namespace vnetfs::salvage {

// All calls block. Nothing is ever replaced, and only directories that it has created are entered: a symbolic link that
// was salvaged cannot lead a later file elsewhere.
class OutputTree {
 public:
  // `top` must be an empty directory. `report` must outlive it.
  OutputTree(std::string top, Report& report) : top_(std::move(top)), report_(report) {}

  // Its attributes, if they are known, are set by finish().
  Status make_directory(const std::string& path, std::optional<node::Attributes> attributes);
  Result<remote::Descriptor> create_file(const std::string& path) const;
  // Completes a created file. A partial one moves below `partial`, and a lost one is removed.
  Status finish_file(const std::string& path, const remote::Descriptor& file, const node::Inode& inode, State state);
  // A symbolic link or a special file.
  Status make_other(const std::string& path, const node::Inode& inode);
  // Another name for a finished file.
  Status link(const std::string& existing, const std::string& path, State state);
  void finish();

 private:
  std::string local(const std::string& path, State state = State::whole) const;
  void set_attributes(const std::string& local_path, const node::Attributes& attributes);

  const std::string top_;
  Report& report_;
  std::vector<std::pair<std::string, node::Attributes>> directories_;  // parents first
};

}  // namespace vnetfs::salvage
