// Reads and decodes records.
#pragma once

#include "dht/records.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/upload.h"

namespace vnetfs::node {

// If the record does not exist, the version is 0 and the value is the default.
template <class T>
struct StoredRecord {
  dht::Version version = 0;
  T value{};

  bool exists() const { return version != 0; }
};

template <class T>
Task<Result<StoredRecord<T>>> read_stored(dht::Records& records, dht::Key key, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const std::optional<dht::Record> record, co_await records.get(std::move(key), timeout));
  StoredRecord<T> stored;
  if (!record) co_return stored;
  stored.version = record->version;
  CO_ASSIGN_OR_RETURN(stored.value, decode_record<T>(record->value));
  co_return stored;
}

inline Task<Result<StoredRecord<DirectoryHeader>>> read_directory_header(dht::Records& records, const Id& directory,
                                                                         Duration timeout) {
  return read_stored<DirectoryHeader>(records, key_of(directory, RecordKind::header), timeout);
}

inline dht::Key upload_key(const UploadKey& upload) {
  return key_of(upload.partition_key, RecordKind::upload, upload.id.bytes);
}

// `expired` unless the upload is open.
inline Task<Result<StoredRecord<Upload>>> read_open_upload(dht::Records& records, UploadKey key, Duration timeout) {
  auto upload = co_await read_stored<Upload>(records, upload_key(key), timeout);
  if (!upload.ok() || (upload->exists() && upload->value.state == UploadState::open)) co_return upload;
  co_return Error(Code::expired, "the upload has expired; store the file again");
}

}  // namespace vnetfs::node
