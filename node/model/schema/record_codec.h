// Encoding of the file system's records. The first byte is the format of the record type, so that newer nodes can read
// what older ones wrote.
#pragma once

#include <string>

#include "base/codec.h"

namespace vnetfs::node {

// T is a record type with T::kFormat. A later format may only append fields, and zero must be their value in records of
// earlier formats; T::kAddedBytes is the size of these fields when they are zero.
template <class T>
constexpr std::size_t added_bytes() {
  if constexpr (T::kFormat > 1) return T::kAddedBytes;
  return 0;
}

template <class T>
ByteVector encode_record(const T& record) {
  ByteVector out;
  out.push_back(T::kFormat);
  Encoder encoder(out);
  encoder.put(record);
  return out;
}

// `damaged` when the bytes are not a valid T, `unsupported_version` when a newer program wrote them.
template <class T>
Result<T> decode_record(ByteView bytes) {
  if (bytes.empty()) return Error(Code::damaged, "an empty record");
  if (bytes.front() > T::kFormat)
    return Error(Code::unsupported_version,
                 "record format " + std::to_string(bytes.front()) + " is newer than this program");
  if (bytes.front() == 0) return Error(Code::damaged, "invalid record format 0");
  T record{};
  Decoder decoder(bytes.subspan(1), bytes.front() < T::kFormat ? added_bytes<T>() : 0);
  decoder.get(record);
  if (!decoder.finished()) return Error(Code::damaged, decoder.ok() ? "trailing bytes" : "truncated or invalid fields");
  return record;
}

}  // namespace vnetfs::node
