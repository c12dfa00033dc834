#include "node/managers/recovery/recovery.h"

#include "net/typed_handlers.h"

namespace vnetfs::node {

Recovery::Recovery(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Metadata& metadata,
                   AccessRegistryAdapter& keys, FilesStack& files, Placement& placement, RepairPort& copies,
                   const NoteRecovery& note)
    : groups_(metadata.host().recovery()),
      watch_(env, membership, groups_),
      surveyor_(env, membership, metadata.host()),
      coordinator_(env, membership, groups_, surveyor_, keys, note),
      shards_(env, membership, placement, files.chunk_service()),
      references_(env, membership, metadata.records(), files.reader(), placement, copies, shards_),
      check_(env, membership, metadata, references_, note) {
  // This node must not send requests to old leaders that do not know of the recovery yet.
  groups_.on_learned = [this, &table = metadata.table()](const net::Recovery& recovery) {
    table.require_epoch(recovery.partition, recovery.epoch);
    if (on_checked && recovery.stage == net::RecoveryStage::checked) on_checked();
  };
  for (const auto& [partition, recovery] : groups_.known().all()) groups_.on_learned(recovery);

  shards_.serve(dispatcher);
  dispatcher.on<net::ListRecoveries>([this](net::RequestContext&, net::ListRecoveriesRequest& request) {
    return Result<net::ListRecoveriesResponse>(watch_.list(request));
  });
  dispatcher.on<net::SurveyReplicas>(
      [this](net::RequestContext, auto request) { return surveyor_.answer(std::move(request)); });
  dispatcher.on<net::RecordRecoveries>(
      [this](net::RequestContext, auto request) { return coordinator_.record(std::move(request.recoveries)); });
  dispatcher.on<net::RebuildPartition>(
      [this](net::RequestContext, auto request) { return groups_.rebuild(std::move(request)); });
  dispatcher.on<net::RestoreRecords, net::ListFileRecords, net::ListLosses>(
      [this](net::RequestContext, auto request) { return check_.answer(std::move(request)); });
  dispatcher.on<net::ReportRecovery>(
      [this](net::RequestContext, auto request) { return coordinator_.report(request.first); });
  dispatcher.on<net::RecoverPartitions>([this](net::RequestContext context, auto request) {
    return coordinator_.recover(std::move(request.partitions), context.peer->credential);
  });
}

void Recovery::start() {
  watch_.start();
  check_.start();
}

Task<void> Recovery::retire() {
  co_await coordinator_.stop();
  co_await check_.stop();
}

}  // namespace vnetfs::node
