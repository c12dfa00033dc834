#include "tests/unit/wal/value_store_model.h"
#include "tests/unit/wal/value_store_rig.h"

namespace vnetfs::wal::device {

namespace {
using values::model_bytes;
using values::model_id;

// A closed store with the value 1.
struct DeviceRig : values::StoreRig {
  DeviceRig() {
    device_bytes = layout.bytes;
    add(1);
  }
  void add(std::uint64_t n) {
    REQUIRE(open().ok());
    REQUIRE(put(model_id(n), model_bytes(n)).ok());
    REQUIRE(close().ok());
  }
  void overwrite(const std::string& path, const ByteVector& bytes) {
    REQUIRE(run([&](Env& env) { return replace_file(env.disk(), path, bytes); }).ok());
  }
  auto attach(const std::string& path, const std::string& directory,
              DeviceDisk::Access access = DeviceDisk::Access::read_write) {
    return run([&](Env& env) { return attach_to_store(env, path, directory, access); });
  }
  const Layout layout{Id(), 2 * kMiB};
};
}  // namespace

TEST_CASE("the blocks of a raw device have their golden bytes") {
  Layout layout{Id(), 256 * kMiB};
  layout.id.bytes.fill(0x11);
  auto start = [](const ByteVector& bytes, std::size_t size) { return to_hex(ByteView(bytes).first(size)); };
  EXPECT_EQ(start(encode_layout(layout), 58),
            "56584456010028000000" + layout.id.hex() + "0000001000000000aa22a71614eb14ba");
  EXPECT_EQ(start(encode_binding({layout.id, 3}), 58),
            "56584442010028000000" + layout.id.hex() + "030000000000000075c36d2f2fea8522");
  TablePage page{.sequence = 2, .starts = 3};
  page.slots[0] = Slot{7, 1, 100};
  EXPECT_EQ(start(encode_page(layout, 5, page), 36),
            "ec3c3106a6e7e49f02000000000000000300000000000000070000000100000064000000");
  REQUIRE(!decode_page(layout, 4, encode_page(layout, 5, page)));
  EXPECT_EQ(layout.slot_offset(0), 128 * kKiB);
  EXPECT_EQ(layout.slots(), 8184);
}

TEST_CASE("a directory and a raw device that do not belong together are refused, and keep their data") {
  DeviceRig rig;
  REQUIRE(rig.run([](Env& env) { return sim::provide_device(env, "other", kMiB); }).ok());
  REQUIRE(rig.attach("other", "values").is(Code::bad_config));
  REQUIRE(rig.attach("", "values").is(Code::bad_config));
  REQUIRE(rig.attach("device", "empty").is(Code::bad_config));
  REQUIRE(rig.attach("other", ".").is(Code::bad_config));
  const ByteVector old = *rig.machine.drive().peek("values/DEVICE");
  REQUIRE(rig.open().ok());
  REQUIRE(rig.get(model_id(1)).ok());
  REQUIRE(rig.close().ok());
  rig.overwrite("values/DEVICE", old);
  REQUIRE(rig.open().is(Code::bad_config));
}

TEST_CASE("a raw device that was rolled back serves what it has, and the rest is reported") {
  DeviceRig rig;
  const ByteVector old = *rig.machine.drive().peek("device");
  rig.add(2);
  rig.overwrite("device", old);
  REQUIRE(rig.open().ok());
  REQUIRE(rig.get(model_id(1)).ok());
  REQUIRE(rig.damages.size() == 1);
  REQUIRE(rig.damages[0].id == model_id(2));
  REQUIRE(rig.put(model_id(2), model_bytes(2)).ok());
}

TEST_CASE("a raw device repairs either copy of its table, and is only read if both are damaged") {
  DeviceRig rig;
  auto damage = [&](std::uint64_t at) { REQUIRE(rig.machine.drive().flip_bit("device", at + 30, 0).ok()); };
  for (unsigned copy : {0u, 1u, 0u}) {
    for (std::uint32_t page : {0u, 1u}) damage(rig.layout.page_offset(copy, page));
    REQUIRE(rig.open().ok());
    REQUIRE(rig.get(model_id(1)).ok());
    REQUIRE(rig.close().ok());
  }
  for (unsigned copy : {0u, 1u}) damage(rig.layout.page_offset(copy, 1));
  REQUIRE(rig.open().is(Code::damaged));
  damage(0);
  REQUIRE(rig.open().is(Code::bad_config));
  auto disk = rig.attach("device", "values", DeviceDisk::Access::read_only);
  REQUIRE(disk.ok());
  EXPECT_EQ((*disk)->table().lost_pages(), 1);
  EXPECT_EQ((*disk)->table().segments().size(), 1);
}

TEST_CASE("the slots of a deleted segment are free when the deletion is durable and its readers are done") {
  DeviceRig rig;
  auto disk = rig.attach("device", "values");
  SlotTable& table = (*disk)->table();
  REQUIRE(table.create(2).ok());
  const DiskSpace before = table.space();
  auto reader = table.segments().at(1);
  table.remove(1);
  table.remove(2);
  EXPECT_EQ(table.space().available, before.available);
  REQUIRE(rig.run([&](Env&) { return table.commit(); }).ok());
  EXPECT_EQ(table.space().available, before.available + rig.layout.slot_bytes());
  reader.reset();
  EXPECT_EQ(table.space().available, before.total);
}

TEST_CASE("a full raw device refuses values, and takes as many again after they are erased") {
  DeviceRig rig;
  REQUIRE(rig.open().ok());
  const ByteVector bytes(20'000, 7);
  for (int round = 0; round < 4; ++round) {
    std::uint64_t end = 2;
    while (rig.put(model_id(end), bytes).ok()) ++end;
    REQUIRE(rig.put(model_id(end), bytes).is(Code::no_space));
    EXPECT_GT(end, 80);
    for (std::uint64_t n = 2; n < end; ++n) REQUIRE(rig.erase(model_id(n), rig.get(model_id(n))->number).ok());
    REQUIRE(rig.reclaim().ok());
  }
  REQUIRE(rig.damages.empty());
}

TEST_CASE("a raw device that fails is noticed although the directory works") {
  DeviceRig rig;
  auto disk = rig.attach("device", "values");
  OpenOptions options;
  options.direct = true;
  auto probe = [&](Env&) { return (*disk)->open("values/STORE", options); };
  REQUIRE(rig.run(probe).ok());
  rig.machine.drive().fail({.path = "device"});
  REQUIRE(rig.run(probe).is(Code::io_error));
}

}  // namespace vnetfs::wal::device
