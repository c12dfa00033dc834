// Limits the locks, or the open files, that the sessions of one access key acquire through this member. They may also
// be released through other members, or with their session: so the counts are compared with the records before a
// request is refused.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <tuple>

#include "base/env.h"
#include "node/model/schema/session.h"

namespace vnetfs::node {

class KeyLimit {
 public:
  static constexpr std::size_t kDefaultMax = 65'536;

  // Returns from the records how many the session has on the file.
  using ReadCount = std::function<Task<Result<std::size_t>>(Id file, Id session, Duration timeout)>;
  // `what` is counted, for errors: "locks".
  KeyLimit(std::string what, std::size_t max, ReadCount read)
      : what_(std::move(what)), max_(max), read_(std::move(read)) {}

  // Call it before a change that raises the session's count on the file. `too_large` if its key would have too many.
  Task<Status> raise(Id file, Id session, std::size_t count, Duration timeout);
  // Call it after each change of the count.
  void set(const Id& file, const Id& session, std::size_t count);

 private:
  using Entry = std::tuple<KeyTag, Id, Id>;  // with file and session
  struct OfKey {
    std::size_t total = 0;
    Entry compared;  // last
  };
  bool fits(const Entry& entry, std::size_t count) const;
  Task<Status> compare(Entry entry, Duration timeout);
  // The next one in turn: of a key that has some, or of any key.
  Entry next_of(KeyTag key);
  Entry next_of_all();

  const std::string what_;
  const std::size_t max_;
  const ReadCount read_;
  std::map<Entry, std::size_t> counts_;  // never 0
  std::map<KeyTag, OfKey> keys_;         // those that have entries
  Entry compared_;                       // last, of any key
};

}  // namespace vnetfs::node
