#include "tools/salvage/checkpoint_remains.h"

#include <filesystem>

#include "dht/partition/partition_machine.h"
#include "wal/checkpoint.h"

namespace vnetfs::salvage {
namespace {

constexpr std::size_t kTableWindowBytes = 1 * kMiB;

std::uint64_t size_or_zero(const std::string& path) {
  std::error_code unknown;
  const std::uint64_t size = std::filesystem::file_size(path, unknown);
  return unknown ? 0 : size;
}

// Nothing if it is damaged.
Result<std::optional<dht::PartitionManifest>> read_manifest(const std::string& path, DamageList& damage,
                                                            const Cipher* cipher) {
  ByteVector bytes;
  for (std::uint64_t at = 0;; ++at) {
    const Buffer stored = read_range(path, at * wal::kCheckpointBlock, wal::kCheckpointBlock);
    const std::optional<wal::CheckpointBlock> block = wal::decode_checkpoint_block(stored, at, cipher);
    if (block && block->label != dht::kStateFormat)
      return Error(Code::unsupported_version, path + " was written by another version of this program");
    if (block) bytes.insert(bytes.end(), block->payload.begin(), block->payload.end());
    if (block && !block->last) continue;
    auto manifest = decode<dht::PartitionManifest>(bytes);
    if (block && manifest.ok()) return std::optional(std::move(*manifest));
    damage.add(Damage{path, at * wal::kCheckpointBlock, "a block of the checkpoint is damaged"});
    return std::optional<dht::PartitionManifest>();
  }
}

// Reads a table from its beginning, without its index.
class TableSalvager {
 public:
  TableSalvager(std::string path, std::uint32_t number, const Cipher* cipher)
      : path_(std::move(path)), number_(number), size_(size_or_zero(path_)), cipher_(cipher) {}

  // Keeps the newest version of each key in `newest`. Returns the ranges of damaged blocks.
  std::vector<KeyRange> read(ScratchRecords& newest, DamageList& damage) {
    std::vector<KeyRange> lost;
    std::optional<dht::Key> last;
    bool in_damage = false, ended = false;
    for (std::uint64_t offset = 0; !ended && offset < std::max<std::uint64_t>(size_, 1);) {
      const std::size_t size = dht::stored_block_size(bytes_at(offset, dht::kBlockHeaderBytes));
      Result<dht::BlockPtr> block = Code::damaged;
      if (size > 0 && size <= size_ - offset)
        block = dht::Block::decode(bytes_at(offset, size), {number_, offset}, cipher_);
      if (!block.ok() && !std::exchange(in_damage, true))
        damage.add(Damage{path_, offset, "a block of a metadata table is damaged or missing"});
      offset += block.ok() ? size : 1;
      ended = block.ok() && (*block)->kind() == dht::BlockKind::top;
      if (!block.ok() || (*block)->kind() != dht::BlockKind::data) continue;
      dht::BlockCursor cursor((*block)->records());
      if (std::exchange(in_damage, false)) lost.push_back({last, dht::key_in(cursor.key()).copy()});
      for (; !cursor.done(); cursor.next()) newest.put_if_newer(cursor.get());
      last = dht::key_in(cursor.key()).copy();
    }
    if (!ended && !in_damage) damage.add(Damage{path_, size_, "a metadata table is truncated"});
    if (!ended || in_damage) lost.push_back({last, std::nullopt});
    return lost;
  }

 private:
  ByteView bytes_at(std::uint64_t offset, std::size_t size) {
    if (offset < window_offset_ || offset + size > window_offset_ + window_.size()) {
      window_offset_ = offset;
      window_ = read_range(path_, offset, std::max(size, std::min(kTableWindowBytes, size_ - offset)));
    }
    return window_.view().subspan(offset - window_offset_, size);
  }

  const std::string path_;
  const std::uint32_t number_;
  const std::uint64_t size_;
  const Cipher* const cipher_;
  Buffer window_;
  std::uint64_t window_offset_ = 0;
};

std::vector<std::uint32_t> tables_in(const std::filesystem::path& directory) {
  std::vector<std::uint32_t> numbers;
  std::error_code error;
  for (std::filesystem::directory_iterator each(directory, error), end; !error && each != end; each.increment(error))
    if (const auto file = dht::parse_file_name(each->path().filename().string()))
      if (file->first == dht::FileKind::table) numbers.push_back(file->second);
  return numbers;
}

}  // namespace

Result<CheckpointRemains> read_checkpoint(const std::string& path, dht::PartitionNumber number, ScratchSpace& scratch,
                                          DamageList& damage, const Cipher* cipher) {
  ASSIGN_OR_RETURN(const auto manifest, read_manifest(path, damage, cipher));
  const std::filesystem::path directory = std::filesystem::path(path).parent_path();
  CheckpointRemains remains(number, scratch);
  remains.has_head = manifest && remains.state.decode_head(manifest->head);
  if (!remains.has_head) remains.state = dht::Partition(number);
  std::vector<std::uint32_t> tables = manifest ? std::vector<std::uint32_t>() : tables_in(directory);
  if (!manifest) remains.lost.emplace_back();
  if (manifest)
    for (const dht::TableInfo& table : manifest->records.tables) tables.push_back(table.number);
  for (const std::uint32_t table : tables) {
    TableSalvager salvager(directory / dht::file_name(dht::FileKind::table, table), table, cipher);
    std::ranges::move(salvager.read(remains.records, damage), std::back_inserter(remains.lost));
  }
  return remains;
}

}  // namespace vnetfs::salvage
