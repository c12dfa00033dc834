#include "dht/tables/table_writer.h"

#include "wal/files.h"

namespace vnetfs::dht {

TableWriter::TableWriter(ReplicaFiles& files)
    : files_(files), table_{files.add(FileKind::table)}, encoder_(table_.file->number(), files.store()) {}

void TableWriter::add(const RecordVersion& record) {
  pending_.add(record);
  has_large_ = has_large_ || record.value.size() > kTableValueMax;
  empty_ = false;
}

Task<Status> TableWriter::write(bool last) {
  if (std::exchange(has_large_, false) && (values_.empty() || values_.back().size >= kValueFileBytes)) {
    if (!values_.empty()) CO_RETURN_IF_ERROR(co_await sync(values_.back()));
    const DataFilePtr file = files_.take_value_file();
    values_.push_back({.file = file, .size = file->size});
    encoder_.use_value_file(file->number(), file->size);
  }
  auto encode_pending = [this, last] {
    for (BlockCursor cursor(pending_.records()); !cursor.done(); cursor.next()) encoder_.add(cursor.get());
    if (last) info_ = encoder_.finish();
    return true;
  };
  co_await files_.store().env.pool().run(encode_pending);
  pending_.clear();
  if (!values_.empty()) CO_RETURN_IF_ERROR(co_await append(values_.back(), encoder_.value_bytes));
  co_return co_await append(table_, encoder_.table_bytes);
}

Task<Status> TableWriter::append(Output& to, ByteVector& bytes) {
  if (bytes.empty()) co_return Status();
  if (!to.handle) {
    CO_ASSIGN_OR_RETURN(to.handle, co_await to.file->open(to.size == 0));
  }
  const ByteView piece = bytes;
  const std::span<const ByteView> pieces(&piece, 1);
  CO_RETURN_IF_ERROR(co_await to.handle->write_at(to.size, pieces));
  files_.store().metrics.written_bytes.add(bytes.size());
  // A sync of gigabytes would keep the syncs of the log waiting.
  const bool step_ends = to.size / kUnsyncedBytesMax != (to.size + bytes.size()) / kUnsyncedBytesMax;
  to.size += bytes.size();
  bytes.clear();
  if (step_ends) co_return co_await sync(to);
  co_return Status();
}

Task<Status> TableWriter::sync(Output& output) {
  if (!output.handle) co_return Status();
  Status synced = co_await output.handle->sync();
  output.handle.reset();
  co_return wal::check_first_sync(files_.store().env, std::move(synced), output.file->path());
}

Task<Result<TablePtr>> TableWriter::finish() {
  if (empty_) co_return TablePtr();
  CO_RETURN_IF_ERROR(co_await write(true));
  if (!values_.empty()) CO_RETURN_IF_ERROR(co_await sync(values_.back()));
  CO_RETURN_IF_ERROR(co_await sync(table_));
  table_.file->size = table_.size;
  for (const Output& output : values_) {
    output.file->size = output.size;
    output.file->appendable = true;
  }
  co_return Table::open(files_, info_);
}

Task<void> TableWriter::abandon() {
  if (values_.empty() || values_.front().file->size == 0) co_return;
  DataFile& file = *values_.front().file;
  const auto handle = co_await file.open();
  if (!handle.ok()) co_return;
  const Status truncated = co_await (*handle)->truncate(file.size);
  file.appendable = truncated.ok();
}

}  // namespace vnetfs::dht
