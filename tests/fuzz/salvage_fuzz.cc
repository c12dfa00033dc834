// The input as a table that has lost its checkpoint, and as a command that is replayed on its remains.
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/check.h"
#include "tools/salvage/partition_replay.h"

using namespace vnetfs;

namespace {

struct ScratchDirectory {
  ScratchDirectory() { CHECK(::mkdtemp(path.data()) != nullptr); }
  ~ScratchDirectory() { std::filesystem::remove_all(path); }
  std::string path = std::filesystem::temp_directory_path() / "salvage-fuzz-XXXXXX";
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const ScratchDirectory directory;
  const ByteView input(data, size);
  // Once with a valid checksum.
  ByteVector table = to_vector(input);
  dht::encode_block(dht::BlockKind::data, ByteView(), input, {1, table.size()}, nullptr, table);
  std::ofstream(directory.path + "/table-1", std::ios::binary) << as_text(table);
  salvage::ScratchSpace scratch{directory.path};
  salvage::DamageList damage;
  auto remains = salvage::read_checkpoint(directory.path + "/state-1", 0, scratch, damage);
  CHECK(remains.ok() && !remains->intact() && damage.listed().size() >= 2);
  salvage::PartitionReplay replay(0, scratch);
  replay.take(std::move(*remains), 10);
  auto command = dht::decode_command(input);
  if (command.ok() && validate(*command).ok()) replay.take(11, std::move(*command));
  CHECK(!replay.complete());
  return 0;
}
