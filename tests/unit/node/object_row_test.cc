#include "node/model/protocol/object_row.h"

#include "node/model/schema/content_attributes.h"
#include "tests/unit/test.h"

namespace vnetfs::node {
namespace {

// Each bit of `parts` adds an optional one.
Inode inode_for_row(unsigned parts) {
  Inode inode{.id = {{1, 2}}, .version = 3, .attributes = {.uid = 4, .gid = 5, .modified = 6}, .size = 7, .etag = {8}};
  auto has = [&parts] { return (parts >>= 1) % 2 == 1; };
  if (has()) inode.attributes.xattrs.push_back({"user.a", ByteVector(300, 1)});
  if (has()) inode.attributes.xattrs.push_back({std::string(kStorageClassAttribute), to_vector(as_bytes("cold"))});
  if (has()) inode.attributes.object = ObjectInfo{"etag", "checksum", "parts", "encryption", ObjectOrigin::copy};
  if (has()) inode.attributes.label = VersionLabel{.sequence = 9, .imported_id = "id"};
  if (has()) inode.manifest.emplace().records.resize(3);
  if (has()) inode.uploads.resize(2);
  if (has()) inode.policy.emplace();
  if (has()) inode.lock.emplace();
  inode.patched = has();
  return inode;
}

ByteVector encoding_of(const ObjectRow& row) {
  ByteVector bytes;
  row.append_to(bytes);
  return bytes;
}

}  // namespace

TEST_CASE("the row of an encoded entry equals that of its inode") {
  for (unsigned parts = 0; parts < 1024; parts += 2) {
    const Inode inode = inode_for_row(parts);
    const ByteVector entry = encode_record(entry_with(inode));
    const Result<ObjectRow> row = ObjectRow::of_entry("key", entry);
    REQUIRE(row.ok());
    const ByteVector page = encoding_of(*row);
    REQUIRE(page == encoding_of(ObjectRow::of("key", inode)));
    std::vector<ObjectRow> read;
    REQUIRE(read_rows(page, read).ok());
    REQUIRE(encoding_of(read.at(0)) == page);
  }
}

TEST_CASE("an entry has no row if its inode is elsewhere, leased or cut off") {
  EXPECT(!ObjectRow::of_entry("key", encode_record(entry_of(EntryKind::linked, Id(), FileType::regular))).ok());
  Inode inode = inode_for_row(1023);
  const ByteVector entry = encode_record(entry_with(inode));
  for (std::size_t size = 0; size < entry.size() / 2; ++size)
    EXPECT(!ObjectRow::of_entry("key", ByteView(entry).first(size)).ok());
  inode.lease.emplace();
  EXPECT(!ObjectRow::of_entry("key", encode_record(entry_with(inode))).ok());
}

}  // namespace vnetfs::node
