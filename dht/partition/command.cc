#include "dht/partition/command.h"

#include <algorithm>

#include "dht/partition/limits.h"

namespace vnetfs::dht {

namespace {

constexpr std::size_t kBatchItemBytes = 64;  // a condition or a write without keys and values
constexpr std::size_t kPayerBytes = 2;

// An upper estimate of the encoded size.
std::size_t bytes_of(const Batch& batch) {
  std::size_t bytes = 0;
  for (const Condition& condition : batch.conditions)
    bytes += condition.key.name.size() + condition.end.size() + kBatchItemBytes;
  for (const Write& write : batch.writes)
    bytes += write.key.name.size() + (write.value ? write.value->size() : 0) + kBatchItemBytes;
  return bytes;
}

}  // namespace

ByteVector encode_command(const Command& command) {
  ByteVector bytes;
  bytes.reserve(sizeof(Command) + bytes_of(command.batch));
  Encoder encoder(bytes);
  encoder.put(static_cast<std::uint8_t>(kCommandFormat | (command.batch.adds_data ? kAddsDataBit : 0)));
  encoder.put(command);
  return bytes;
}

ByteVector encode_command(const Command& command, std::uint16_t payer) {
  ByteVector bytes = encode_command(command);
  if (payer == 0) return bytes;
  bytes[0] |= kHasPayerBit;
  bytes.push_back(static_cast<std::uint8_t>(payer));
  bytes.push_back(static_cast<std::uint8_t>(payer >> 8));
  return bytes;
}

std::uint16_t payer_of_command(ByteView bytes) {
  if (bytes.size() <= kPayerBytes || (bytes[0] & kHasPayerBit) == 0) return 0;
  return static_cast<std::uint16_t>(bytes.last(kPayerBytes)[0] | bytes.back() << 8);
}

Result<Command> decode_command(ByteView bytes) {
  if (bytes.empty()) return Error(Code::bad_message, "empty command");
  if ((bytes[0] & ~(kAddsDataBit | kHasPayerBit)) != kCommandFormat)
    return Error(Code::unsupported_version, "unsupported command format");
  if ((bytes[0] & kHasPayerBit) != 0) {
    if (payer_of_command(bytes) == 0) return Error(Code::bad_message, "the command lacks its payer");
    bytes = bytes.first(bytes.size() - kPayerBytes);
  }
  ASSIGN_OR_RETURN(Command command, decode<Command>(bytes.subspan(1)));
  command.batch.adds_data = (bytes[0] & kAddsDataBit) != 0;
  return command;
}

Status validate(const Batch& batch) {
  if (batch.conditions.size() > kBatchItemsMax || batch.writes.size() > kBatchItemsMax)
    return Error(Code::too_large, "too many conditions or writes in one batch");
  for (const Condition& condition : batch.conditions) {
    if (condition.key.name.size() > kRecordNameMax) return Error(Code::invalid_argument, "record name too long");
    if (condition.end.size() > kRecordNameMax) return Error(Code::invalid_argument, "end of a range too long");
  }
  std::vector<const Key*> written;
  written.reserve(batch.writes.size());
  for (const Write& write : batch.writes) {
    if (write.key.name.size() > kRecordNameMax) return Error(Code::invalid_argument, "record name too long");
    if (write.value && write.value->size() > kRecordValueMax) return Error(Code::too_large, "record value too large");
    written.push_back(&write.key);
  }
  if (bytes_of(batch) > kBatchBytesMax) return Error(Code::too_large, "batch too large");
  auto below = [](const Key* a, const Key* b) { return *a < *b; };
  auto same = [](const Key* a, const Key* b) { return *a == *b; };
  std::sort(written.begin(), written.end(), below);
  if (std::adjacent_find(written.begin(), written.end(), same) != written.end())
    return Error(Code::invalid_argument, "batch writes a key twice");
  return Status();
}

Status validate(const Command& command) {
  if (command.participants.size() > kParticipantsMax)
    return Error(Code::too_large, "transaction spans too many partitions");
  if (command.keys.size() > kBatchItemsMax) return Error(Code::too_large, "too many keys in one command");
  if (std::ranges::any_of(command.keys, [](const Key& key) { return key.name.size() > kRecordNameMax; }))
    return Error(Code::invalid_argument, "record name too long");
  if (std::ranges::adjacent_find(command.keys, std::greater_equal<>()) != command.keys.end())
    return Error(Code::invalid_argument, "the keys must be sorted and distinct");
  return validate(command.batch);
}

}  // namespace vnetfs::dht
