#include "dht/records_client/records_server.h"

#include "dht/partition/limits.h"
#include "net/typed_handlers.h"

namespace vnetfs::dht {

namespace {

// If a value is moved while it is read, the record is read again.
constexpr int kReadTries = 4;
constexpr std::uint32_t kLocationsMax = 4096;  // per response
constexpr std::uint32_t kPausedRetryMs = 5;

bool led_elsewhere(const Error& error) { return error.is(Code::not_leader) || error.is(Code::not_found); }

Result<ScanResult> scan_state(const Partition& state, const net::ScanRecordsRequest& request) {
  ScanLimits limits{.records = request.records_max, .bytes = request.bytes_max};
  if (!request.epoch) return state.scan(request.partition_key, request.from, request.end, limits);
  auto then = state.scan_epoch(*request.epoch, request.partition_key, request.from, request.end, limits);
  if (!then) return Error(Code::expired, "the records of this snapshot have been deleted");
  return std::move(*then);
}

}  // namespace

RecordsServer::RecordsServer(Env& env, NodeId self, groups::Host& host, PartitionMachineFactory& machines,
                             PartitionTable& table, AddressOf address_of)
    : env_(env),
      self_(self),
      host_(host),
      machines_(machines),
      table_(table),
      address_of_(std::move(address_of)),
      gets_(env.metrics().counter("vortex_records_gets_total", "Requests for a single record")),
      scans_(env.metrics().counter("vortex_records_scans_total", "Requests for a range of records")),
      scanned_(env.metrics().counter("vortex_records_scanned_total", "Records returned by scans")),
      commands_(env.metrics().counter("vortex_records_commands_total", "Write commands received for partitions")),
      redirects_(env.metrics().counter("vortex_records_redirects_total",
                                       "Requests redirected to the leader of the partition")),
      full_(env.metrics().counter("vortex_records_metadata_full_total",
                                  "Writes rejected because the metadata memory is full")) {}

PartitionMachine* RecordsServer::machine(PartitionNumber partition) {
  return static_cast<PartitionMachine*>(host_.machine(partition));
}

std::optional<net::PartitionLocation> RecordsServer::local_location(PartitionNumber partition) {
  auto view = host_.view(partition);
  if (!view || view->damaged) return std::nullopt;
  net::PartitionLocation location{.partition = partition,
                                  .group_epoch = view->group_epoch,
                                  .term = view->term,
                                  .commit = view->commit,
                                  .leader = view->leader};
  for (const raft::Replica& replica : view->configuration.members()) {
    const bool voter = view->configuration.is_voter(replica);
    location.members.push_back({replica.node, address_of_(replica.node).value_or(Address()), voter});
  }
  return location;
}

std::optional<net::PartitionLocation> RecordsServer::location_of(PartitionNumber partition) {
  if (auto here = local_location(partition)) table_.learn(*here);
  const net::PartitionLocation* known = table_.find(partition);
  return known ? std::optional<net::PartitionLocation>(*known) : std::nullopt;
}

net::PartitionLocation RecordsServer::redirect(PartitionNumber partition) {
  redirects_.add();
  net::PartitionLocation location = location_of(partition).value_or(net::PartitionLocation{.partition = partition});
  // The table may be from when this node was a member. A client that believed it would never look elsewhere.
  if (!machine(partition)) std::erase_if(location.members, [this](const auto& member) { return member.id == self_; });
  return location;
}

Task<Result<net::GetRecordResponse>> RecordsServer::serve(net::GetRecordRequest request, Instant deadline) {
  const PartitionNumber partition = request.partition;
  gets_.add();
  Key key{.partition_key = request.partition_key, .name = std::move(request.name)};
  for (int tries = 0; tries < kReadTries; ++tries) {
    net::GetRecordResponse response;
    if (!host_.may_read_now(partition))
      CO_RETURN_IF_ERROR(co_await await_readable(partition, response.redirect, deadline));
    if (response.redirect) co_return response;
    PartitionMachine& from = *machine(partition);
    ReadResult seen = from.state().get(key);
    if (seen.writer) response.writer = to_name(*seen.writer);
    if (!seen.record) co_return response;
    response.version = seen.record->version();
    if (!seen.record->in_file()) {
      response.value = to_vector(seen.record->value());
      co_return response;
    }
    auto value = co_await from.value(seen.record);
    if (value.is(Code::not_found)) continue;
    CO_ASSIGN_OR_RETURN(response.value, std::move(value));
    co_return response;
  }
  co_return Code::busy;
}

Task<Status> RecordsServer::await_readable(PartitionNumber partition,
                                           std::optional<net::PartitionLocation>& redirect_to, Instant deadline) {
  Status current = co_await host_.read_barrier(partition, deadline);
  if (!current.ok() && !led_elsewhere(current.error())) co_return current;
  if (!current.ok() || !machine(partition)) redirect_to = redirect(partition);
  co_return Status();
}

Task<Result<bool>> RecordsServer::read_values(PartitionNumber partition, const PartitionMachine* source,
                                              const std::vector<PackedRecordPtr>& records,
                                              std::vector<net::ScannedRecord>& into) {
  into.reserve(records.size());
  for (const PackedRecordPtr& record : records) {
    net::ScannedRecord& scanned = into.emplace_back();
    scanned.version = record->version();
    scanned.name = to_vector(record->key().name);
    if (!record->in_file()) {
      scanned.value = to_vector(record->value());
      continue;
    }
    // After each wait the replica may be gone, or have installed a snapshot whose values are elsewhere.
    PartitionMachine* from = machine(partition);
    if (!from || from != source) co_return false;
    auto value = co_await from->value(record);
    if (value.is(Code::not_found)) co_return false;
    CO_ASSIGN_OR_RETURN(scanned.value, std::move(value));
  }
  scanned_.add(records.size());
  co_return true;
}

Task<Result<net::ScanRecordsResponse>> RecordsServer::serve(net::ScanRecordsRequest request, Instant deadline) {
  const PartitionNumber partition = request.partition;
  scans_.add();
  for (int tries = 0; tries < kReadTries; ++tries) {
    net::ScanRecordsResponse response;
    if (!host_.may_read_now(partition))
      CO_RETURN_IF_ERROR(co_await await_readable(partition, response.redirect, deadline));
    if (response.redirect) co_return response;
    const PartitionMachine* const source = machine(partition);
    CO_ASSIGN_OR_RETURN(ScanResult page, scan_state(source->state(), request));
    CO_ASSIGN_OR_RETURN(bool read, co_await read_values(partition, source, page.records, response.records));
    if (!read) continue;
    response.next = std::move(page.next);
    for (const TransactionId& writer : page.writers) response.writers.push_back(to_name(writer));
    co_return response;
  }
  co_return Code::busy;
}

Status RecordsServer::check_command(PartitionNumber partition, const Command& command) {
  // Otherwise the client is redirected to the leader, which decides.
  if (!host_.leading(partition)) return Status();
  const bool adds = command.batch.adds_data || command.kind == CommandKind::pause;
  if (adds && machines_.kept_full()) {
    full_.add();
    return Error(Code::metadata_full,
                 "snapshots need too many changed metadata records: delete old snapshots ('vortex snapshot list')");
  }
  if (command.batch.adds_data && machines_.full()) {
    full_.add();
    return Code::metadata_full;
  }
  if (command.batch.adds_data && !host_.has_space(partition))
    return Error(Code::no_space, "the disks of the nodes that would store the metadata are nearly full");
  // The partition would refuse these commands as well, but then they would be in the log.
  const PartitionMachine* here = has_batch(command.kind) ? machine(partition) : nullptr;
  if (here && here->state().epochs().paused_for() != 0)
    return Error(Code::busy, "changes are paused for a snapshot").with_retry_after(kPausedRetryMs);
  return Status();
}

Task<Result<net::ApplyCommandResponse>> RecordsServer::serve(net::ApplyCommandRequest request, Instant deadline) {
  const PartitionNumber partition = request.partition;
  // Held until the outcome is known. No wait is allowed between the admission and the proposal.
  std::unique_ptr<WriteAdmission::Admitted> admitted;
  {
    CO_ASSIGN_OR_RETURN(Command command, decode_command(request.command));
    CO_RETURN_IF_ERROR(validate(command));
    commands_.add();
    CO_RETURN_IF_ERROR(check_command(partition, command));
    if (admission_ && !admission_->admits(partition, command)) {
      CO_ASSIGN_OR_RETURN(admitted, co_await admission_->admit(partition, command, deadline));
    }
  }
  net::ApplyCommandResponse response;
  auto proposed = co_await host_.propose(partition, std::move(request.command), deadline);
  if (!proposed.ok()) {
    if (!led_elsewhere(proposed.error())) co_return std::move(proposed).error();
    response.redirect = redirect(partition);
    co_return response;
  }
  CO_ASSIGN_OR_RETURN(ApplyResult answer, decode<ApplyResult>(*proposed));
  if (answer.found_in_file) {
    CO_ASSIGN_OR_RETURN(answer.outcome, co_await outcome_of(partition, std::move(answer)));
  }
  response.outcome = encode(answer.outcome);
  co_return response;
}

Task<Result<Outcome>> RecordsServer::outcome_of(PartitionNumber partition, ApplyResult answer) {
  CO_ASSIGN_OR_RETURN(ValueLocation location, decode<ValueLocation>(answer.outcome.found->value));
  PartitionMachine* from = machine(partition);
  Result<ByteVector> value = Code::not_found;
  if (from) value = co_await from->value_at(location);
  // The record found has changed since. The operation was refused, so the client may retry it under a new number.
  if (!value.ok()) co_return Outcome{.kind = OutcomeKind::without_effect};
  answer.outcome.found->value = std::move(*value);
  co_return std::move(answer.outcome);
}

Task<Result<net::GetTransactionStateResponse>> RecordsServer::serve(net::GetTransactionStateRequest request,
                                                                    Instant deadline) {
  const PartitionNumber home = request.transaction.home;
  net::GetTransactionStateResponse response;
  if (!host_.may_read_now(home)) CO_RETURN_IF_ERROR(co_await await_readable(home, response.redirect, deadline));
  if (response.redirect) co_return response;
  response.state = static_cast<std::uint8_t>(machine(home)->state().state_of(from_name(request.transaction)));
  co_return response;
}

net::FindPartitionsResponse RecordsServer::find(const net::FindPartitionsRequest& request) {
  net::FindPartitionsResponse response{.partitions_total = table_.partitions()};
  if (request.partitions.empty()) {
    for (groups::GroupId group : host_.groups()) (void)location_of(group);
    response.locations = table_.all();
  }
  for (std::uint32_t partition : request.partitions) {
    if (response.locations.size() == kLocationsMax) break;
    if (auto location = location_of(partition)) response.locations.push_back(std::move(*location));
  }
  if (response.locations.size() > kLocationsMax) response.locations.resize(kLocationsMax);
  return response;
}

void RecordsServer::serve_records(net::Dispatcher& dispatcher) {
  dispatcher.on<net::GetRecord, net::ScanRecords, net::ApplyCommand, net::GetTransactionState>(
      [this](net::RequestContext context, auto request) { return serve(std::move(request), context.deadline); });
  dispatcher.on<net::FindPartitions>([this](net::RequestContext& context, net::FindPartitionsRequest& request) {
    net::FindPartitionsResponse response = find(request);
    // It would tell a client when and where others change something.
    if (context.peer->role != net::Role::member)
      for (net::PartitionLocation& location : response.locations) location.commit = 0;
    return Result<net::FindPartitionsResponse>(std::move(response));
  });
  dispatcher.on<net::AnnouncePartitions>([this](net::RequestContext&, net::AnnouncePartitionsRequest& request) {
    for (const net::PartitionLocation& location : request.locations)
      if (table_.learn(location) && on_announcement_) on_announcement_(location.partition);
    return Status();
  });
}

}  // namespace vnetfs::dht
