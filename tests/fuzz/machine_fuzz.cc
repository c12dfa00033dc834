// Reads any bytes as machine.json, as disk.json and as a value of --data.
#include "base/check.h"
#include "tools/vortex-node/disk_access.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace vnetfs;
  const std::string text(data, data + size);
  if (const auto disk = DiskSetting::parse(text); disk.ok()) CHECK(disk->path.starts_with('/'));
  if (const auto label = from_json_text<DiskLabel>(text))
    CHECK(from_json_text<DiskLabel>(to_json_text(*label))->id == label->id);
  auto list = from_json_text<DiskList>(text);
  if (!list) return 0;
  CHECK(from_json_text<DiskList>(to_json_text(*list)) == list);
  const auto entry = list->reserve({.path = "/mnt/a"}, 2);
  if (!entry.ok()) return 0;
  for (const std::size_t port : (*entry)->ports) CHECK(port < kMachinePortsMax);
  return 0;
}
