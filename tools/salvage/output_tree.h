// The local directory that receives the salvaged files. Paths are those of the report.
#pragma once

#include <string>
#include <vector>

#include "node/model/schema/inode.h"
#include "tools/remote/local_io.h"
#include "tools/salvage/content_sink.h"
#include "tools/salvage/report.h"

namespace vnetfs::salvage {

class LocalContent final : public ContentSink {
 public:
  // The arguments must outlive it.
  LocalContent(Env& env, const remote::Descriptor& file) : env_(env), file_(file) {}

  Task<Status> write_small(ByteView bytes) override { co_return remote::write_all_at(file_, 0, bytes); }
  Task<Status> write_chunk(const Extents& extents, const ChunkContent& content) override;
  Status write_patches(const node::Patches& patches) override;

 private:
  Env& env_;
  const remote::Descriptor& file_;
};

// All calls block. Nothing is ever replaced, and only directories that it has created are entered: a symbolic link that
// was salvaged cannot lead a later file elsewhere.
class OutputTree {
 public:
  // `top` must be an empty directory. The references must outlive it. `privileged`: it creates devices, and keeps
  // the set-user-ID and set-group-ID bits of files.
  OutputTree(std::string top, ScratchSpace& scratch, Report& report, bool privileged)
      : top_(std::move(top)), report_(report), privileged_(privileged), directories_(scratch) {}

  // Its attributes, if they are known, are set by finish().
  Status make_directory(const std::string& path, std::optional<node::Attributes> attributes);
  // A file that is expected to be partial needs no directory.
  Result<remote::Descriptor> create_file(const std::string& path, State expected) const;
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
  const bool privileged_;
  ScratchMap directories_;  // local paths and attributes, the latest first
  std::uint64_t directory_count_ = 0;
};

}  // namespace vnetfs::salvage
