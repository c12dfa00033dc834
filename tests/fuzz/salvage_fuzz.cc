// The input as what follows a damaged block of a checkpoint, and as a command that is replayed on its remains.
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>

#include "base/check.h"
#include "base/hash.h"
#include "tools/salvage/partition_replay.h"
#include "wal/checkpoint.h"

using namespace vnetfs;

namespace {

constexpr std::size_t kHeaderBytes = 48;

// The second and last block of a checkpoint (docs/formats/write-ahead-log.md).
ByteVector second_block(ByteView payload) {
  ByteVector block;
  Encoder encoder(block);
  encoder(std::uint32_t(0x504B4356), std::uint16_t(1), std::uint16_t(1), std::uint64_t(0), std::uint64_t(1),
          std::uint64_t(1), static_cast<std::uint32_t>(payload.size()), std::uint32_t(0), std::uint64_t(0));
  encoder.put_raw(payload);
  block.resize(wal::kCheckpointBlock);
  store_le(block.data() + 40, xxh3(ByteView(block).first(40)) ^ xxh3(ByteView(block).subspan(kHeaderBytes)));
  return block;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView input(data, std::min(size, wal::kCheckpointBlock - kHeaderBytes));
  const remote::Descriptor file(::memfd_create("checkpoint", 0), true, "checkpoint");
  CHECK(remote::write_all_at(file, wal::kCheckpointBlock, second_block(input)).ok());
  salvage::DamageList damage;
  auto remains = salvage::read_checkpoint("/proc/self/fd/" + std::to_string(file.number()), 0, damage);
  CHECK(remains.ok() && !remains->intact() && damage.listed().size() == 1);
  salvage::PartitionReplay replay(0);
  replay.take(std::move(*remains), 10);
  auto command = dht::decode_command(input);
  if (command.ok() && validate(*command).ok()) replay.take(11, std::move(*command));
  CHECK(!replay.complete());
  return 0;
}
