#include "dht/records_client/records_server.h"

#include "dht/partition/limits.h"
#include "dht/partition/readers.h"
#include "net/channel.h"
#include "net/typed_handlers.h"

namespace vnetfs::dht {

namespace {

constexpr std::uint32_t kLocationsMax = 4096;  // per response
constexpr std::uint32_t kPausedRetryMs = 5;

bool led_elsewhere(const Error& error) { return error.is(Code::not_leader) || error.is(Code::not_found); }

bool has_one_name(const net::ScanRecordsRequest& scan) {
  return !scan.end.empty() && scan.end.back() == 0 && equal(scan.from, ByteView(scan.end).first(scan.end.size() - 1));
}

}  // namespace

RecordsServer::RecordsServer(Env& env, NodeId self, groups::Host& host, PartitionTable& table, AddressOf address_of)
    : env_(env),
      self_(self),
      host_(host),
      table_(table),
      address_of_(std::move(address_of)),
      gets_(env.metrics().counter("vortex_records_gets_total", "Requests for a single record")),
      scans_(env.metrics().counter("vortex_records_scans_total", "Requests for a range of records")),
      scanned_(env.metrics().counter("vortex_records_scanned_total", "Records returned by scans")),
      commands_(env.metrics().counter("vortex_records_commands_total", "Write commands received for partitions")),
      redirects_(env.metrics().counter("vortex_records_redirects_total",
                                       "Requests redirected to the leader of the partition")),
      congested_(env.metrics().counter("vortex_records_congested_total",
                                       "Writes delayed because metadata tables were not written fast enough")),
      gave_way_(env.metrics().counter("vortex_records_gave_way_total",
                                      "Writes delayed so that a slower change of the same file could succeed")) {}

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
  net::GetRecordResponse response;
  if (!host_.may_read_now(partition))
    CO_RETURN_IF_ERROR(co_await await_readable(partition, response.redirect, deadline));
  if (response.redirect) co_return response;
  const Partition& state = machine(partition)->state();
  std::optional<ReadResult> seen = state.get_cached(key);
  if (!seen || (seen->record && seen->record->in_file())) {
    seen = ReadResult{.writer = state.foreign_writer(key)};
    auto record = co_await read_record(state.records().view(), std::move(key));
    if (!record.ok()) co_return read_failure(partition, record.error());
    seen->record = std::move(*record);
  }
  if (seen->writer) response.writer = to_name(*seen->writer);
  if (!seen->record) co_return response;
  response.version = seen->record->version();
  response.value = to_vector(seen->record->value());
  co_return response;
}

Error RecordsServer::read_failure(PartitionNumber partition, const Error& error) const {
  const auto view = host_.view(partition);
  if (error.is(Code::cancelled) || (view && view->configuration.members().size() == 1)) return error;
  return Error(Code::busy, "cannot read metadata: " + error.to_string()).with_retry_after(net::kBusyRetryMs);
}

Task<Status> RecordsServer::await_readable(PartitionNumber partition,
                                           std::optional<net::PartitionLocation>& redirect_to, Instant deadline) {
  Status current = co_await host_.read_barrier(partition, deadline);
  if (!current.ok() && !led_elsewhere(current.error())) co_return current;
  if (!current.ok() || !machine(partition)) redirect_to = redirect(partition);
  co_return Status();
}

Task<Result<net::ScanRecordsResponse>> RecordsServer::serve(net::ScanRecordsRequest request, Instant deadline) {
  const PartitionNumber partition = request.partition;
  scans_.add();
  net::ScanRecordsResponse response;
  if (!host_.may_read_now(partition))
    CO_RETURN_IF_ERROR(co_await await_readable(partition, response.redirect, deadline));
  if (response.redirect) co_return response;
  const Partition& state = machine(partition)->state();
  const std::optional<Version> position = request.epoch ? state.epochs().position_of(*request.epoch) : kPresent;
  if (!position) co_return Error(Code::expired, "the records of this snapshot have been deleted");
  const ScanLimits limits{.records = request.records_max, .bytes = request.bytes_max};
  PageReader reader(state, request.partition_key, request.from, request.end, limits, *position);
  std::optional<RecordView> present;
  if (request.epoch && has_one_name(request)) present = state.records().view();
  Status fetched;
  while (fetched.ok() && !reader.ready()) fetched = co_await reader.fetch(env_);
  ScanResult page = reader.take();
  if (fetched.is(Code::damaged) && present) {
    // A scan needs a block of each table. A record that has not changed since the epoch needs only its own.
    Key key{request.partition_key, request.from};
    const auto record = co_await read_record(std::move(*present), std::move(key));
    if (record.ok() && *record && (*record)->version() <= *position) {
      page.records.assign(1, *record);
      fetched = Status();
    }
  }
  if (!fetched.ok()) co_return read_failure(partition, fetched.error());
  response.records.reserve(page.records.size());
  for (const PackedRecordPtr& record : page.records)
    response.records.push_back({record->version(), to_vector(record->key().name), to_vector(record->value())});
  scanned_.add(page.records.size());
  response.next = std::move(page.next);
  for (const TransactionId& writer : page.writers) response.writers.push_back(to_name(writer));
  co_return response;
}

