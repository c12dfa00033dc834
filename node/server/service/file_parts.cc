// Chunks of which only a part belongs to a file. Clients that may not read everything get that part from a member.
#include <algorithm>

#include "base/lru_cache.h"
#include "chunker/form.h"
#include "node/client/transfer/file_extents.h"
#include "node/server/service/handlers.h"
#include "node/server/service/record_locator.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

namespace {

constexpr Duration kHeaderTimeout = seconds(2);
// A chunk may be converted after its record was read.
constexpr unsigned kHolderLookupsMax = 3;

// The layouts of the files with write logs that were read last. Each costs loading the index of its log.
class LoggedLayouts {
 public:
  using Layout = std::shared_ptr<const FileLayout>;
  explicit LoggedLayouts(FileService& service) : service_(service), loading_(service.env().loop()) {}

  // Returns a layout without a log.
  Task<Result<Layout>> resolve(ByteView encoded, const net::PeerInfo& client, ChunkReader& reader) {
    CO_ASSIGN_OR_RETURN(FileLayout layout, decode<FileLayout>(encoded));
    if (!layout.log) co_return std::make_shared<const FileLayout>(std::move(layout));
    const Id id = FileLayout::id_of(encoded);
    if (const Layout* known = cache_.find(id)) co_return *known;
    // One index at a time for each key, so that its requests do not delay those of others.
    CO_ASSIGN_OR_RETURN(const auto permit, co_await loading_.reserve(client, ResponseMemory::kKeyBytesMax));
    if (const Layout* known = cache_.find(id)) co_return *known;
    FileExtents extents(service_.env().loop(), reader, service_.cached_nodes(), layout.manifest, layout.log);
    CO_ASSIGN_OR_RETURN(const LogIndex* index, co_await extents.index());
    co_return cache_.put(id, std::make_shared<const FileLayout>(layout.without_log(*index)));
  }

 private:
  static constexpr std::size_t kCachedMax = 8;  // of a few MiB at most

  FileService& service_;
  ResponseMemory loading_;
  LruCache<Id, Layout> cache_{kCachedMax};
};

// The extent that contains the whole range.
Task<Result<chunker::FileExtent>> extent_with(FileService& service, chunker::Manifest manifest, FileRange range) {
  const Error outside(Code::invalid_argument, "the range is not within one extent of the file");
  if (range.length == 0 || range.offset >= manifest.size) co_return outside;
  chunker::ManifestReader reader(service.cached_nodes(), std::move(manifest));
  CO_ASSIGN_OR_RETURN(const chunker::ExtentLookup found, co_await reader.find(range.offset, 1, 1));
  if (found.extents.empty()) co_return outside;
  const chunker::FileExtent& placed = found.extents.front();
  if (placed.extent.is_hole() || range.length > placed.offset + placed.extent.length - range.offset) co_return outside;
  co_return placed;
}

Task<Result<net::Reply<net::ReadFilePart>>> read_file_part(FileService& service, ResponseMemory& memory,
                                                           LoggedLayouts& layouts, net::RequestContext context,
                                                           net::ReadFilePartRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::get_chunk, context);
  const std::string key = context.peer->credential;
  if (!service.tokens() || !service.tokens()->valid_for_layout(request.layout, request.token, key))
    co_return Error(Code::expired, "the permission to read the file is not valid any more; open it again");
  if (!service.holders()) co_return Error(Code::unsupported, "this member cannot read chunks");
  RecordLocator locator(service.chunks());
  ReadOptions options;
  options.reconnect_timeout = Duration(0);  // the client repeats its request
  ChunkReader reader(service.env(), locator, *service.holders(), options);
  CO_ASSIGN_OR_RETURN(const LoggedLayouts::Layout layout,
                      co_await layouts.resolve(request.layout, *context.peer, reader));
  FileRange range{.offset = request.offset, .length = request.length};
  CO_ASSIGN_OR_RETURN(const chunker::FileExtent placed, co_await extent_with(service, layout->manifest, range));
  const std::size_t unpacked = placed.extent.compressed ? kChunkStoredMax : range.length;
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve(*context.peer, unpacked + range.length));
  CO_ASSIGN_OR_RETURN(Buffer bytes,
                      co_await reader.read(placed.extent, placed.offset, range.offset - placed.offset, range.length));
  if (layout->is_patched(range.offset, range.length)) {
    bytes = Buffer::copy_of(bytes.view());
    layout->erase_patched(range.offset, bytes.writable());
  }
  timed.sent(bytes.size());
  co_return net::Reply<net::ReadFilePart>(net::Empty(), std::move(bytes));
}

}  // namespace

void serve_file_parts(net::Dispatcher& dispatcher, FileService& service) {
  auto memory = std::make_shared<ResponseMemory>(service.env().loop());
  auto layouts = std::make_shared<LoggedLayouts>(service);
  dispatcher.on<net::ReadFilePart>(
      [&service, memory, layouts](net::RequestContext context, net::ReadFilePartRequest request) {
        return read_file_part(service, *memory, *layouts, std::move(context), std::move(request));
      });
}

Task<Status> check_whole(FileService& service, ChunkId chunk, net::ChunkToken token, Duration timeout) {
  const ChunkGrant grant = ChunkGrant::of(token);
  if (ChunkGrant::withhold_data(token)) co_return only_part_readable();
  if (grant.plain_size == 0) co_return Status();
  ChunkHolders* holders = service.holders();
  if (!holders) co_return only_part_readable();
  for (unsigned reads = 0; reads < kHolderLookupsMax; ++reads) {
    CO_ASSIGN_OR_RETURN(const std::optional<ChunkRecord> record, co_await service.chunks().get(chunk, timeout));
    std::vector<Holder> sources;
    if (record) sources = record->all_holders();
    std::ranges::stable_partition(sources, [holders](const Holder& holder) { return !holders->dead(holder.node); });
    bool moved = false;
    for (const Holder& source : sources) {
      auto header =
          co_await holders->get(source.node, value_id(chunk, source.shard), 0, chunker::kHeaderSize, kHeaderTimeout);
      if (header.is(Code::cancelled)) co_return Code::cancelled;
      if (header.ok()) co_return check_plain_size(grant, header->form, header->bytes);
      moved = moved || header.is(Code::not_found);
    }
    if (record && record->has_object()) {
      auto header = co_await holders->get_tiered(holders->own.id, chunk, 0, chunker::kHeaderSize, timeout);
      if (header.ok()) co_return check_plain_size(grant, header->form, header->bytes);
      moved = moved || header.is(Code::not_found);
    }
    if (!moved) break;
  }
  co_return only_part_readable();
}

}  // namespace vnetfs::node
