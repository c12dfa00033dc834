// The commands in a partition's log and the outcomes of applying them.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "dht/partition/key_space.h"
#include "dht/records.h"

namespace vnetfs::dht {

// Identifies an operation for exactly-once execution. `session` is the log index at which the session was opened (0:
// none); the client numbers the operations of a session.
struct OperationId {
  std::uint64_t session = 0;
  std::uint64_t sequence = 0;
  auto operator<=>(const OperationId&) const = default;
  VORTEX_FIELDS(session, sequence)
};

// `operation` began the transaction; partition `home` holds its record.
struct TransactionId {
  PartitionNumber home = 0;
  OperationId operation;
  auto operator<=>(const TransactionId&) const = default;
  VORTEX_FIELDS(home, operation)
};

enum class CommandKind : std::uint8_t {
  open_session,
  close_session,
  batch,    // executed exactly once per operation
  prepare,  // checks the conditions and adds intents for everything read or written; at home also creates the record
  decide,   // at home: a pending transaction is committed or aborted; an earlier decision stands
  resolve,  // in other partitions: intents are applied or dropped
  finish,   // at home: all other partitions are resolved
  // The commands for `epoch`, see snapshot_epochs.h.
  pause,   // records cannot be changed until the epoch is kept, or given up by `resume` or `forget`
  resume,  // ends a pause for the epoch
  keep,    // at the end of a pause: the records as of this command stay readable
  forget,  // the epoch is not needed (any more)
  purge,   // removes `keys` from the epochs up to this one, except those that the present or a later epoch has
};
constexpr CommandKind max_enum_value(CommandKind) { return CommandKind::purge; }
constexpr bool has_batch(CommandKind kind) { return kind == CommandKind::batch || kind == CommandKind::prepare; }
constexpr bool concerns_epoch(CommandKind kind) { return kind >= CommandKind::pause; }

struct Command {
  CommandKind kind = CommandKind::batch;
  OperationId operation;                      // batch, prepare; close_session uses only the session
  std::uint64_t acknowledged = 0;             // the client waits for no operation of this session below this number
  Batch batch;                                // batch, prepare
  TransactionId transaction;                  // prepare, decide, resolve, finish
  bool commit = false;                        // decide, resolve
  std::vector<PartitionNumber> participants;  // prepare at home: all other partitions
  SnapshotEpoch epoch = 0;                    // encoded only in commands that concern one
  std::vector<Key> keys;                      // sorted and distinct; encoded only in a purge

  template <class Visitor>
  void visit_fields(Visitor& v) {
    v(kind, operation, acknowledged, batch, transaction, commit, participants);
    if (concerns_epoch(kind)) v(epoch);
    if (kind == CommandKind::purge) v(keys);
  }
  template <class Visitor>
  void visit_fields(Visitor& v) const {
    v(kind, operation, acknowledged, batch, transaction, commit, participants);
    if (concerns_epoch(kind)) v(epoch);
    if (kind == CommandKind::purge) v(keys);
  }
};

// Log entries start with one byte for the format, followed by the encoded command. The highest bit of this byte is set
// if the batch adds data, and the next one if two bytes for the payer follow the command.
inline constexpr std::uint8_t kCommandFormat = 1, kAddsDataBit = 0x80, kHasPayerBit = 0x40;
ByteVector encode_command(const Command& command);
// Replicas charge the time of applying it to `payer` (see LoopPayer). That has no effect on the outcome.
ByteVector encode_command(const Command& command, std::uint16_t payer);
std::uint16_t payer_of_command(ByteView bytes);
Result<Command> decode_command(ByteView bytes);
using CommandDecoder = Result<Command> (*)(ByteView);
// invalid_argument or too_large if no partition would execute it. To be checked before it is proposed.
Status validate(const Batch& batch);
Status validate(const Command& command);

enum class TransactionState : std::uint8_t { absent, pending, committed, aborted };
constexpr TransactionState max_enum_value(TransactionState) { return TransactionState::aborted; }

enum class OutcomeKind : std::uint8_t {
  done,               // `version`: the new session, or the version of everything written
  condition_failed,   // condition `failed` does not hold
  blocked,            // by intents of `transactions`; nothing was changed, and the operation may be retried
  without_effect,     // the operation had no effect and never will: retry under a new number
  unknown_session,    // the session does not exist here; nothing was changed
  transaction_state,  // `state` is the state of the transaction
  busy,               // nothing was changed
  invalid,            // nothing was changed
};
constexpr OutcomeKind max_enum_value(OutcomeKind) { return OutcomeKind::invalid; }

struct Outcome {
  OutcomeKind kind = OutcomeKind::invalid;
  Version version = 0;
  std::uint32_t failed = 0;
  std::optional<Record> found;
  std::vector<TransactionId> transactions;
  TransactionState state = TransactionState::absent;
  std::vector<PartitionNumber> participants;  // of a decided transaction: partitions that may still hold intents
  VORTEX_FIELDS(kind, version, failed, found, transactions, state, participants)
};

}  // namespace vnetfs::dht
