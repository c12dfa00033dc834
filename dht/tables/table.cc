#include "dht/tables/table.h"

#include <algorithm>

#include "base/hash.h"
#include "dht/tables/filter.h"

namespace vnetfs::dht {

Result<TablePtr> Table::open(const ReplicaFiles& files, TableInfo info) {
  auto too_short = [](const DataFile& file) { return Error(Code::damaged, file.path() + " is too short"); };
  ASSIGN_OR_RETURN(DataFilePtr file, files.find(FileKind::table, info.number));
  if (file->size < info.file_size()) return too_short(*file);
  std::vector<DataFilePtr> value_files;
  for (const TableInfo::ValueUse& use : info.values) {
    ASSIGN_OR_RETURN(value_files.emplace_back(), files.find(FileKind::values, use.file));
    if (value_files.back()->size < use.bytes) return too_short(*value_files.back());
  }
  return std::make_shared<const Table>(std::move(info), std::move(file), std::move(value_files));
}

Table::Table(TableInfo info, DataFilePtr file, std::vector<DataFilePtr> value_files, std::vector<BlockPtr> index)
    : info_(std::move(info)),
      file_(std::move(file)),
      value_files_(std::move(value_files)),
      index_(std::move(index)),
      cached_(file_->store().cache) {}

bool Table::lacks_prefix_of(ByteView key) const {
  if (lacking_[key.front()] == key_in(key).partition_key) return true;
  return top_ && !top_->filter().empty() && !may_contain(top_->filter(), xxh3(key.first(kKeyPrefixBytes)));
}

void Table::note_lacking_prefix_of(ByteView key) const { lacking_[key.front()] = key_in(key).partition_key; }

std::size_t Table::bytes_to_read(BlockKind kind, BlockHandle handle, const ReadAhead& ahead) const {
  // An index block may lie between two data blocks.
  const bool in_order = kind == BlockKind::data && handle.offset >= ahead.offset &&
                        handle.offset - ahead.offset <= 2 * ahead.bytes.size();
  const std::uint64_t left = info_.file_size() - std::min(handle.offset, info_.file_size());
  const std::size_t wanted = in_order ? std::min({4 * ahead.bytes.size(), kReadAheadBytesMax, left}) : 0;
  return std::max(wanted, std::min<std::size_t>(handle.size, 2 * kBlockBytesMax));
}

Result<BlockPtr> Table::take_block(BlockKind kind, BlockHandle handle, ByteView from, Caching caching) const {
  TableStore& store = file_->store();
  if (from.size() < handle.size) return Error(Code::damaged, "a block is too large");
  ASSIGN_OR_RETURN(BlockPtr block, Block::decode(from.first(handle.size), {info_.number, handle.offset}, store.cipher));
  if (block->kind() != kind) return Error(Code::damaged, "a block is of the wrong kind");
  store.metrics.cache_misses.add();
  if (kind == BlockKind::top) return top_ = block;
  if (caching == Caching::keep) cached_.add(handle.offset, block);
  return block;
}

BlockPtr Table::cached_block(BlockKind kind, BlockHandle handle, Caching caching, ReadAhead& ahead) const {
  if (!index_.empty() && kind != BlockKind::data) return kind == BlockKind::top ? index_.back() : index_[handle.offset];
  BlockPtr known = kind == BlockKind::top ? top_ : cached_.find(handle.offset);
  if (known) return known->kind() == kind ? known : nullptr;
  ReadAhead alone;
  ReadAhead& window = kind == BlockKind::data ? ahead : alone;
  const std::uint64_t skipped = handle.offset - window.offset;
  if (handle.offset < window.offset || skipped > window.bytes.size() || window.bytes.size() - skipped < handle.size) {
    ByteVector bytes(bytes_to_read(kind, handle, window));
    if (!file_->read_cached(handle.offset, bytes)) return nullptr;
    window = {handle.offset, std::move(bytes)};
  }
  // Damage is left to read_block(), which reads the block again.
  auto block = take_block(kind, handle, ByteView(window.bytes).subspan(handle.offset - window.offset), caching);
  return block.ok() ? std::move(*block) : nullptr;
}

Task<Result<BlockPtr>> Table::read_block(BlockKind kind, BlockHandle handle, Caching caching, ReadAhead& ahead) const {
  BlockPtr block;
  std::function<Status(ByteVector&)> take = [&](ByteVector& bytes) -> Status {
    ASSIGN_OR_RETURN(block, take_block(kind, handle, bytes, caching));
    if (kind == BlockKind::data) ahead = {handle.offset, std::move(bytes)};
    return Status();
  };
  file_->store().metrics.disk_reads.add();
  const std::size_t wanted = bytes_to_read(kind, handle, ahead), needed = std::min<std::size_t>(handle.size, wanted);
  CO_RETURN_IF_ERROR(co_await file_->read(handle.offset, needed, wanted, std::move(take)));
  co_return block;
}

Task<Result<ByteVector>> read_value(TableList tables, ValueLocation location) {
  for (const TablePtr& table : *tables) {
    const std::vector<DataFilePtr>& files = table->value_files();
    const auto file = std::ranges::lower_bound(files, location.file, {}, &DataFile::number);
    if (file != files.end() && (*file)->number() == location.file) co_return co_await (*file)->read_value(location);
  }
  co_return Error(Code::damaged, "a record refers to an unknown value file");
}

}  // namespace vnetfs::dht
