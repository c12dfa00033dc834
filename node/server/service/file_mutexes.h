// Lets the changes of a file wait for each other on this member. Changes of other files do not wait.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "base/decrease.h"
#include "base/id.h"
#include "base/semaphore.h"

namespace vnetfs::node {

class FileMutexes {
  struct File {
    explicit File(Loop& loop) : mutex(loop, 1) {}
    Semaphore mutex;
    std::size_t users = 0;
  };

 public:
  using Name = std::pair<Id, std::string>;  // a directory and a name in it
  explicit FileMutexes(Loop& loop) : loop_(loop) {}

  // A change of the file, at work or waiting. Only files with changes take up memory, so the limits of requests apply.
  class User {
   public:
    User(FileMutexes& mutexes, const Name& name)
        : mutexes_(mutexes), file_(mutexes.files_.try_emplace(name, mutexes.loop_).first) {
      ++file_->second.users;
    }
    ~User() {
      if (decrease(file_->second.users) == 0) mutexes_.files_.erase(file_);
    }
    User(const User&) = delete;
    User& operator=(const User&) = delete;
    // Has a single permit, which must be released before this object is destroyed.
    Semaphore& mutex() { return file_->second.mutex; }

   private:
    FileMutexes& mutexes_;
    const std::map<Name, File>::iterator file_;
  };

 private:
  Loop& loop_;
  std::map<Name, File> files_;
};

}  // namespace vnetfs::node
