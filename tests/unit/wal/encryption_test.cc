#include <map>
#include <set>

#include "tests/unit/wal/rig.h"
#include "tests/unit/wal/value_store_model.h"
#include "tests/unit/wal/value_store_rig.h"
#include "wal/checkpoint.h"
#include "wal/value_store/inspect.h"

namespace vnetfs::wal {

namespace {
using values::model_id;
using DiskImage = std::map<std::string, std::string>;
constexpr std::string_view kKnownText = "a known plaintext";

std::string known_text(std::size_t size) {
  std::string text;
  while (text.size() < size) text += kKnownText;
  return text.substr(0, size);
}

DiskImage image_of(sim::Machine& machine, const std::string& directory = ".") {
  DiskImage image;
  const auto entries = machine.drive().files().list(directory);
  for (const DirectoryEntry& entry : *entries) {
    const std::string path = directory + "/" + entry.name;
    if (entry.directory) image.merge(image_of(machine, path));
    if (!entry.directory) image[path] = as_text(*machine.drive().peek(path));
  }
  return image;
}

bool reveals(const DiskImage& image, std::string_view text) {
  return std::ranges::any_of(image,
                             [text](const auto& file) { return (file.first + file.second).find(text) != text.npos; });
}

Task<Status> save_text(Env& env, std::string text, const Cipher* cipher) {
  CO_ASSIGN_OR_RETURN(auto writer, co_await CheckpointWriter::create(env, "wal", "state", 1, cipher));
  CO_RETURN_IF_ERROR(co_await writer->write(as_bytes(text)));
  co_return co_await writer->finish();
}

Task<Result<std::string>> load_text(Env& env, const Cipher* cipher) {
  CO_ASSIGN_OR_RETURN(auto reader, co_await CheckpointReader::open(env, "wal/state", cipher));
  for (std::string text;;) {
    CO_ASSIGN_OR_RETURN(ByteView part, co_await reader->next());
    if (part.empty()) co_return text;
    text += as_text(part);
  }
}
}  // namespace

TEST_CASE("a cipher derives its keys as specified, and any start opens what another has sealed") {
  sim::Dice dice(1);
  const auto cipher = numbered_cipher(1, dice), later = numbered_cipher(1, dice);
  EXPECT_EQ(cipher->key_id(), 0x366c1c14170284f7u);
  EXPECT_EQ(cipher->encipher(Id()).hex(), "4e7c188887da2c869cf4b891a1979a07493b323bfce27605686c8f6fa1a54020");
  EXPECT(later->decipher(cipher->encipher(model_id(1))) == model_id(1));
  const SecretKey data_key(std::array<std::uint8_t, SecretKey::kSize>{1});
  const ByteView context = as_bytes("context");
  // More keys than are cached.
  for (std::uint64_t key = 0; key < 70; ++key) {
    const ByteVector plain = to_vector(as_bytes(known_text(key)));
    ByteVector sealed = cipher->seal(context, plain), name = to_vector(ByteView(sealed).first(24)), out(key);
    store_le(name.data() + 16, key);
    Nonce nonce{};
    store_le(nonce.data(), key << 20);
    REQUIRE(aead_open(data_key.derive("vortex message", name), nonce, context, ByteView(sealed).subspan(40),
                      ByteView(sealed).subspan(24, 16), out));
    REQUIRE(later->open(as_bytes("other"), sealed).is(Code::damaged));
    REQUIRE(*later->open(context, sealed) == plain);
    REQUIRE(later->open(context, ByteView(sealed).first(key)).is(Code::damaged));
    sealed[key] ^= 1;
    REQUIRE(later->open(context, sealed).is(Code::damaged));
    cipher->reserve_nonces((1 << 20) - 1);
  }
}

TEST_CASE("a log and a checkpoint hide their content, and refuse any other key without a change") {
  for (std::uint8_t key = 0; key < 2; ++key) {
    test::Rig rig;
    rig.use_key(key);
    auto append = [](Env&, Log& log) { return test::append_text(log, 1, known_text(500)); };
    auto load = [&rig](Env& env) { return load_text(env, rig.cipher.get()); };
    REQUIRE(rig.with_log<BatchPosition>(append).ok());
    for (std::size_t size : {0, 65'440, 65'441, 1'200'000}) {
      REQUIRE(rig.world.run(rig.machine, [&](Env& env) { return save_text(env, known_text(size), rig.cipher.get()); })
                  .ok());
      REQUIRE(*rig.world.run(rig.machine, load) == known_text(size));
    }
    const DiskImage image = image_of(rig.machine);
    EXPECT_EQ(reveals(image, kKnownText), key == 0);
    for (int other : {1 - key, 2}) {
      rig.use_key(static_cast<std::uint8_t>(other));
      EXPECT(rig.reopen().is(Code::bad_config));
      EXPECT(rig.inspect().is(Code::bad_config));
      EXPECT(rig.world.run(rig.machine, load).is(Code::bad_config));
      EXPECT(image_of(rig.machine) == image);
    }
    rig.use_key(key);
    EXPECT_EQ(rig.reopen()->at(1).at(0).text, known_text(500));
    const auto block =
        decode_checkpoint_block(as_bytes(image.at("./wal/state")).first(kCheckpointBlock), 0, rig.cipher.get());
    EXPECT(as_text(block.value().payload).starts_with(kKnownText));
    REQUIRE(rig.machine.drive().flip_bit("wal/state", 50, 1).ok());  // in the key id
    EXPECT(rig.world.run(rig.machine, load).ok());
    REQUIRE(rig.machine.drive().flip_bit("wal/state", kCheckpointBlock, 1).ok());
    EXPECT(rig.world.run(rig.machine, load).is(Code::damaged));
  }
}

TEST_CASE("no value and no id is found in segments, index checkpoints or the quarantine of an encrypted store") {
  values::StoreRig rig;
  rig.key = plain_or_encrypted();
  for (std::uint64_t device_bytes : {std::size_t(0), 4 * kMiB}) {
    rig.device_bytes = device_bytes;
    REQUIRE(rig.open().ok());
    for (std::uint64_t n : {0, 1, 2, 3, 3}) REQUIRE(rig.put(model_id(n), as_bytes(known_text(100 + n * 70'000))).ok());
    REQUIRE(rig.erase(model_id(1), rig.get(model_id(1))->number).ok());
    values::ScrubOptions scrub;
    scrub.matches_id = [](const Id& id, std::uint16_t, ByteView value) {
      return id != model_id(2) && as_text(value) == known_text(value.size());
    };
    REQUIRE_EQ(rig.run([&](Env&) { return rig.store->scrub(scrub); })->damaged, 1u);
    REQUIRE(rig.checkpoint().ok());
    const DiskImage image = image_of(rig.machine);
    EXPECT_EQ(reveals(image, kKnownText), rig.key == 0);
    EXPECT(!reveals(image, model_id(2).hex()));
    for (std::uint64_t n = 0; n < 4; ++n)
      EXPECT_EQ(reveals(image, as_text(model_id(n).bytes).substr(0, 8)), rig.key == 0);
    REQUIRE(rig.close().ok());
    rig.machine.kill();
    rig.machine.drive().erase();
  }
}

TEST_CASE("a store refuses any other key without a change, even if the files that name its key are damaged") {
  values::StoreRig rig;
  const std::uint8_t key = rig.key = plain_or_encrypted();
  REQUIRE(rig.open().ok());
  REQUIRE(rig.put(model_id(1), as_bytes(kKnownText)).ok());
  REQUIRE(rig.close().ok());
  sim::Dice dice(1);
  auto inspect_with = [&](std::uint8_t number) {
    const auto cipher = numbered_cipher(number, dice);
    return rig.run([&](Env& env) { return values::inspect(env, "values", cipher.get()); });
  };
  EXPECT(inspect_with(key)->values.at(0).id == model_id(1));
  EXPECT(inspect_with(2).is(Code::bad_config));
  REQUIRE(rig.run([](Env& env) { return replace_file(env.disk(), "values/left.tmp", ByteVector(64)); }).ok());
  for (const char* damaged : {"left", "STORE", "segment"}) {
    REQUIRE(rig.machine.drive().flip_bit(rig.files(damaged).at(0), 41, 0).ok());
    const DiskImage image = image_of(rig.machine);
    for (int other : {1 - key, 2}) {
      rig.key = static_cast<std::uint8_t>(other);
      REQUIRE(rig.open().is(Code::bad_config));
      EXPECT(image_of(rig.machine) == image);
    }
  }
  rig.key = key;
  REQUIRE(rig.open().ok());
  EXPECT(as_text(rig.get(model_id(1))->bytes) == kKnownText);
}

TEST_CASE("no nonce repeats over restarts, on a restored disk or on its clone") {
  values::StoreRig rig(1), clone(2);
  rig.key = clone.key = 1;
  // The ciphertext of zeros is the key stream.
  std::set<std::string> streams;
  auto start_and_write = [&streams](values::StoreRig& on, std::uint64_t first) {
    constexpr std::uint32_t kLength = 3 * kChunkCheckBlock;
    REQUIRE(on.open().ok());
    for (std::uint64_t n : {first, first + 1}) {
      REQUIRE(on.put(model_id(n), ByteVector(kLength)).ok());
      const ByteVector file = *on.machine.drive().peek(on.files("segment").back());
      for (std::size_t at = 0; at < kLength; at += kChunkCheckBlock)
        EXPECT(streams.insert(to_hex(ByteView(file).last(kLength).subspan(at, 16))).second);
    }
    REQUIRE(on.close().ok());
    on.machine.kill();
  };
  start_and_write(rig, 1);
  const auto backup = rig.machine.drive().back_up();
  start_and_write(rig, 3);
  for (values::StoreRig* on : {&rig, &clone}) {
    on->machine.drive().restore(backup);
    start_and_write(*on, 3);
  }
}

TEST_CASE("a block of an encrypted value is valid only at its position in that value") {
  sim::Dice dice(1);
  const auto cipher = numbered_cipher(1, dice);
  const values::RecordHeader header{.id = model_id(1), .length = 2 * kChunkCheckBlock, .encrypted = true};
  ByteVector stored(header.length), prefix(header.prefix_bytes());
  encode_record(header, seal_value(header, stored, stored, *cipher), 1, prefix, cipher.get());
  auto opens = [&](const values::RecordHeader& as, std::uint32_t block) {
    ByteVector bytes = to_vector(ByteView(stored).last(kChunkCheckBlock));
    return open_blocks(as, prefix, block, bytes, cipher.get());
  };
  EXPECT(values::value_intact(prefix, stored));
  EXPECT(opens(header, 1));
  EXPECT(!opens(header, 0));
  EXPECT(!opens({.id = model_id(2), .length = header.length, .encrypted = true}, 1));
  EXPECT(!opens({.form = 1, .id = header.id, .length = header.length, .encrypted = true}, 1));
}

}  // namespace vnetfs::wal
