// Lets the changes of a file wait for each other on this member. Changes of other files do not wait.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "base/decrease.h"
#include "base/id.h"
#include "base/semaphore.h"

namespace vnetfs::node {

class FileTurns {
  struct File {
    explicit File(Loop& loop) : turn(loop, 1) {}
    Semaphore turn;
    std::size_t users = 0;
  };

 public:
  using Name = std::pair<Id, std::string>;  // a directory and a name in it
  explicit FileTurns(Loop& loop) : loop_(loop) {}

  // A change of the file, at work or waiting. Only files with changes take up memory, so the limits of requests apply.
  class User {
   public:
    User(FileTurns& turns, const Name& name) : turns_(turns), file_(turns.files_.try_emplace(name, turns.loop_).first) {
      ++file_->second.users;
    }
    ~User() {
      if (decrease(file_->second.users) == 0) turns_.files_.erase(file_);
    }
    User(const User&) = delete;
    User& operator=(const User&) = delete;
    // Has a single permit, which must be released before this object is destroyed.
    Semaphore& turn() { return file_->second.turn; }

   private:
    FileTurns& turns_;
    const std::map<Name, File>::iterator file_;
  };

 private:
  Loop& loop_;
  std::map<Name, File> files_;
};

}  // namespace vnetfs::node
