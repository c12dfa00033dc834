#include "tests/next/next_level.h"

#include "net/typed_handlers.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/record_codec.h"
#include "node/server/metadata/metadata.h"

namespace vnetfs::net {
// Has the leader of the decisions write a record for the caller.
VORTEX_MESSAGE_TAG(2000, Enrol, Empty, Empty, 1 * kKiB, 0, 0, frame, true, member, normal)
}  // namespace vnetfs::net

namespace vnetfs::next_level {

namespace {

constexpr Duration kTimeout = seconds(2), kPeriod = seconds(1);

struct EnrolCommand {
  static constexpr std::uint8_t kFormat = dht::kCommandFormat + 1;
  std::uint64_t session = 0;
  NodeId node;
  VORTEX_FIELDS(session, node)
};

struct MarkedHeader {
  static constexpr std::uint8_t kFormat = node::DirectoryHeader::kFormat;
  node::DirectoryHeader header;
  net::FormatLevel mark = 0;
  VORTEX_FIELDS(header, kExtensions, mark)
};

dht::Key enrolment_key(const NodeId& id) {
  return {dht::DecisionStore::partition_key(), to_vector(as_bytes("z" + id.hex()))};
}

Result<dht::Command> decode_any_command(ByteView bytes) {
  const auto enrol = node::decode_record<EnrolCommand>(bytes);
  if (!enrol.ok()) return dht::decode_command(bytes);
  dht::Command command{.operation = {enrol->session, 1}};
  command.batch.writes.push_back({.key = enrolment_key(enrol->node), .value = ByteVector(1, 1)});
  return command;
}

Task<Status> serve_enrol(dht::Membership* membership, node::Metadata* metadata, net::RequestContext context,
                         net::Empty) {
  if (membership->settings().format_level < kLevel) co_return Code::unsupported;
  const auto group = dht::partition_of(dht::DecisionStore::partition_key(), membership->settings().partitions);
  const ByteVector opening = dht::encode_command({.kind = dht::CommandKind::open_session});
  CO_ASSIGN_OR_RETURN(const ByteVector answer, co_await metadata->host().propose(group, opening, context.deadline));
  CO_ASSIGN_OR_RETURN(const auto opened, decode<dht::Outcome>(answer));
  const ByteVector command = node::encode_record(EnrolCommand{opened.version, context.peer->id});
  CO_RETURN_IF_ERROR(co_await metadata->host().propose(group, command, context.deadline));
  co_return Status();
}

// Succeeds when the root directory has the new field.
Task<Status> mark_root(dht::Records& records) {
  const dht::Key key = node::key_of(node::kRootDirectory, node::RecordKind::header);
  CO_ASSIGN_OR_RETURN(const auto record, co_await records.get(key, kTimeout));
  if (!record) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(MarkedHeader root, node::decode_record<MarkedHeader>(record->value));
  if (std::exchange(root.mark, kLevel) == kLevel) co_return Status();
  dht::Batch batch;
  batch.conditions.push_back({.key = key, .version = record->version});
  batch.writes.push_back({.key = key, .value = node::encode_record(root)});
  CO_RETURN_IF_ERROR(co_await records.commit(std::move(batch), kTimeout));
  co_return Code::stale;
}

// The message is sent too early on purpose: ordinary nodes must answer with an error, and keep the connection.
Task<Status> use_level(dht::Membership& membership, node::Metadata& metadata) {
  if (!membership.takes_part()) co_return Code::busy;
  const std::vector<dht::Member> members = membership.directory().all();
  const net::Empty request;
  for (const dht::Member& member : members) {
    if (member.id == membership.id() || member.health != dht::Health::alive || !dht::is_member(member.state)) continue;
    const net::Target target(member.id, member.address);
    const auto reply = co_await membership.peers().call<net::Enrol>(target, request, net::CallOptions(kTimeout));
    if (reply.is(Code::cancelled)) co_return Code::cancelled;
  }
  if (membership.settings().format_level < kLevel) co_return Code::busy;
  CO_RETURN_IF_ERROR(co_await mark_root(metadata.records()));
  // The leader does not call itself, so any member's record counts.
  for (const dht::Member& member : members) {
    CO_ASSIGN_OR_RETURN(const auto record, co_await metadata.records().get(enrolment_key(member.id), kTimeout));
    if (record) co_return Status();
  }
  co_return Code::not_found;
}

Task<void> use_level_when_allowed(Env& env, dht::Membership& membership, node::Metadata& metadata) {
  Status used = Code::busy;
  while (!used.ok() && !used.is(Code::cancelled)) {
    used = co_await sleep_for(env, kPeriod);
    if (used.ok()) used = co_await use_level(membership, metadata);
  }
  if (used.ok()) env.metrics().gauge(kUsedGauge, "1 if the additions of the next level were used").set(1);
}

Task<void> extend(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, node::Metadata& metadata) {
  dispatcher.on<net::Enrol>(serve_enrol, &membership, &metadata);
  return use_level_when_allowed(env, membership, metadata);
}

}  // namespace

node::ProgramFormats formats() { return {{net::kProgramLevels.newest, kLevel}, decode_any_command, extend}; }

}  // namespace vnetfs::next_level
