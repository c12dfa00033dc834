// The rows of an ObjectPage. They stay encoded, so that a listing needs no memory of its own for each key.
#pragma once

#include <string_view>
#include <vector>

#include "node/model/schema/inode.h"

namespace vnetfs::node {

// Its texts belong to the page, the inode or the entry that it was made from.
struct ObjectRow {
  enum class Kind : std::uint8_t {
    object,
    prefix,  // stands for all keys that begin with its own
    unread,  // only between members: a directory whose keys belong here
  };
  Kind kind = Kind::object;
  std::string_view key;
  // Of an object, as in its inode:
  std::uint64_t size = 0;
  FileTime modified = 0;
  std::uint32_t uid = 0;
  chunker::Etag inner_etag{};
  std::string_view etag, encryption, storage_class;
  // Of an unread directory: its id, and the least of its keys that is wanted, relative to it.
  Id directory;
  std::string_view from;
  // Of an object that was read from a page: the encoding of all that follows its key.
  ByteView encoded;

  static ObjectRow of(std::string_view key, const Inode& object);
  // The same for the record of an entry, without a copy of its inode. `unsupported` unless the entry contains one, and
  // that has no lease.
  static Result<ObjectRow> of_entry(std::string_view key, ByteView entry);
  // Its key there is `base`, followed by `key`.
  void append_to(ByteVector& rows, std::string_view base = {}) const;
};
constexpr ObjectRow::Kind max_enum_value(ObjectRow::Kind) { return ObjectRow::Kind::unread; }

// Appends to `into`. Fails with `bad_message`.
Status read_rows(ByteView rows, std::vector<ObjectRow>& into);

}  // namespace vnetfs::node
