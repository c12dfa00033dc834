#include <filesystem>
#include <fstream>

#include "base/hash.h"
#include "base/real/os_random.h"
#include "chunker/salt.h"
#include "node/model/access/saved_access.h"
#include "tests/unit/base/real_world.h"
#include "tests/unit/test.h"
#include "tools/backup/entry_reader.h"
#include "tools/backup/prune.h"

namespace vnetfs::backup {
namespace {

// Made from docs/formats/backup.md, without this code.
constexpr std::string_view kGoldenSettings = "56584246020000db5e7e7b63615fa5";
constexpr std::string_view kFirstSettings = "5658424601000064bbb9d938736d4f";
constexpr std::string_view kGoldenChunk = "5658424f010000000f000000546865206d6f6f6e2069732075702e2b9385bf3f994deb";
constexpr std::string_view kGoldenEncrypted =
    "5658424f0100020202020202020202020202020202020202020202020202020202020202020215b243f76be4211e39f2e6750ed48c750084"
    "ae15867d6c2d1940aab9827e90f326ad94035bf3cec412f715f42e";
constexpr std::string_view kGoldenPage =
    "0000000000000000820000000300000000000000000000000000000000000000000000000000000000000000000100000000000000000100"
    "0000a0010000e803000064000000050000000000000006000000000000000000000000000000000000000000000000000000000000000000"
    "00000000000000000000000000000000000000000000000000000000000000000000000000000000000001000000040000006d6f6f6e8200"
    "000003000000000000000000000000000000000000000000000000000000000000000000000000000000000001000000a0010000e8030000"
    "6400000005000000000000000600000000000000000000000000000000000000000000000000000009000000000000000000000000000000"
    "0000000000000000000000000000000000000000000000000100000007070707070707070707070707070707070707070707070707070707"
    "0707070703000000090000000000000000000000";
constexpr std::string_view kGoldenSummary =
    "5658424f010004007c0000000700000008000000000000000303030303030303030303030303030303030303030303030303030303030303"
    "070000002f70686f746f73010100000000000000010000000000000009000000000000000000000000000000010000003a594c6646c95ea5"
    "5326a693ab5e49494c6db686e6c95eccaea5cc48d5154153b78935dae5c3f52f";

ByteVector golden_bytes(std::string_view hex) {
  ByteVector bytes(hex.size() / 2);
  REQUIRE(from_hex(hex, bytes));
  return bytes;
}

Id id_filled(std::uint8_t byte) {
  Id id;
  id.bytes.fill(byte);
  return id;
}

Entry entry_at(std::uint32_t depth, std::string name, node::FileType type = node::FileType::directory) {
  Entry entry;
  entry.depth = depth;
  entry.name = std::move(name);
  entry.inode.type = type;
  return entry;
}

// As a reader sees them, after the top directory.
bool accepted_tree(const std::vector<Entry>& entries) {
  ByteVector page;
  append_entry(entry_at(0, ""), page);
  for (const Entry& entry : entries) append_entry(entry, page);
  EntryOrder order;
  for (Decoder rest(page); rest.left() > 0;) {
    auto entry = take_entry(rest);
    if (!entry.ok() || !order.add(*entry).ok()) return false;
  }
  return true;
}

std::vector<Summary> backups_at(const std::vector<std::string>& times) {
  std::vector<Summary> backups(times.size());
  for (std::uint32_t i = 0; i < times.size(); ++i) {
    backups[i].number = i + 1;
    backups[i].time = parse_time_limit(times[i]).value();
  }
  return backups;
}

using Numbers = std::vector<std::uint32_t>;

TEST_CASE("the objects of a backup have their documented bytes") {
  EXPECT_EQ(to_hex(encode_settings(Settings())), kGoldenSettings);
  const ByteView content = as_bytes("The moon is up.");
  const ObjectKey key = key_of_content(ObjectKind::chunk, content);
  const ObjectCodec plain, encrypted{SecretKey(id_filled(1).bytes)};
  EXPECT_EQ(to_hex(plain.encode(plain.name_of(key), key.kind, content, Id())), kGoldenChunk);
  EXPECT_EQ(to_hex(encrypted.encode(encrypted.name_of(key), key.kind, content, id_filled(2))), kGoldenEncrypted);
  EXPECT(equal(encrypted.decode(encrypted.name_of(key), golden_bytes(kGoldenEncrypted))->content, content));
}

TEST_CASE("large chunks of backups in the first format, which are named by their SHA-256, stay readable") {
  EXPECT(decode_settings(golden_bytes(kFirstSettings)).ok());
  const ByteVector content(100'000, 'a'), other(100'000, 'b');
  const ObjectCodec codec;
  const std::uint64_t salt = 7;
  const Id name = codec.name_of({ObjectKind::chunk, chunker::salted(sha256(content), salt)});
  EXPECT(codec.decode(name, codec.encode(name, ObjectKind::chunk, content, Id(), salt)).ok());
  EXPECT(!codec.decode(name, codec.encode(name, ObjectKind::chunk, other, Id(), salt)).ok());
}

TEST_CASE("summaries and pages of backups in the first format stay readable") {
  const Summary summary =
      decode_summary(ObjectCodec().decode(summary_name(7), golden_bytes(kGoldenSummary))->content).value();
  const ByteVector page = golden_bytes(kGoldenPage);
  EXPECT_EQ(summary.path, "/photos");
  EXPECT((summary.from_snapshot && summary.bytes == 9 && summary.pages == std::vector{sha256(page)}));
  Decoder rest(page);
  EXPECT(take_entry(rest)->inode.type == node::FileType::directory);
  const Entry file = take_entry(rest).value();
  EXPECT((rest.finished() && file.name == "moon" && file.inode.size == 9 && file.inode.attributes.uid == 1000));
  EXPECT((file.extents.at(0).chunk == id_filled(7) && file.extents.at(0).offset == 3));
}

TEST_CASE("the policies of directories follow the fields of a summary") {
  const ByteVector without = ObjectCodec().decode(summary_name(7), golden_bytes(kGoldenSummary))->content;
  Summary summary = decode_summary(without).value();
  EXPECT_EQ(encode_summary(summary), without);
  summary.policies["/a"] = {.trash_s = 3, .quota_bytes = 1, .quota_files = 2};
  ByteVector content = encode_summary(summary);
  SUBCASE("in one record") {}
  SUBCASE("with the separate quota of earlier backups") {
    content = without;
    std::ranges::copy(golden_bytes("020000002f610012000000010100000000000000020000000000000000"
                                   "020000002f61011300000002010300000000000000080000000000000000"),
                      std::back_inserter(content));
  }
  EXPECT(decode_summary(content).value().policies == summary.policies);
  content.pop_back();
  EXPECT(decode_summary(content).is(Code::damaged));
}

TEST_CASE("a schedule of snapshots in the previous format is converted") {
  ByteVector bytes = golden_bytes("01010300000001000000100e0000180000000101");
  const auto policy = node::decode_record<node::DirectorySettings>(bytes).value();
  EXPECT((policy.trash_s == 3U && policy.audit));
  EXPECT_EQ(node::format_snapshot_rules(policy.snapshots), "1h:24");
  bytes.pop_back();
  EXPECT(node::decode_record<node::DirectorySettings>(bytes).is(Code::damaged));
}

TEST_CASE("accounts and bucket policies in the previous format are converted") {
  const std::string rules = "01000000020000002f6103", empty = "00000000";
  const std::string user = "0110270000" + rules + "0000000000000000" + empty + "020000002f680000";
  const std::string policy = "020000007b7d" + empty + empty + rules + "00", acl = empty + empty + empty + empty + "00";
  const std::string bucket = "01" + Id().hex() + policy + acl + "00" + empty + "00";
  const auto read = node::decode_saved_access({{"bucket:/a", golden_bytes(bucket)},
                                               {"counter", golden_bytes("011127000000")},
                                               {"user:ada", golden_bytes(user)}});
  REQUIRE(read.ok());
  EXPECT_EQ(read->ids_from, 10001);
  EXPECT_EQ(read->users.at("ada").home, "/h");
  EXPECT_EQ(node::to_string(read->users.at("ada").rules.at(0)), "rw:/a");
  EXPECT_EQ(read->buckets.at("/a").policy.text, "{}");
  EXPECT(read->buckets.at("/a").policy.rules == read->users.at("ada").rules);
}

TEST_CASE("accounts and the ledger follow the fields of a summary") {
  const ByteVector without = ObjectCodec().decode(summary_name(7), golden_bytes(kGoldenSummary))->content;
  Summary summary = decode_summary(without).value();
  summary.administration = {.access = {{"a", ByteVector(1, 7)}}, .ledger = {Id()}, .checkpoint = "c"};
  const ByteVector content = encode_summary(summary);
  EXPECT_EQ(to_hex(ByteView(content).subspan(without.size())),
            "00000000024600000000010000000100000061010000000701000000" + Id().hex() +
                "01000000630d00000000000000000000000000");
  EXPECT_EQ(encode(decode_summary(content)->administration), encode(summary.administration));
  // As written before the last extension was added.
  const std::string older = to_hex(without) + "00000000024500000000010000000100000061010000000701000000" + Id().hex() +
                            "01000000630c000000000000000000000000";
  EXPECT_EQ(encode(decode_summary(golden_bytes(older.c_str()))->administration), encode(summary.administration));
}

TEST_CASE("an object of a backup is refused if a byte, its name or the key differs") {
  const ByteVector content(300, 'x');
  const ObjectKey key = key_of_content(ObjectKind::chunk, content);
  for (const ObjectCodec& codec : {ObjectCodec(), ObjectCodec(SecretKey(id_filled(1).bytes))}) {
    const Id name = codec.name_of(key);
    ByteVector file = codec.encode(name, key.kind, content, id_filled(2));
    EXPECT_LT(file.size(), content.size());
    EXPECT_EQ(codec.decode(name, file)->content, content);
    EXPECT(codec.decode(id_filled(3), file).is(Code::damaged));
    EXPECT(ObjectCodec(SecretKey(id_filled(4).bytes)).decode(name, file).is(Code::damaged));
    EXPECT(codec.decode(name, codec.encode(name, key.kind, as_bytes("other"), id_filled(2))).is(Code::damaged));
    for (std::uint8_t& byte : file) {
      byte ^= 1;
      EXPECT(codec.decode(name, file).is(Code::damaged));
      byte ^= 1;
    }
  }
  EXPECT(ObjectCodec().decode(summary_name(8), golden_bytes(kGoldenSummary)).is(Code::damaged));
}

TEST_CASE("no entry of a backup leads out of its directory") {
  const auto link = node::FileType::symlink;
  EXPECT(accepted_tree({entry_at(1, "a"), entry_at(2, "z", link), entry_at(1, "b", link)}));
  for (const std::string& name : {std::string(".."), {"."}, {""}, {"a/b"}, {"/"}, std::string("a\0b", 3)})
    EXPECT(!accepted_tree({entry_at(1, name)}));
  EXPECT(!accepted_tree({entry_at(1, "a", link), entry_at(2, "passwd")}));
  EXPECT(!accepted_tree({entry_at(1, "a", link), entry_at(1, "a")}));
  EXPECT(!accepted_tree({entry_at(1, "a", link), entry_at(1, "b"), entry_at(1, "a")}));
  EXPECT(!accepted_tree({entry_at(2, "a")}));
  EXPECT(!accepted_tree({entry_at(0, "")}));
}

TEST_CASE("retention keeps the latest backup of each day, week and month") {
  // The 21st is a Monday.
  auto backups = backups_at({"2026-11-02", "2026-11-30", "2026-12-20", "2026-12-21 08:00", "2026-12-21", "2026-12-22"});
  EXPECT_EQ(expired_backups(backups, {.last = 3}), Numbers{1, 2, 3});
  EXPECT_EQ(expired_backups(backups, {.daily = 3}), Numbers{1, 2, 4});
  EXPECT_EQ(expired_backups(backups, {.weekly = 2}), Numbers{1, 2, 4, 5});
  EXPECT_EQ(expired_backups(backups, {.last = 2, .monthly = 9}), Numbers{1, 3, 4});
  backups[4].left_out = backups[5].left_out = 1;
  EXPECT_EQ(expired_backups(backups, {.last = 1}), Numbers{1, 2, 3, 5});
}

TEST_CASE("retention keeps the last backup before a rollback, and the last one of a former cluster") {
  auto backups = backups_at({"2026-12-01", "2026-12-02", "2026-12-03", "2026-12-04", "2026-12-05", "2026-12-06"});
  backups[0].cluster.bytes[0] = backups[1].cluster.bytes[0] = 1;
  EXPECT_EQ(expired_backups(backups, {.last = 1}), Numbers{1, 3, 4, 5});
  backups[4].administration.follows_rollback = true;
  EXPECT_EQ(expired_backups(backups, {.last = 1}), Numbers{1, 3});
}

TEST_CASE("the time of a backup to restore includes the whole day, minute or second") {
  EXPECT_EQ(*parse_time_limit("1970-01-01"), 86'400'000'000'000 - 1);
  EXPECT_EQ(*parse_time_limit("1970-01-01T00:01"), 120'000'000'000 - 1);
  EXPECT_EQ(*parse_time_limit("1970-01-01 00:00:02"), 3'000'000'000 - 1);
  for (const char* wrong : {"", "2026-02-30", "2026-12-22 25:00", "9999-01-01", "1969-01-01", "22.12.2026"})
    EXPECT(parse_time_limit(wrong).is(Code::invalid_argument));
}

TEST_CASE("a directory of the first format can be read and pruned, but takes no further backups") {
  TestDirectory directory("/tmp");
  OsRandom random;
  auto open = [&](Repository::Use use) {
    return Repository::open(local_storage(directory / "backup"), use, std::nullopt, random);
  };
  REQUIRE(open(Repository::Use::add).ok());
  EXPECT(open(Repository::Use::add).ok());
  std::ofstream(directory / "backup/format") << as_text(golden_bytes(kFirstSettings));
  EXPECT(open(Repository::Use::add).is(Code::unsupported_version));
  EXPECT(open(Repository::Use::read).ok());
  EXPECT(open(Repository::Use::remove).ok());
}

TEST_CASE("pruning backups in many passes removes exactly what is not needed") {
  TestDirectory directory(std::filesystem::exists("/dev/shm") ? "/dev/shm" : "/tmp");
  OsRandom random;
  const auto repository =
      Repository::open(local_storage(directory / "backup"), Repository::Use::add, std::nullopt, random).value();
  auto add = [&repository](ObjectKind kind, ByteView content) {
    const ObjectKey key = key_of_content(kind, content);
    REQUIRE(repository->stage(repository->name_of(key), kind, content, Id()).ok());
    return key.hash;
  };
  Entry file = entry_at(1, "file", node::FileType::regular);
  std::vector<Extent> extents;
  for (std::uint32_t i = 0; i < 40; ++i) {
    const Id chunk = add(ObjectKind::chunk, encode(i));
    if (i % 2 == 0) extents.push_back(Extent{chunk, 0, 4});
  }
  file.extent_lists.push_back(add(ObjectKind::extents, encode(extents)));
  ByteVector page;
  append_entry(entry_at(0, ""), page);
  append_entry(file, page);
  Summary summary;
  summary.number = 1;
  summary.path = "/";
  summary.pages.push_back(add(ObjectKind::page, page));
  REQUIRE((repository->adopt_staged().ok() && repository->add(summary, Id()).ok()));

  EXPECT_EQ(prune_backups(*repository, {}, 3)->objects, 20);
  for (const Extent& extent : extents) EXPECT(repository->read(ObjectKey{ObjectKind::chunk, extent.chunk}).ok());
  EXPECT_EQ(prune_backups(*repository, {1}, 3)->objects, 22);
}

}  // namespace
}  // namespace vnetfs::backup
