#include "tools/salvage/chunk_copies.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/hash.h"
#include "base/join_or_cancel.h"
#include "chunker/salt.h"
#include "chunker/unpack.h"
#include "wal/device/binding.h"
#include "wal/files.h"
#include "wal/value_store/scanner.h"

namespace vnetfs::salvage {

namespace {

namespace values = wal::values;

// Only headers are read, and most values are much larger.
constexpr std::size_t kHeaderWindow = 16 * kKiB;
constexpr std::size_t kCombinedMax = 16;

Task<Result<std::vector<DirectoryEntry>>> list_store(Env& env, std::string directory, wal::device::DeviceDisk* device) {
  if (!device) co_return co_await env.disk().list(std::move(directory));
  std::vector<DirectoryEntry> files;
  for (const auto& [number, segment] : device->table().segments())
    files.push_back({.name = values::segment_name(number), .size = segment->size});
  co_return files;
}

struct StoreIds {
  values::StoreId store;
  std::uint64_t key_id;
};

// All checksums of a store depend on its id, which is in each of its files.
Task<std::optional<StoreIds>> store_id(Env& env, std::string directory, const std::vector<DirectoryEntry>& files,
                                       bool on_device, DamageList& damage) {
  auto store = values::decode_store_file(read_range(directory + "/STORE", 0, values::kStoreFileBytes));
  if (store.ok()) co_return StoreIds{store->store, store->key_id};
  if (!on_device) damage.add(directory + "/STORE", store.error());
  for (const DirectoryEntry& file : files) {
    if (!values::parse_segment_name(file.name)) continue;
    auto opened = co_await wal::open_read_only(env.disk(), directory + "/" + file.name);
    if (!opened.ok()) continue;
    ByteVector bytes(values::kSegmentHeaderBytes);
    const auto read = co_await (*opened)->read_at(0, bytes);
    auto header = values::decode_segment_header(bytes);
    if (read.ok() && header.ok()) co_return StoreIds{header->store, header->key_id};
  }
  co_return std::nullopt;
}

}  // namespace

Buffer verified_content(const ChunkId& chunk, const Buffer& stored, bool plain) {
  if (stored.size() <= chunker::kHeaderSize) return Buffer();
  if (plain) {
    const Buffer content = stored.slice(chunker::kHeaderSize, stored.size() - chunker::kHeaderSize);
    return chunker::is_id_of(chunk, content_hash(content)) ? content : Buffer();
  }
  auto header = chunker::decode_header(stored);
  if (!header.ok()) return Buffer();
  chunker::FileExtent whole;
  whole.extent.chunk = chunk;
  whole.extent.length = header->plain_size;
  whole.extent.stored_size = static_cast<std::uint32_t>(stored.size());
  whole.extent.compressed = header->form().compressed;
  auto content = chunker::unpack(whole, stored, chunker::AlreadyVerified::nothing);
  return content.ok() ? *content : Buffer();
}

Task<Status> ChunkCopies::load(Env& env, const Sources& sources, DamageList& damage) {
  using wal::device::DeviceDisk;
  std::vector<std::unique_ptr<DeviceDisk>> devices;
  std::set<Id> given;
  ciphers_ = sources.ciphers;
  for (const std::string& path : sources.devices) {
    auto device = co_await DeviceDisk::attach(env, path, path, DeviceDisk::Access::read_only);
    if (device.is(Code::bad_config))
      co_return Error(Code::not_found, path + " is neither a directory nor the raw device of a node");
    if (!device.ok()) co_return std::move(device).error();
    if ((*device)->table().lost_pages() > 0) damage.add(Damage{path, 0, "the slot table is damaged"});
    given.insert((*device)->table().layout().id);
    devices.push_back(std::move(*device));
  }
  for (const std::string& directory : sources.value_stores) {
    const auto bound = co_await wal::device::read_binding(env.disk(), directory);
    if (bound.ok() && *bound && !given.contains((*bound)->device))
      damage.add(Damage{directory, 0, "the chunks are on a raw device; add it to --from"});
  }
  TaskGroup disks(env.loop());
  for (const auto& device : devices) disks.spawn(load_store(device->env(), device->path(), device.get(), damage));
  for (const std::string& directory : sources.value_stores) disks.spawn(load_store(env, directory, nullptr, damage));
  co_await join_or_cancel(disks);
  if (disks.cancelled()) co_return Code::cancelled;
  co_return Status();
}

Task<void> ChunkCopies::load_store(Env& env, std::string directory, wal::device::DeviceDisk* device,
                                   DamageList& damage) {
  auto files = co_await list_store(env, directory, device);
  if (!files.ok()) damage.add(directory, files.error());
  if (!files.ok()) co_return;
  const std::optional<StoreIds> store = co_await store_id(env, directory, *files, device != nullptr, damage);
  if (!store) co_return;
  const Cipher* cipher = ciphers_.with_id(store->key_id);
  if (key_id_of(cipher) != store->key_id) {
    damage.add(Damage{directory, 0, "the chunks are encrypted; add the directory with their data-key to --from"});
    co_return;
  }
  const std::uint32_t store_number = stores_++;
  for (const DirectoryEntry& file : *files) {
    const std::optional<std::uint32_t> segment = values::parse_segment_name(file.name);
    if (!segment) continue;
    const auto index = static_cast<std::uint32_t>(files_.size());
    files_.push_back(SegmentFile{directory + "/" + file.name, directory});
    files_.back().cipher = cipher;
    files_.back().store_number = store_number;
    if (device) {
      files_.back().layout = device->table().layout();
      files_.back().slots = device->table().segments().at(*segment)->slots;
    }
    const std::uint64_t seed = values::segment_checksum_seed(store->store, *segment);
    const Status read = co_await load_segment(env, index, file.size, seed, damage);
    if (!read.ok()) damage.add(files_[index].path, read.error());
    const Status slept = co_await sleep_for(env, Duration(0));
    if (!slept.ok()) co_return;
  }
}

ByteVector ChunkCopies::numbers_key(std::uint32_t file, const Id& value) const {
  return concatenated(value.bytes, encode(files_[file].store_number));
}

Task<Status> ChunkCopies::load_segment(Env& env, std::uint32_t file, std::uint64_t bytes, std::uint64_t seed,
                                       DamageList& damage) {
  OpenOptions read_only;
  read_only.read_only = true;
  CO_ASSIGN_OR_RETURN(const auto opened, co_await env.disk().open(files_[file].path, read_only));
  values::SegmentScanner scanner(*opened, seed, values::kSegmentHeaderBytes, bytes, kHeaderWindow, files_[file].cipher);
  values::ScanItem item;
  while (true) {
    CO_ASSIGN_OR_RETURN(const bool more, co_await scanner.next(item));
    if (!more) co_return Status();
    if (!item.record) {
      damage.add(
          Damage{files_[file].path, item.offset, std::to_string(item.length) + " bytes have no readable record"});
      continue;
    }
    const values::RecordHeader& record = *item.record;
    // A copy that was quarantined is still needed, and may have intact blocks.
    if (record.kind == values::RecordKind::quarantine) continue;
    const ByteVector key = numbers_key(file, record.id);
    CopyNumbers numbers = numbers_.find_as<CopyNumbers>(key).value_or(CopyNumbers());
    std::uint64_t& number = record.erases() ? numbers.erased : numbers.newest;
    number = std::max(number, record.number);
    numbers_.put(key, encode(numbers));
    const Copy copy{file, record.length, item.offset, record.form};
    if (record.kind == values::RecordKind::value && !record.id.is_zero())
      copies_.put(concatenated(node::chunk_of(record.id, record.form).bytes, encode(copy)));
  }
}

node::Remains ChunkCopies::SegmentFile::read_value(const ChunkId& chunk, const Copy& copy) const {
  const values::RecordHeader header{
      .form = copy.form, .id = node::value_id(chunk, copy.form), .length = copy.length, .encrypted = cipher != nullptr};
  const Buffer prefix = read(copy.offset, header.prefix_bytes());
  return values::remains_of(header, prefix, read(copy.offset + prefix.size(), copy.length), cipher);
}

Buffer ChunkCopies::SegmentFile::read(std::uint64_t offset, std::size_t length) const {
  if (!layout) return read_range(path, offset, length);
  Buffer bytes = Buffer::allocate(length);
  for (std::size_t done = 0; done < length;) {
    const wal::device::Extent extent = layout->locate(slots, offset + done, length - done);
    const MutableBytes part = bytes.writable().subspan(done, extent.length);
    std::ranges::fill(part, std::uint8_t(0));
    if (extent.offset) std::ranges::copy(read_range(store, *extent.offset, part.size()).view(), part.begin());
    done += part.size();
  }
  return bytes;
}

std::vector<ChunkCopies::Copy> ChunkCopies::copies_of(const ChunkId& chunk) const {
  std::vector<Copy> copies;
  for (auto item = copies_.first(chunk.bytes); item && leading_id(item->key) == chunk; item = copies_.after(item->key))
    copies.push_back(decode<Copy>(ByteView(item->key).subspan(Id::kSize)).value());
  return copies;
}

bool ChunkCopies::has(const ChunkId& chunk) const {
  std::map<std::pair<int, int>, std::set<int>> indexes;  // by code
  for (const Copy& copy : copies_of(chunk)) {
    if (!node::is_shard(copy.form)) return true;
    const chunker::CodePolicy code = node::shard_code(copy.form);
    std::set<int>& known = indexes[{code.data, code.parity}];
    known.insert(node::shard_index(copy.form));
    if (known.size() >= code.data) return true;
  }
  return false;
}

std::optional<ChunkId> ChunkCopies::next_live(const ChunkId& after) const {
  for (auto item = copies_.first(after.bytes); item; item = copies_.after(item->key)) {
    const ChunkId chunk = leading_id(item->key);
    if (chunk == after) continue;
    const Copy copy = decode<Copy>(ByteView(item->key).subspan(Id::kSize)).value();
    const auto numbers = numbers_.find_as<CopyNumbers>(numbers_key(copy.file, node::value_id(chunk, copy.form)));
    if (numbers && numbers->newest > numbers->erased && has(chunk)) return chunk;
  }
  return std::nullopt;
}

Task<ChunkContent> ChunkCopies::read(Env& env, ChunkId chunk) const {
  const std::vector<Copy> copies = copies_of(chunk);
  auto work = [&] { return read_copies(chunk, copies); };
  co_return co_await env.pool().run(work);
}

ChunkContent ChunkCopies::read_copies(const ChunkId& chunk, const std::vector<Copy>& copies) const {
  ChunkContent content;
  std::vector<node::Remains> remains;
  std::size_t damaged_copies = 0;
  for (std::size_t i = 0; i < copies.size(); ++i) {
    // The reads are spread over the disks.
    const Copy& copy = copies[(chunk.bytes[0] + i) % copies.size()];
    const node::Remains read = files_[copy.file].read_value(chunk, copy);
    if (node::is_shard(copy.form)) {
      remains.push_back(read);
      if (!chunker::check_shard(read.bytes).ok())
        content.damage.push_back(
            Damage{files_[copy.file].path, copy.offset, "a shard of chunk " + chunk.short_hex() + " is damaged"});
      continue;
    }
    content.bytes = verified_content(chunk, read.bytes, copy.form == 0);
    if (!content.bytes.empty()) return content;
    content.damage.push_back(Damage{files_[copy.file].path, copy.offset, "chunk " + chunk.short_hex() + " is damaged"});
    if (++damaged_copies <= kCombinedMax) remains.push_back(read);
  }
  const node::CombinedChunk combined = node::combine_blocks(chunk, remains);
  if (combined.stored.empty()) return content;
  const bool compressed = combined.complete() && !chunker::decode_header(combined.stored)->plain();
  content.bytes = compressed
                      ? verified_content(chunk, combined.stored, false)
                      : combined.stored.slice(chunker::kHeaderSize, combined.stored.size() - chunker::kHeaderSize);
  for (const auto& range : combined.missing) content.missing.push_back({range.offset, range.length});
  return content;
}

}  // namespace vnetfs::salvage
