#include "node/server/service/log_append.h"

#include "node/client/transfer/manifest_changes.h"

namespace vnetfs::node {

std::optional<chunker::Manifest> list_of_chunks(const std::vector<chunker::Extent>& extents,
                                                const std::vector<chunker::ManifestNode>& nodes) {
  if (extents.size() + nodes.size() > chunker::kRootRecordsMax) return std::nullopt;
  chunker::ManifestBuilder builder;
  for (const chunker::Extent& extent : extents) builder.add(extent);
  for (const chunker::ManifestNode& node : nodes) {
    chunker::Extent whole{.chunk = node.id,
                          .length = node.bytes.size(),
                          .stored_size = static_cast<std::uint32_t>(chunker::kHeaderSize + node.bytes.size())};
    builder.add(whole);
  }
  return builder.finish();
}

LogAppend::LogAppend(Env& env, CachedNodes& nodes, UploadRun& run, const chunker::Manifest& manifest,
                     const Patches& patches)
    : env_(env),
      nodes_(nodes),
      run_(run),
      manifest_(manifest),
      log_(patches.has_logged() ? *patches.log : WriteLog{.id = env.random().next(), .base = manifest.size}),
      end_(log_.position_of(manifest.size)) {
  for (const auto& [offset, patch] : patches.all()) {
    add_entry(offset, patch.size(), false);
    bytes_.insert(bytes_.end(), patch.begin(), patch.end());
  }
}

void LogAppend::add_entry(std::uint64_t offset, std::uint64_t length, bool hole) {
  if (length == 0) return;
  log_.recent.push_back(LogEntry{offset, length, end_, hole});
  if (!hole) end_ += length;
}

void LogAppend::add_index_block() {
  const ByteVector block = encode(log_.recent);
  log_.blocks.push_back(IndexBlock{end_, block.size()});
  log_.recent.clear();
  bytes_.insert(bytes_.end(), block.begin(), block.end());
  end_ += block.size();
}

Task<Status> LogAppend::store_bytes() {
  if (bytes_.empty()) co_return Status();
  MemorySource source(bytes_);
  CO_RETURN_IF_ERROR(co_await run_.add_stream(ByteVector(), 0, source, 0, &extents_, nullptr));
  bytes_.clear();
  co_return Status();
}

Task<Status> LogAppend::add_ranges(const std::vector<FileRange>& ranges, const std::vector<chunker::Extent>& extents) {
  CO_RETURN_IF_ERROR(co_await store_bytes());
  for (const FileRange& range : ranges) add_entry(range.offset, range.length, false);
  extents_.insert(extents_.end(), extents.begin(), extents.end());
  co_return Status();
}

Task<Result<NewContent>> LogAppend::finish() {
  if (log_.recent.size() > kLogRecentMax || env_.buggify("edit: write an index block")) add_index_block();
  CO_RETURN_IF_ERROR(co_await store_bytes());
  ManifestChanges changes(nodes_, manifest_);
  CO_RETURN_IF_ERROR(co_await changes.replace(manifest_.size, manifest_.size, extents_));
  std::vector<chunker::ManifestNode> nodes = changes.new_nodes();
  for (const chunker::ManifestNode& node : nodes) nodes_.keep(node.id, node.bytes);
  NewContent content{.manifest = changes.manifest(), .upload = run_.opened().upload};
  content.added = list_of_chunks(extents_, nodes);
  CO_RETURN_IF_ERROR(co_await run_.add_nodes(std::move(nodes)));
  CO_RETURN_IF_ERROR(co_await run_.finish());
  log_.manifest = content.manifest->etag;
  Patches rest;
  rest.log = std::move(log_);
  content.patches = rest.encode();
  co_return content;
}

}  // namespace vnetfs::node
