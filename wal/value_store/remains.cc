#include "wal/value_store/remains.h"

#include <algorithm>

#include "wal/value_store/core.h"
#include "wal/value_store/scanner.h"

namespace vnetfs::wal::values {

Remains remains_of(const RecordHeader& header, ByteView prefix, Buffer value, const Cipher* cipher) {
  Remains remains{.form = header.form, .bytes = std::move(value)};
  for (std::uint32_t block = 0; block < check_blocks(header.length); ++block) {
    const MutableBytes rest = remains.bytes.writable().subspan(block * kChunkCheckBlock);
    const bool intact = open_blocks(header, prefix, block, rest.first(std::min(rest.size(), kChunkCheckBlock)), cipher);
    remains.blocks.push_back(intact ? BlockState::intact : BlockState::damaged);
  }
  return remains;
}

Task<Result<Remains>> read_remains(StoreCore& core, Id id, Location location) {
  const auto segment = core.catalog.at(location.ordinal());
  CO_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, co_await core.files.open(segment));
  // The hint is never rounded up into another block, so this size is exact.
  const std::size_t prefix_bytes = value_prefix_bytes(location.length_hint(), core.encrypted());
  ByteVector record(prefix_bytes + std::min(location.length_hint(), kValueBytesMax));
  WindowReader reader(*file, std::min(segment->end, location.offset() + record.size()), record.size());
  CO_ASSIGN_OR_RETURN(const ByteView read, co_await reader.at(location.offset(), record.size()));
  auto work = [&] {
    std::ranges::copy(read, record.begin());
    const ByteView prefix = ByteView(record).first(prefix_bytes), value = ByteView(record).subspan(prefix_bytes);
    if (!decode_record(prefix, segment->checksum_seed, core.options.cipher))
      if (const auto repaired = repair_record(prefix, segment->checksum_seed))
        std::ranges::copy(*repaired, record.begin());
    const auto header = decode_record(prefix, segment->checksum_seed, core.options.cipher);
    if (header && header->kind == RecordKind::value && header->id == id && header->length <= value.size())
      return remains_of(*header, prefix, Buffer::copy_of(value.first(header->length)), core.options.cipher);
    // The nonce is lost with the header.
    if (core.encrypted()) return Remains();
    Remains remains{.bytes = Buffer::copy_of(value)};
    for (std::uint64_t offset = 0; offset < value.size(); offset += kChunkCheckBlock) {
      const std::uint64_t begin = location.offset() + prefix_bytes + offset;
      // What has destroyed the header probably reaches into the first block.
      const bool damaged = offset == 0 || reader.unreadable(begin, begin + kChunkCheckBlock);
      remains.blocks.push_back(damaged ? BlockState::damaged : BlockState::unchecked);
    }
    return remains;
  };
  co_return co_await core.env.pool().run(work);
}

}  // namespace vnetfs::wal::values
