// Encoding of the file system's records. The first byte is T::kFormat, which is raised only for a change that
// older programs cannot skip. New fields go behind kExtensions (base/fields.h). A record whose format was raised names
// its earlier layout with the alias T::Previous, which has a kFormat of its own and `T upgraded() const`.
#pragma once

#include <string>

#include "base/codec.h"

namespace vnetfs::node {

template <class T>
ByteVector encode_record(const T& record) {
  ByteVector out;
  out.reserve(sizeof(T) / 2 + 1);
  out.push_back(T::kFormat);
  Encoder encoder(out);
  encoder.put(record);
  return out;
}

// Whether decode_record<T>() reads this format.
template <class T>
constexpr bool reads_format(std::uint8_t format) {
  if constexpr (requires { typename T::Previous; })
    if (reads_format<typename T::Previous>(format)) return true;
  return format == T::kFormat;
}

// `damaged` when the bytes are not a valid T, `unsupported_version` when their format is unknown.
template <class T>
Result<T> decode_record(ByteView bytes);

// The same into an empty record.
template <class T>
Status decode_record_into(ByteView bytes, T& record) {
  if (bytes.empty() || bytes.front() == 0) return Error(Code::damaged, "a record without a format");
  if constexpr (requires { typename T::Previous; }) {
    static_assert(T::Previous::kFormat < T::kFormat);
    if (bytes.front() < T::kFormat) {
      ASSIGN_OR_RETURN(const auto previous, decode_record<typename T::Previous>(bytes));
      ASSIGN_OR_RETURN(record, Result<T>(previous.upgraded()));
      return Status();
    }
  }
  if (bytes.front() != T::kFormat)
    return Error(Code::unsupported_version, "this program cannot read record format " + std::to_string(bytes.front()));
  Decoder decoder(bytes.subspan(1));
  decoder.get(record);
  if (const Status read = decoder.finish_extensible(); !read.ok())
    return Error(Code::damaged, std::string(read.error().message()));
  if constexpr (requires { record.consistent(); })
    if (!record.consistent()) return Error(Code::damaged, "the fields of a record contradict each other");
  return Status();
}

// Moving a large record costs a third as much as decoding it.
template <class T>
Result<T> decode_record(ByteView bytes) {
  Result<T> record(std::in_place);
  if (Status decoded = decode_record_into(bytes, *record); !decoded.ok()) record = std::move(decoded).error();
  return record;
}

}  // namespace vnetfs::node
