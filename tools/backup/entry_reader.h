// Reads the entries of a backup in order, a few pages at a time.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "tools/backup/repository.h"

namespace vnetfs::backup {

// All calls block.
class EntryReader {
 public:
  // The arguments must outlive it.
  EntryReader(const Repository& repository, const Summary& summary) : repository_(repository), summary_(summary) {}
  EntryReader(const EntryReader&) = delete;
  EntryReader& operator=(const EntryReader&) = delete;

  const Summary& summary() const { return summary_; }

  struct Found {
    std::string path;  // below the top directory: "" for that one, otherwise "/a/b"
    Entry entry;
  };
  // Nothing after the last entry.
  Result<std::optional<Found>> next();
  // The bytes of that entry, until the next call.
  ByteView encoded() const { return encoded_; }

 private:
  void read_ahead();

  const Repository& repository_;
  const Summary& summary_;
  std::size_t pages_read_ = 0;
  std::vector<Result<ByteVector>> ahead_;  // the next pages, the first one last
  ByteVector page_;
  Decoder rest_{ByteView()};  // of page_
  ByteView encoded_;
  EntryOrder order_;
};

// Calls `visit` for each object that the content of the entry needs.
Status visit_objects(const Repository& repository, const Entry& entry,
                     const std::function<void(const ObjectKey&)>& visit);

// The path in the cluster of what is at `path` below the directory `top`.
std::string path_below(const std::string& top, const std::string& path);

}  // namespace vnetfs::backup
