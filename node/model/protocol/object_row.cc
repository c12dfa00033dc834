#include "node/model/protocol/object_row.h"

#include "node/model/schema/content_attributes.h"
#include "node/model/schema/entry_views.h"

namespace vnetfs::node {

namespace {

void put_text(Encoder& encoder, std::string_view text, std::string_view rest = {}) {
  encoder.put_varint(text.size() + rest.size());
  if (!text.empty()) encoder.put_raw(as_bytes(text));
  if (!rest.empty()) encoder.put_raw(as_bytes(rest));
}

std::string_view get_text(Decoder& decoder) { return as_text(decoder.take(decoder.get_varint())); }

}  // namespace

Result<ObjectRow> ObjectRow::of_entry(std::string_view key, ByteView entry) {
  const std::optional<InodeView> inode = InodeView::in_entry(entry);
  if (!inode || inode->has_lease) return Code::unsupported;
  const AttributesView& attributes = inode->attributes;
  ObjectRow row{.key = key, .size = inode->size, .modified = attributes.modified, .uid = attributes.uid};
  row.inner_etag = inode->etag;
  row.storage_class = attributes.xattrs.storage_class;
  if (attributes.object) {
    row.etag = attributes.object->etag.text;
    row.encryption = attributes.object->encryption.text;
  }
  return row;
}

ObjectRow ObjectRow::of(std::string_view key, const Inode& object) {
  const Attributes& attributes = object.attributes;
  ObjectRow row{.key = key, .size = object.size, .modified = attributes.modified, .uid = attributes.uid};
  if (object.type == FileType::directory) row.size = 0;
  row.inner_etag = object.etag;
  if (attributes.object) {
    row.etag = attributes.object->etag;
    row.encryption = attributes.object->encryption;
  }
  for (const Xattr& xattr : attributes.xattrs)
    if (xattr.name == kStorageClassAttribute) row.storage_class = as_text(xattr.value);
  return row;
}

void ObjectRow::append_to(ByteVector& rows, std::string_view base) const {
  Encoder encoder(rows);
  encoder(kind);
  put_text(encoder, base, key);
  if (kind == Kind::unread) {
    encoder(directory);
    put_text(encoder, from);
  }
  if (kind != Kind::object) return;
  if (!encoded.empty()) return encoder.put_raw(encoded);
  encoder(size, modified, uid);
  for (const std::string_view text : {etag, encryption, storage_class}) put_text(encoder, text);
  if (etag.empty()) encoder(inner_etag);
}

Status read_rows(ByteView rows, std::vector<ObjectRow>& into) {
  Decoder decoder(rows);
  while (decoder.left() > 0) {
    ObjectRow& row = into.emplace_back();
    decoder(row.kind);
    row.key = get_text(decoder);
    if (row.kind == ObjectRow::Kind::unread) {
      decoder(row.directory);
      row.from = get_text(decoder);
    }
    if (row.kind != ObjectRow::Kind::object) continue;
    const ByteView rest = rows.last(decoder.left());
    decoder(row.size, row.modified, row.uid);
    for (std::string_view* text : {&row.etag, &row.encryption, &row.storage_class}) *text = get_text(decoder);
    if (row.etag.empty()) decoder(row.inner_etag);
    row.encoded = rest.first(rest.size() - decoder.left());
  }
  return decoder.ok() ? Status() : Error(Code::bad_message, "a row of the listing is malformed");
}

}  // namespace vnetfs::node
