// The encoding of all file system records. If a line changes, existing data becomes unreadable.
#include <sstream>

#include "node/managers/ledger/ledger_records.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/attempt.h"
#include "node/model/schema/chunk_record.h"
#include "node/model/schema/departure.h"
#include "node/model/schema/edit_records.h"
#include "node/model/schema/footprint.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/session.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/snapshot_index.h"
#include "node/model/schema/trash.h"
#include "node/model/schema/write_lease.h"
#include "tests/unit/node/golden_schema.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// Sets every field to a different value, so that swapped fields are detected.
class RecordFiller {
 public:
  template <class... Fields>
  void operator()(Fields&... fields) {
    (fill(fields), ...);
  }

 private:
  template <class T>
  void fill(T& value) {
    if constexpr (std::is_same_v<T, bool>) {
      value = true;
    } else if constexpr (std::is_integral_v<T>) {
      value = static_cast<T>(next());
    } else if constexpr (std::is_enum_v<T>) {
      value = max_enum_value(T());
    } else {
      value.visit_fields(*this);
    }
  }
  void fill(std::string& text) { text = "text" + std::to_string(next()); }
  void fill(ByteVector& bytes) { bytes = {next(), next()}; }
  void fill(Id& id) { id.bytes[0] = next(); }
  template <std::size_t N>
  void fill(std::array<std::uint8_t, N>& bytes) {
    bytes[0] = next();
  }
  template <class T>
  void fill(std::vector<T>& list) {
    list.resize(1);
    fill(list[0]);
  }
  template <class T>
  void fill(std::optional<T>& value) {
    fill(value.emplace());
  }
  void fill(Stripe& stripe) {
    stripe.visit_fields(*this);
    stripe.layout.code = {4, 2};
    stripe.layout.stored_size = kCodedBytesMin;
    stripe.shards[0].shard = shard_form(stripe.layout, 3);
  }
  void fill(MerkleTree& tree) {
    tree.visit_fields(*this);
    tree.size = 4;
  }
  void fill(const Extensions&) {}
  std::uint8_t next() { return static_cast<std::uint8_t>(++last_ % 120 + 1); }
  unsigned last_ = 0;
};

template <class T>
void expect_golden(const std::string& name) {
  T record{};
  RecordFiller filler;
  record.visit_fields(filler);
  ByteVector bytes = encode_record(record);
  std::string line = name + " " + to_hex(bytes) + "\n";
  INFO("expected in golden_schema.h:\n", line);
  EXPECT_NE(std::string(kGoldenFileRecords).find("\n" + line), std::string::npos);
  auto again = decode_record<T>(bytes);
  REQUIRE(again.ok());
  EXPECT_EQ(to_hex(encode_record(*again)), to_hex(bytes));
  // Only extensions at the end may be missing: those of the record, and before them those of its last field.
  auto is_extensions = [](ByteView part) { return Decoder(part).finish_extensible().ok(); };
  const std::size_t own_extensions = name == "Entry" ? 1 + encode(TenantTag(0)).size() : name == "SnapshotRecord";
  const std::size_t end_of_field = bytes.size() - own_extensions;
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    const ByteView missing = ByteView(bytes).subspan(size);
    const bool ends_rule = name == "DirectorySettings" && missing.front() == 0 && is_extensions(missing.subspan(1));
    const bool ends_field = size <= end_of_field && is_extensions(missing.first(end_of_field - size));
    if (!ends_rule && !is_extensions(missing) && !ends_field)
      EXPECT(!decode_record<T>(ByteView(bytes).first(size)).ok());
  }
  bytes[0] = T::kFormat + 1;
  EXPECT(decode_record<T>(bytes).is(Code::unsupported_version));
}

}  // namespace

TEST_CASE("an inode without its extensions can be read") {
  Inode inode;
  inode.size = 5;
  const ByteVector bytes = encode_record(inode);
  const std::size_t extensions = 10 + sizeof(inode.holes);  // their length, and nine fields of one byte
  EXPECT_EQ(encode_record(*decode_record<Inode>(ByteView(bytes).first(bytes.size() - extensions))), bytes);
}

TEST_CASE("all file system records have their specified bytes") {
  expect_golden<DirectoryHeader>("DirectoryHeader");
  expect_golden<PartHeader>("PartHeader");
  expect_golden<PartFork>("PartFork");
  expect_golden<PartModified>("PartModified");
  expect_golden<Entry>("Entry");
  expect_golden<Inode>("Inode");
  expect_golden<SmallContent>("SmallContent");
  expect_golden<EditRecord>("EditRecord");
  expect_golden<OperationRecord>("OperationRecord");
  expect_golden<Upload>("Upload");
  expect_golden<Release>("Release");
  expect_golden<Reference>("Reference");
  expect_golden<ChunkRecord>("ChunkRecord");
  expect_golden<SessionRecord>("SessionRecord");
  expect_golden<OpenFileRecord>("OpenFileRecord");
  expect_golden<FileLocks>("FileLocks");
  expect_golden<LockHold>("LockHold");
  expect_golden<CancelledAttempt>("CancelledAttempt");
  expect_golden<Departure>("Departure");
  expect_golden<Footprint>("Footprint");
  expect_golden<WriteLease>("WriteLease");
  expect_golden<SnapshotRecord>("SnapshotRecord");
  expect_golden<IndexedUpload>("IndexedUpload");
  expect_golden<TrashRecord>("TrashRecord");
  expect_golden<PendingEvents>("PendingEvents");
  expect_golden<LedgerHead>("LedgerHead");
  expect_golden<LedgerSegment>("LedgerSegment");
  expect_golden<AppendedEvents>("AppendedEvents");
  expect_golden<TrashedNames>("TrashedNames");
  expect_golden<DirectorySettings>("DirectorySettings");
}

TEST_CASE("file system records have their specified keys") {
  Id directory;
  directory.bytes[0] = 7;
  Part part = Part().child(0xc0000000);
  EXPECT_EQ(partition_key_of(directory, Part()).hex(), directory.hex());
  EXPECT_EQ(partition_key_of(directory, part).short_hex(), kGoldenPartPlace);
  EXPECT_EQ(hash_of("moon.txt"), kGoldenNameHash);
  EXPECT_EQ(to_hex(entry_key(directory, "moon").name), "206d6f6f6e");
  EXPECT_EQ(to_hex(kRootDirectory.bytes), std::string(62, '0') + "01");
}

TEST_CASE("a modified receipt is refused") {
  ReceiptSealer sealer(as_bytes("secret")), other(as_bytes("another"));
  Receipt receipt;
  receipt.copy = CopyNumber(3, 4);
  sealer.seal(receipt);
  EXPECT(sealer.sealed(receipt));
  EXPECT(!other.sealed(receipt));
  Receipt changed = receipt;
  changed.durable = true;
  EXPECT(!sealer.sealed(changed));
  changed = receipt;
  changed.copy.sequence = 5;
  EXPECT(!sealer.sealed(changed));
}
