#include "node/service/file_parts.h"

#include "chunker/form.h"
#include "net/channel.h"
#include "net/messages/file_parts.h"
#include "node/service/record_locator.h"
#include "node/service/response_memory.h"
#include "node/transfer/chunk_reader.h"

namespace vnetfs::node {

namespace {

constexpr Duration kHeaderTimeout = seconds(2);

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
                                                           net::RequestContext context,
                                                           net::ReadFilePartRequest request) {
  CopyThrottle::ClientRequest timed(service.throttle(), RequestKind::get_chunk, context);
  const std::string key = context.peer->credential;
  if (!service.tokens() || !service.tokens()->valid_for_layout(request.layout, request.token, key))
    co_return Error(Code::expired, "the permission to read the file is not valid any more; open it again");
  if (!service.holders()) co_return Error(Code::unsupported, "this member cannot read chunks");
  CO_ASSIGN_OR_RETURN(const FileLayout layout, decode<FileLayout>(request.layout));
  FileRange range;
  range.offset = request.offset;
  range.length = request.length;
  CO_ASSIGN_OR_RETURN(const chunker::FileExtent placed, co_await extent_with(service, layout.manifest, range));
  const std::size_t unpacked = placed.extent.compressed ? kChunkStoredMax : range.length;
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve(key, unpacked + range.length));
  RecordLocator locator(service.chunks());
  ChunkReader reader(service.env(), locator, *service.holders());
  CO_ASSIGN_OR_RETURN(Buffer bytes,
                      co_await reader.read(placed.extent, placed.offset, range.offset - placed.offset, range.length));
  if (layout.is_patched(range.offset, range.length)) {
    bytes = Buffer::copy_of(bytes.view());
    layout.erase_patched(range.offset, bytes.writable());
  }
  timed.sent(bytes.size());
  co_return net::Reply<net::ReadFilePart>(net::ReadFilePartResponse(), std::move(bytes));
}

}  // namespace

void serve_file_parts(net::Dispatcher& dispatcher, FileService& service) {
  FileService* self = &service;
  auto memory = std::make_shared<ResponseMemory>(service.env().loop());
  dispatcher.on<net::ReadFilePart>([self, memory](net::RequestContext context, net::ReadFilePartRequest request) {
    return read_file_part(*self, *memory, std::move(context), std::move(request));
  });
}

Task<Status> check_whole(FileService& service, ChunkId chunk, net::ChunkToken token) {
  const ChunkTerms terms = ChunkTerms::of(token);
  if (ChunkTerms::withhold_data(token)) co_return only_part_readable();
  if (terms.plain_size == 0) co_return Status();
  std::vector<NodeId> owners;
  if (service.holders()) owners = service.holders()->owners(chunk, ReadOptions().copies);
  for (const NodeId& owner : owners) {
    auto header = co_await service.holders()->get(owner, chunk, 0, chunker::kHeaderSize, kHeaderTimeout);
    if (header.is(Code::cancelled)) co_return Code::cancelled;
    if (header.ok()) co_return check_plain_size(terms, header->bytes);
  }
  co_return only_part_readable();
}

}  // namespace vnetfs::node
