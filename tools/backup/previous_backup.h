// What an incremental backup starts from: the entries of the one before, and the paths that have changed since.
#pragma once

#include "node/client/remote/changed_paths.h"
#include "tools/backup/entry_reader.h"
#include "tools/backup/writer.h"
#include "tools/remote/remote.h"

namespace vnetfs::backup {

class PreviousBackup {
 public:
  // Gives the summary the cursor of the tree at `read_at`. Returns null if the whole tree must be listed.
  static Task<Result<std::unique_ptr<PreviousBackup>>> find(remote::Remote& from, const Repository& repository,
                                                            std::string read_at, bool full, Summary& next);

  PreviousBackup(Env& env, const Repository& repository, Summary summary)
      : env_(env), summary_(std::move(summary)), reader_(repository, summary_) {}

  const node::ChangedPaths& changed() const { return changed_; }
  // Has the directory with this path in the cluster read again, if it is in the tree.
  void revisit(const std::string& directory);

  // first() and take() require that this is true, or that fill() has succeeded.
  bool filled() const { return next_ < entries_.size() || ended_; }
  Task<Status> fill();
  bool is_unreadable() const { return unreadable_; }
  // Null after the last entry.
  const EncodedEntry* first() const { return next_ < entries_.size() ? &entries_[next_] : nullptr; }
  EncodedEntry take() { return std::move(entries_[next_++]); }

 private:
  // Returns the cursor behind them.
  Task<Result<std::string>> read_changes(remote::Remote& from, std::string read_at);

  Env& env_;
  const Summary summary_;
  EntryReader reader_;
  std::string top_;
  node::ChangedPaths changed_;
  std::vector<EncodedEntry> entries_;
  std::size_t next_ = 0;
  bool ended_ = false, unreadable_ = false;
};

// Makes the next backup list the whole tree, and look for all its objects. Blocks.
Status forget_cursor(const Repository& repository, const Id& salt);

}  // namespace vnetfs::backup
