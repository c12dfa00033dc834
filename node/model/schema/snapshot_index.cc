#include "node/model/schema/snapshot_index.h"

#include "base/endian.h"
#include "base/hash.h"

namespace vnetfs::node {

namespace {

Id index_shard_key(std::size_t shard) { return sha256(as_bytes("vortex snapshot index " + std::to_string(shard))); }

void append_upload(ByteVector& name, UploadPrefix upload) {
  name.resize(name.size() + sizeof(upload));
  store_be64(name.data() + name.size() - sizeof(upload), upload);
}

dht::Key first_key_of_upload(UploadPrefix upload) {
  dht::Key key = key_of(index_shard_key(index_shard_of(upload)), RecordKind::index_by_upload);
  append_upload(key.name, upload);
  return key;
}

dht::Key first_key_of_directory(const Id& directory, std::size_t shard) {
  return key_of(index_shard_key(shard), RecordKind::index_by_directory, directory.bytes);
}

ByteVector end_of_index_names(ByteVector prefix) {
  prefix.resize(prefix.size() + Id::kSize + 1, 0xff);
  return prefix;
}

}  // namespace

dht::Key IndexedUpload::key_by_upload() const {
  dht::Key key = first_key_of_upload(upload);
  key.name.insert(key.name.end(), directory.bytes.begin(), directory.bytes.end());
  return key;
}

dht::Key IndexedUpload::key_by_directory() const {
  dht::Key key = first_key_of_directory(directory, index_shard_of(upload));
  append_upload(key.name, upload);
  return key;
}

IndexReader::IndexReader(dht::Records& records, UploadPrefix upload)
    : records_(records), next_(first_key_of_upload(upload)), end_(end_of_index_names(next_.name)) {}

IndexReader::IndexReader(dht::Records& records, const Id& directory, std::size_t shard)
    : records_(records), next_(first_key_of_directory(directory, shard)), end_(end_of_index_names(next_.name)) {}

Task<Result<std::vector<IndexedUpload>>> IndexReader::next(Duration timeout) {
  const dht::ScanLimits limits;
  CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(next_.partition_key, next_.name, end_, limits, timeout));
  std::vector<IndexedUpload> found;
  for (const dht::Record& record : page.records) {
    CO_ASSIGN_OR_RETURN(const IndexedUpload indexed, decode_record<IndexedUpload>(record.value));
    found.push_back(indexed);
  }
  next_.name = std::move(page.next);
  co_return found;
}

}  // namespace vnetfs::node
