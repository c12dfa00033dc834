// The input as each file of a backup directory, and as the content of each kind of object.
#include <set>

#include "base/check.h"
#include "base/checked_file.h"
#include "node/model/access/saved_access.h"
#include "node/model/schema/path.h"
#include "tools/backup/format.h"

using namespace vnetfs;
using namespace vnetfs::backup;

namespace {

// With a valid checksum, so that the fields are reached.
ByteVector framed(std::uint32_t magic, ByteView body) {
  return add_frame(FileFrame{"", magic, 1, FileFrame::Layout::to_end, 0}, body);
}

// Whatever is accepted has plain paths, each of them once, below directories only.
void try_page(ByteView page) {
  EntryOrder order;
  std::set<std::string> paths, directories;
  for (Decoder rest(page); rest.left() > 0;) {
    auto entry = take_entry(rest);
    if (!entry.ok()) return;
    auto path = order.add(*entry);
    if (!path.ok()) return;
    CHECK(paths.insert(*path).second);
    CHECK(path->empty() || directories.contains(path->substr(0, path->rfind('/'))));
    CHECK(path->empty() || node::check_name(path->substr(path->rfind('/') + 1)).ok());
    if (entry->inode.type == node::FileType::directory) directories.insert(*path);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView input(data, size);
  (void)decode_settings(framed(0x46425856, input)).ok();
  for (const ObjectCodec& codec : {ObjectCodec(), ObjectCodec(SecretKey())}) {
    (void)codec.decode(summary_name(7), framed(0x4f425856, input)).ok();
    if (input.empty()) continue;
    const Id name = codec.name_of(key_of_content(ObjectKind::page, input));
    CHECK(equal(codec.decode(name, codec.encode(name, ObjectKind::page, input, Id()))->content, input));
  }
  (void)decode_extents(input).ok();
  (void)decode_summary(input).ok();
  for (const char* name : {"user:a/b", "tenant:a", "bucket:/a", "counter"})
    if (auto records = node::decode_saved_access({{name, to_vector(input)}}); records.ok())
      CHECK(node::decode_saved_access(node::encode_saved_access(node::portable_access(*records, "/"))).ok());
  try_page(input);
  return 0;
}
