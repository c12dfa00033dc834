// A program of `all-features` that keeps a file open in a mount, whatever other clients do to the file and its names.
// Once fsync() has succeeded, all its writes must be stored, also if the file is in the trash.
#pragma once

#include "tests/scenarios/features_checker.h"
#include "tests/scenarios/features_mount.h"
#include "tests/sim/dice.h"

namespace vnetfs::sim::features {

class FileProgram {
 public:
  // The arguments must outlive it.
  FileProgram(Env& env, Checker& checker, MountActor& actor) : env_(env), checker_(checker), actor_(actor) {}
  MountActor& actor() { return actor_; }
  bool is_open() const { return descriptor_ != nullptr; }

  // Creates the file if it does not exist. Does nothing for a symbolic link, and for a file that is open already.
  // `keep`: has the cluster keep the file now, as it does for one that is open for some seconds.
  Task<Status> open(std::string path, bool keep);
  // These do nothing unless a file is open. After an error that the guarantees permit, the file is closed.
  Task<Status> write(Dice& dice, std::string bytes);
  Task<Status> read();
  Task<Status> sync();
  Task<Status> close();

 private:
  File& modelled() { return checker_.model().files[number_]; }
  std::string describe(const std::string& action) const;
  // Waits until the mount must have noticed what other clients have written.
  Task<Status> catch_up();
  Task<Status> close_after(std::string what, Error error);
  void release();

  Env& env_;
  Checker& checker_;
  MountActor& actor_;
  SimulatedMount::Descriptor descriptor_;
  std::string path_;  // when it was opened
  FileNumber number_ = 0;
  File opened_;                  // the state of the model at that time
  std::string content_;          // with all writes of this program
  std::size_t first_write_ = 0;  // the number of the request that began the buffered writes
  bool kept_ = false;
};

}  // namespace vnetfs::sim::features
