// Reads what a command depends on, and pages of records. dht/tables/table_cursor.h describes ready() and fetch().
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "dht/partition/partition.h"

namespace vnetfs::dht {

// The partition and the command must outlive it. The result holds only if no command is applied meanwhile.
class PriorReader {
 public:
  enum class Source {
    any,
    blocks,  // not the results of recent look-ups, which do not show that the records can be read again
  };
  PriorReader(const Partition& state, const Command& command, Source source = Source::any);

  bool ready();
  Task<Status> fetch(Env& env);
  Prior take() { return std::move(prior_); }

 private:
  struct Found {
    PackedRecordPtr record;
    TableList tables;  // if its value is in a file
  };
  std::optional<Found> look_up(const Key& key);
  bool check_record(const Condition& condition);
  bool check_range(const Condition& condition);
  bool find_replaced(const Key& key);
  bool read_histories();
  void need_value(PackedRecordPtr& record, const TableList& tables);
  void violated(PackedRecordPtr found, const TableList& tables);

  const Partition& state_;
  const Source source_;
  std::span<const Condition> conditions_;
  std::span<const Write> writes_;
  std::span<const Key> purged_;  // whose histories are not complete yet
  std::uint32_t checked_ = 0;    // conditions
  // The records of the conditions. Most writes replace these, in the same order.
  std::vector<std::optional<PackedRecordPtr>> known_;
  std::size_t next_known_ = 0;
  Prior prior_;
  bool derived_ = false;
  PackedRecordPtr* unloaded_ = nullptr;  // in `prior_`; its value is needed
  TableList unloaded_in_;
  std::unique_ptr<RecordCursor> cursor_;
  std::optional<RecordLookup> lookup_;
};

Task<Result<Prior>> read_prior(Env& env, const Partition& state, const Command& command);

struct ScanResult {
  std::vector<PackedRecordPtr> records;  // with their values
  ByteVector next;                       // the name to continue from
  std::vector<TransactionId> writers;    // see ReadResult
};

// Reads the records as they are when it is created, and does not need the partition afterwards.
class PageReader {
 public:
  // `position`: that of an epoch, or kPresent.
  PageReader(const Partition& state, const Id& partition_key, const ByteVector& from, const ByteVector& end,
             ScanLimits limits, Version position = kPresent);

  bool ready();
  Task<Status> fetch(Env& env);
  ScanResult take() { return std::move(page_); }

 private:
  const ScanLimits limits_;
  std::unique_ptr<RecordCursor> cursor_;  // null when the page is complete
  ScanResult page_;
  std::size_t bytes_ = 0;  // of the records in a response
};

}  // namespace vnetfs::dht
