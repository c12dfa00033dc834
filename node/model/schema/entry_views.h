// Decode the same bytes as the types of inode.h, for listings and cached reads. They skip what these do not need, and
// refer to the bytes instead of copying them.
#pragma once

#include "base/codec.h"
#include "node/model/schema/content_attributes.h"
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

struct TextView {
  std::string_view text;

  void visit_fields(Decoder& decoder) {
    std::uint32_t size = 0;
    decoder.get(size);
    text = as_text(decoder.take(size));
  }
};

template <std::size_t kItemBytes>
struct SkippedList {
  void visit_fields(Decoder& decoder) {
    std::uint32_t count = 0;
    decoder.get(count);
    decoder.take(count * kItemBytes);
  }
};

struct XattrsView {
  std::string_view storage_class;

  void visit_fields(Decoder& decoder) {
    std::uint32_t count = 0;
    for (decoder.get(count); count > 0 && decoder.ok(); --count) {
      TextView name, value;
      decoder(name, value);
      if (name.text == kStorageClassAttribute) storage_class = value.text;
    }
  }
};

struct ObjectInfoView {
  TextView etag, checksum, parts, encryption;
  ObjectOrigin origin{};
  std::optional<chunker::Etag> only_for;

  void visit_fields(Decoder& decoder) { decoder(etag, checksum, parts, encryption, origin, only_for, kExtensions); }
};

struct AttributesView {
  std::uint32_t mode = 0, uid = 0, gid = 0;
  FileTime accessed = 0, modified = 0, changed = 0, born = 0;
  XattrsView xattrs;
  std::optional<ObjectInfoView> object;

  void visit_fields(Decoder& decoder) {
    decoder(mode, uid, gid, accessed, modified, changed, born, xattrs, kExtensions, object);
  }
};

struct ManifestView {
  std::uint8_t version = 0, level = 0;
  std::uint64_t size = 0, holes = 0;
  SkippedList<chunker::kRecordSize> records;
  chunker::Etag etag{};

  void visit_fields(Decoder& decoder) { decoder(version, level, size, records, holes, etag); }
};

struct InodeView {
  Id id;
  FileType type{};
  std::uint64_t version = 0, size = 0;
  std::uint32_t links = 0;
  AttributesView attributes;
  chunker::Etag etag{};
  TextView target;
  std::optional<ManifestView> manifest;
  SkippedList<Id::kSize> uploads;
  std::optional<FilePolicy> policy;
  std::optional<std::uint64_t> device;
  bool patched = false, has_lease = false;

  // Nothing unless the entry contains an inode and has the present format.
  static std::optional<InodeView> in_entry(ByteView entry);

  void visit_fields(Decoder& decoder) {
    decoder(id, type, version, links, attributes, size, etag, target, manifest, uploads, policy, device, patched,
            kExtensions, has_lease);
  }
};

inline std::optional<InodeView> InodeView::in_entry(ByteView entry) {
  static_assert(Entry::kFormat == 4, "the views must follow the format");
  std::uint8_t format = 0;
  EntryHead head;
  std::optional<InodeView> inode;
  Decoder decoder(entry);
  decoder(format, head.kind, head.id, head.type, inode);
  if (!decoder.ok() || format != Entry::kFormat) inode.reset();
  return inode;
}

}  // namespace vnetfs::node
