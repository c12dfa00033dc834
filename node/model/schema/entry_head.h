// The first fields of an Entry, for listings that need nothing else. Decoding the inode takes ten times as long.
#pragma once

#include "base/codec.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

struct EntryHead {
  EntryKind kind = EntryKind::inode;
  Id id;
  FileType type = FileType::regular;

  // Fails like decode_entry(), but does not look at the other fields.
  static Result<EntryHead> of(ByteView encoded) {
    EntryHead head;
    std::uint8_t format = 0;
    Decoder decoder(encoded);
    decoder(format, head.kind, head.id, head.type);
    if (decoder.ok() && format == Entry::kFormat) return head;
    ASSIGN_OR_RETURN(const Entry entry, decode_entry(encoded));
    return EntryHead{entry.kind, entry.id, entry.type};
  }
};

}  // namespace vnetfs::node
