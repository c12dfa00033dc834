// Writes a table, and appends its large values to value files.
#pragma once

#include <memory>
#include <vector>

#include "dht/tables/table_encoder.h"

namespace vnetfs::dht {

// After an error nothing but abandon() may follow. Files of a table that was not finished count as unused.
class TableWriter {
 public:
  // `files` must outlive it.
  explicit TableWriter(ReplicaFiles& files);

  // In the order of a data block. A location must be in a value file that stays until finish() has returned.
  void add(const RecordVersion& record);
  bool must_write() const { return pending_.records().size() >= kWriteStepBytes; }
  Task<Status> write() { return write(false); }
  // Null if no record was added. The content of the files is durable, their names only when the directory was synced.
  Task<Result<TablePtr>> finish();
  // Frees the space of the values that were appended to a file that other tables use.
  Task<void> abandon();

 private:
  struct Output {
    DataFilePtr file;
    std::shared_ptr<File> handle;  // open until it is synced
    std::uint64_t size = 0;
  };
  Task<Status> write(bool last);
  Task<Status> append(Output& to, ByteVector& bytes);
  Task<Status> sync(Output& output);

  ReplicaFiles& files_;
  Output table_;
  std::vector<Output> values_;  // the last one is being written
  TableEncoder encoder_;
  TableInfo info_;
  BlockBuilder pending_;  // not encoded yet
  bool has_large_ = false, empty_ = true;
};

}  // namespace vnetfs::dht