Status RecordsServer::check_command(PartitionNumber partition, const Command& command) {
  // Otherwise the client is redirected to the leader, which decides.
  if (!host_.leading(partition)) return Status();
  if ((command.batch.adds_data || command.kind == CommandKind::pause) && !host_.has_space(partition))
    return Error(Code::no_space, "the disks of the nodes that would store the metadata are nearly full");
  const PartitionMachine& here = *machine(partition);
  if (command.batch.adds_data && here.congested()) {
    congested_.add();
    return Error(Code::busy, "the disk does not keep up with the metadata").with_retry_after(net::kBusyRetryMs);
  }
  if (command.batch.gives_way && reservations_.concern(command.batch, env_.now())) {
    gave_way_.add();
    return Error(Code::in_use, "the record is reserved for another change");
  }
  // The partition would refuse these commands as well, but then they would be in the log.
  if (has_batch(command.kind) && here.state().epochs().paused_for() != 0)
    return Error(Code::busy, "changes are paused for a snapshot").with_retry_after(kPausedRetryMs);
  return Status();
}

// A command in the log that needs a damaged block would hold up all later ones, until another replica takes over.
bool RecordsServer::may_be_unreadable(PartitionNumber partition, const Command& command) {
  const auto leading = host_.leading(partition);
  if (!leading || !(leading->alone || machine(partition)->damage())) return false;
  const Partition& state = machine(partition)->state();
  if (state.records().view().tables->empty()) return false;
  PriorReader reader(state, command, PriorReader::Source::blocks);
  return command.kind == CommandKind::prepare || !reader.ready() || reader.take().failed;
}

Task<Status> RecordsServer::check_readable(PartitionNumber partition, Command command) {
  const Partition state = machine(partition)->state().copy();
  if (command.kind == CommandKind::prepare) command.kind = CommandKind::batch;
  while (true) {
    const auto prior = co_await read_prior(env_, state, command);
    if (!prior.ok()) co_return read_failure(partition, prior.error());
    if (!prior->failed) co_return Status();
    // An earlier command in the log may make this condition hold.
    std::vector<Condition>& conditions = command.batch.conditions;
    conditions.erase(conditions.begin(), conditions.begin() + *prior->failed + 1);
  }
}

Task<Result<net::ApplyCommandResponse>> RecordsServer::serve(net::ApplyCommandRequest request, Instant deadline) {
  const PartitionNumber partition = request.partition;
  // Held until the outcome is known. No wait is allowed between the admission and the proposal.
  std::unique_ptr<WriteAdmission::Admitted> admitted;
  {
    CO_ASSIGN_OR_RETURN(Command command, decode_command(request.command));
    CO_RETURN_IF_ERROR(validate(command));
    command.batch.gives_way = request.gives_way;
    commands_.add();
    CO_RETURN_IF_ERROR(check_command(partition, command));
    if (may_be_unreadable(partition, command)) CO_RETURN_IF_ERROR(co_await check_readable(partition, command));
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
  response.outcome = std::move(*proposed);
  co_return response;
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

Task<Result<net::ReserveRecordResponse>> RecordsServer::serve(net::ReserveRecordRequest request, Instant) {
  net::ReserveRecordResponse response;
  Key key{.partition_key = request.partition_key, .name = std::move(request.name)};
  if (!host_.leading(request.partition)) {
    response.redirect = redirect(request.partition);
  } else if (request.ends) {
    reservations_.release(key, env_.now());
  } else {
    reservations_.reserve(std::move(key), env_.now());
  }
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
  dispatcher.on<net::GetRecord, net::ScanRecords, net::ApplyCommand, net::GetTransactionState, net::ReserveRecord>(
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
